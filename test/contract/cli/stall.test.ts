// Entry points whose event loop empties before they have a result. remote.test.ts covers the worker on a server.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { checkout, program } from '../../lab/checkout.ts';
import { openTerminal } from '../../lab/in-terminal.ts';
import { oneNode } from '../../lab/two-nodes.ts';
import { paddock } from '../library/built-library.ts';

const cwd = temporaryDirectory('paddock-stall-');
writeFileSync(join(cwd, 'lab.yml'), oneNode);
writeFileSync(join(cwd, 'paddock.yml'), oneNode);
const env = {
  HOME: cwd,
  PADDOCK_HOME: join(cwd, 'home'),
  NODE_OPTIONS: `--require ${JSON.stringify(join(checkout, 'test/fakes/stall.cjs'))}`,
  STALL_IN: 'cjs$',
  STALL_AT: 'yml$',
};
const message = expect.stringContaining('before it had a result');
const run = (...argv) => execa(process.execPath, argv, { cwd, env, reject: false });

test('the CLI fails with a message, and with one error document under --json', async () => {
  expect(await run(program, 'up', '-f', 'lab.yml')).toMatchObject({ exitCode: 1, stdout: '', stderr: message });
  const { exitCode, stdout } = await run(program, 'up', '-f', 'lab.yml', '--json');
  expect([exitCode, JSON.parse(stdout)]).toMatchObject([1, { reason: 'internal_error', left: 'unknown', message }]);
});

test('a command whose output never drains fails too', async () => {
  const stalledOutput = 'data:text/javascript,process.stdout.write = () => false';
  expect(await run('--import', stalledOutput, program, '--help')).toMatchObject({ exitCode: 1, stderr: message });
});

test('the live view does not keep a stalled command waiting', async () => {
  const terminal = openTerminal('"$NODE" "$PROGRAM" up -f lab.yml', {
    enter: [],
    cwd,
    env: { ...env, PATH: process.env.PATH, TERM: 'xterm', NODE: process.execPath, PROGRAM: program },
  });
  expect(await terminal.ended).toBe(1);
  expect(terminal.screen()).toEqual(message);
});

test('the inventory script reports the failure and marks every host unreachable', async () => {
  const { stdout, stderr } = await run(join(checkout, 'dist/paddock-inventory.cjs'), '--list');
  expect(stderr).toEqual(message);
  expect(stderr).toContain('all hosts are marked unreachable');
  expect(JSON.parse(stdout)).toHaveProperty('all.vars');
});

test('a library call rejects', async () => {
  const lab = await paddock.openLab({ cwd, env, file: 'lab.yml' });
  await expect(lab.up()).rejects.toMatchObject({ reason: 'internal_error', message });
});
