import { copyFileSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { buildCommand } from '../../lab/build-command.ts';
import { checkout } from '../../lab/checkout.ts';

const program = `import { type Failure, type Manifest, openLab, type ReasonCode } from './library.cjs';
  const known: ReasonCode = 'interrupted';
  // @ts-expect-error
  const mistyped: ReasonCode = 'interupted';
  // @ts-expect-error
  const wrongValue: Manifest = { all: { vars: { vm_cpu: true } } };
  // @ts-expect-error
  const wrongKey: Manifest = { all: { hosts: { db: { vm_disks: [{ path: '/data', sise: 1 }] } } } };
  const later: Failure['reason'] = 'any text';
  openLab({ manifest: { all: { anything: 1 } } });`;

test('the generated types accept the examples, reject mistakes and narrow nothing', async () => {
  buildCommand();
  const cwd = temporaryDirectory('paddock-declarations-');
  const examples = readdirSync(join(checkout, 'examples'))
    .map((name) => join(checkout, 'examples', name, 'paddock.yml'))
    .filter((file) => existsSync(file))
    .map((file) => parse(readFileSync(file, 'utf8'), { merge: true }));
  expect(examples).not.toEqual([]);
  copyFileSync(join(checkout, 'dist/library.d.cts'), join(cwd, 'library.d.cts'));
  writeFileSync(join(cwd, 'use.cts'), `${program}\nconst examples: Manifest[] = ${JSON.stringify(examples)};`);
  const tsc = join(checkout, 'node_modules/typescript-native/bin/tsc');
  const args = [tsc, '--noEmit', '--strict', '--skipDefaultLibCheck', '--module', 'nodenext', 'use.cts'];
  expect(await execa(process.execPath, args, { cwd, reject: false })).toMatchObject({ exitCode: 0, stdout: '' });
});
