import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { paddock } from './built-library.ts';

const home = temporaryDirectory('paddock-exec-');

test('exec and logs refuse invalid options', async () => {
  const node = (await paddock.openLab({ home: join(home, 'lab') })).node('db');
  for (const options of [{ env: { 'A=B': '' } }, { env: { '-i': '' } }, { env: 'A=B' }, { cwd: '' }, { sudo: 'no' }])
    await expect(node.exec(['true'], options)).rejects.toMatchObject({ reason: 'usage_error' });
  for (const options of [{ lines: -1 }, { lines: 1.5 }, { source: 'journal' }, null])
    await expect(node.logs(options)).rejects.toMatchObject({ reason: 'usage_error' });
});
