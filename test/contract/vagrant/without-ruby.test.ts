import fs from 'node:fs';
import { basename } from 'node:path';
import { expect, test } from 'vitest';
import { describeFailure } from '../../../src/core/errors/catalog.ts';
import { replaceBuiltin } from '../../fakes/replace-builtin.ts';
import { evaluate, vagrantfile } from './convert.ts';

const { accessSync } = fs;
const accessWithoutRuby = (path: string, mode: number) => {
  if (basename(path) === 'ruby') throw new Error('ENOENT');
  accessSync(path, mode);
};
replaceBuiltin([fs, { accessSync: accessWithoutRuby }]);

test('without Ruby, the error names the command that installs it', async () => {
  const { result } = await evaluate({ Vagrantfile: vagrantfile('') });
  expect(result.failures).toEqual([{ reason: 'ruby_missing' }]);
  expect(describeFailure(result.failures[0]).next).toEqual([['setup']]);
});
