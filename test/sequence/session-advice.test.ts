// What the commands of a checkout say about a missing agent, a missing `--` and an undecodable directory.
import { mkdirSync } from 'node:fs';
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { runInProcess } from '../unit/cli/run-in-process.ts';
import { manifest, openProjects } from './projects.ts';
import { openRig } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);
let projects;
beforeEach(async () => {
  projects = await openProjects(rig);
  const shares = [{ host: '.', guest: '/src', readonly: false, workdir: true }];
  await projects.write('shop/paddock.yml', manifest('shop', { vm_forward_agent: true, vm_shares: shares }));
  expect(await run('up')).toMatchObject({ exit: 0, stderr: expect.stringContaining('has no agent') });
});
afterEach(() => projects.close());

const run = (line, options = {}) =>
  runInProcess(line.split(' '), projects.env.HOME, { cwd: projects.at('shop'), env: projects.env, ...options });

test('a missing agent is reported by checks, shells and commands that fail on a terminal', async () => {
  const terminal = { answer: () => 'n' };
  for (const [line, options, notes] of [
    ['status', {}, 0],
    ['status --check', {}, 1],
    ['exec -- exit 128', {}, 0],
    ['exec -- exit 0', terminal, 0],
    ['exec -- exit 130', terminal, 0],
    ['exec -- exit 128', terminal, 1],
    ['ssh', terminal, 1],
    ['ssh -A -- exit 128', terminal, 1],
  ])
    expect((await run(line, options)).stderr.split('has no agent').length - 1, line).toBe(notes);
});

test('a command without -- gets the corrected line', async () => {
  for (const [line, reason, next] of [
    ['exec ls -la', 'usage_error', 'paddock exec --json -- ls -la'],
    ['exec ls', 'usage_error', 'paddock exec --json -- ls'],
    ['exec python3 -v', 'usage_error', 'paddock exec --json -- python3 -v'],
    ['exec make test -j2', 'unknown_node', 'paddock exec --json -- make test -j2'],
    ['exec --lab project bash -c true', 'usage_error', 'paddock exec --json --lab project -- bash -c true'],
    ['exec all', 'usage_error', undefined],
    ['exec -x ls', 'usage_error', undefined],
    ['exec missing -- true', 'unknown_node', undefined],
  ]) {
    const answer = JSON.parse((await run(`--json ${line}`)).stdout);
    expect.soft([answer.reason, answer.next?.[0]], line).toEqual([reason, next]);
  }
  expect((await run('run ls -la')).stderr).toContain('mean paddock exec -- ls -la\n');
});

test('a working directory that is not UTF-8 is named as the cause', async () => {
  mkdirSync(Buffer.from(projects.at('shop/caf\xe9'), 'latin1'));
  const cwd = projects.at('shop/caf\uFFFD');
  for (const line of ['exec -- pwd', 'validate -f missing.yml'])
    expect((await run(line, { cwd })).stderr, line).toContain('not valid UTF-8');
  expect(await run('status', { cwd })).toMatchObject({ exit: 0 });
  mkdirSync(cwd);
  expect(await run('exec -- pwd', { cwd })).toMatchObject({ exit: 0 });
});
