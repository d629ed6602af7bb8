import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { commands } from '../../../src/cli/command-table.ts';
import { parseCommandLine } from '../../../src/cli/parse.ts';
import { createTestDirectory, runInProcess } from './run-in-process.ts';

test.each([
  ['ssh -R 8080:localhost:80 meta', undefined, ['8080:localhost:80']],
  ['ssh --remote-forward=8080 meta', undefined, ['8080']],
  ['ssh meta --remote lab:2222', 'lab:2222', undefined],
  ['ssh --remote ssh://lab:2222 meta', 'ssh://lab:2222', undefined],
  ['ssh --remote 2001:470:1::1 meta', '2001:470:1::1', undefined],
  ['ssh --remote [2001:470:1::1]:22 meta', '[2001:470:1::1]:22', undefined],
  ['ssh --remote lab meta', 'lab', undefined],
  ['ssh --remote me@lab:2222 -R 1080 meta', 'me@lab:2222', ['1080']],
  ['--remote lab:2222 ssh -R 1080 meta', 'lab:2222', ['1080']],
  ['ssh meta git archive --remote 1:2', undefined, undefined],
  ['exec --remote lab:2222 meta ssh', 'lab:2222', undefined],
])('%s has the server %s and the forwards %j', (line, server, forwards) => {
  const { global, input } = parseCommandLine(line.split(' '), commands);
  expect([global.remote, input.options.remoteForward]).toEqual([server, forwards]);
});

test.each([
  'ssh --remote 8080:localhost:80 meta',
  'ssh --remote 5432:db:5432',
  'ssh --remote=8080 meta',
  'ssh meta --remote *:1080',
  'ssh --remote [::1]:8080:localhost:80',
  'ssh --remote /run/a@1.sock:/tmp/b meta',
  'ssh --remote 1080 --remote lab meta',
])('%s is refused, and the error names -R', (line) => {
  expect(parseCommandLine(line.split(' '), commands)).toMatchObject({
    failures: [{ reason: 'usage_error', problem: expect.stringContaining(' -R ') }],
  });
});

const reasonOf = async (argv, home, env) =>
  JSON.parse((await runInProcess(['--json', ...argv], home, { env })).stdout).reason;

test.each(['', 'two words'])('PADDOCK_REMOTE=%j is an error, and selects no local lab', async (value) => {
  expect(await reasonOf(['purge', '--yes'], createTestDirectory(), { PADDOCK_REMOTE: value })).toBe('usage_error');
});

test.each([['up'], ['destroy', '--yes'], ['status']])(
  '%s refuses a server for a lab on this machine',
  async (...argv) => {
    const home = createTestDirectory();
    mkdirSync(join(home, 'home', 'nodes', 'meta-12345678'), { recursive: true, mode: 0o700 });
    expect(await reasonOf(argv, home, { PADDOCK_REMOTE: 'lab.invalid' })).toBe('lab_on_other_machine');
    expect(existsSync(join(home, 'home', 'remote.json'))).toBe(false);
  },
);

test('a local lab has no tunnel', async () => {
  expect(await reasonOf(['tunnel'], createTestDirectory(), {})).toBe('usage_error');
});
