import { execFileSync } from 'node:child_process';
import fs, { rmSync, writeFileSync } from 'node:fs';
import fsPromises from 'node:fs/promises';
import os from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { shareCommand } from '../../../../src/backends/shares/virtiofsd-args.ts';
import { findShareProcesses } from '../../../../src/backends/shares/virtiofsd.ts';
import { findShareServer } from '../../../../src/backends/shares/virtiofsd-probe.ts';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { missingSandbox, sandboxNotices } from '../../../../src/core/shares/semantics.ts';
import { must } from '../hypervisor/fixture.ts';
import { fakeIdentity } from '../../../fakes/fake-processes.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { replaceBuiltin } from '../../../fakes/replace-builtin.ts';

const sysctl = { name: 'apparmor_restrict_unprivileged_userns', value: '0' };
const readFileSync = (path, options) =>
  path === `/proc/sys/kernel/${sysctl.name}` ? `${sysctl.value}\n` : fs.readFileSync(path, options);
const readFile = async (path, options) =>
  /^\/etc\/sub[ug]id$/u.test(path) ? 'tester:100000:65536\n' : fsPromises.readFile(path, options);
const userInfo = () => ({ username: 'tester', uid: 1700 });
replaceBuiltin([fs, { readFileSync }], [fsPromises, { readFile }], [os, { userInfo }]);
afterEach(() => {
  vi.restoreAllMocks();
  sysctl.value = '0';
});

const directory = temporaryDirectory('virtiofsd-');
const executable = join(directory, 'virtiofsd');
const helper = join(directory, 'newuidmap');
writeFileSync(executable, '', { mode: 0o755 });

/** Version 1.10 lacks --allow-mmap, --readonly and --translate-uid. */
const olderHelp = '--shared-dir';

/** Finds virtiofsd for an ordinary user, on a host where only these programs may create a user namespace. */
async function findServer(
  allowed: readonly string[],
  help = `${olderHelp} --allow-mmap --readonly --translate-uid`,
  hasHelper = true,
) {
  rmSync(helper, { force: true });
  if (hasHelper) writeFileSync(helper, '', { mode: 0o755 });
  vi.spyOn(process, 'getuid').mockReturnValue(1700);
  vi.spyOn(process, 'getgid').mockReturnValue(1800);
  const run = async ({ executable: name, arguments: argv }) => {
    if (argv[0] === '--help') return ok({ stdout: help, stderr: '' });
    const stderr = allowed.includes(name) ? 'Waiting for vhost-user socket connection...' : 'Operation not permitted';
    if (name === executable || allowed.includes(name)) return ok({ stdout: help, stderr });
    return fail(failure('command_failed', { command: { name, argv, exitStatus: 1, stderr } }));
  };
  return must(
    await findShareServer({
      platform: 'linux',
      arch: 'amd64',
      searchPath: directory,
      fallbackDirectories: [],
      programs: { run },
    }),
  );
}

const share = { source: '/srv', socket: '/run/x.fs0', login: { uid: 88, gid: 88 }, readonly: false, cache: false };

it('starts the server directly if it can create its own namespace', async () => {
  const command = shareCommand({ ...share, server: await findServer([executable]) });
  expect(command.executable).toBe(executable);
  expect(command.argv).toEqual(
    expect.arrayContaining([
      '--sandbox=namespace',
      '--uid-map=:0:1700:1:',
      '--gid-map=:0:1800:1:',
      '--translate-uid=host:0:88:1',
    ]),
  );
});

it('falls back to unshare if the sandbox of the server fails', async () => {
  const command = shareCommand({ ...share, server: await findServer(['unshare']) });
  expect(command).toMatchObject({ executable: 'unshare', argv: expect.arrayContaining(['--sandbox=chroot']) });
});

it('reports that an older server needs root to map IDs if user namespaces are denied', async () => {
  expect((await findServer([], olderHelp)).mapping).toMatchObject({
    kind: 'none',
    failures: [{ reason: 'share_needs_root' }],
  });
});

it('translates IDs without a sandbox if user namespaces are denied', async () => {
  const command = shareCommand({ ...share, readonly: true, server: await findServer([]) });
  expect(command.executable).toBe(executable);
  expect(command.argv.slice(4)).toEqual([
    '--sandbox=none',
    '--translate-uid=squash-guest:0:1700:4294967295',
    '--translate-uid=host:1700:88:1',
    '--translate-gid=squash-guest:0:1800:4294967295',
    '--translate-gid=host:1800:88:1',
    '--readonly',
  ]);
});

it.each([
  [[executable], ['--sandbox=namespace', '--uid-map=:1700:1700:1:', '--gid-map=:1800:1800:1:']],
  [[], ['--sandbox=none']],
])('an older server that cannot map IDs keeps its sandbox if it can (%j)', async (allowed, options) => {
  const server = await findServer(allowed, olderHelp);
  expect(server.mapping.kind).toBe('none');
  expect(shareCommand({ ...share, login: null, cache: true, server }).argv.slice(2)).toEqual(options);
});

it.each([
  ['1', true],
  ['0', false],
])('names AppArmor only if it restricts user namespaces (sysctl %s)', async (value, appArmor) => {
  sysctl.value = value;
  for (const server of [await findServer([]), await findServer([], olderHelp)]) {
    expect(server.sandbox).toEqual({ kind: 'none', appArmor });
    expect(describeFailure(missingSandbox(server)).message.includes(sysctl.name)).toBe(appArmor);
  }
});

it('suggests setup instead of a sysctl if an older server lacks newuidmap', async () => {
  sysctl.value = '1';
  const server = await findServer([], olderHelp, false);
  expect(server.sandbox).toMatchObject({ kind: 'none', lacksHelper: true });
  const [{ message }] = sandboxNotices([{ at: null }], server);
  expect([message.includes('paddock setup'), message.includes(sysctl.name)]).toEqual([true, false]);
});

it.each([
  ['1', ['bash', executable], true],
  ['1', ['bash'], undefined],
  ['0', ['bash', executable], undefined],
])(
  'with sysctl %s and namespaces for %j, an older server prefers its own sandbox: %s',
  async (value, allowed, prefers) => {
    sysctl.value = value;
    const { mapping, supportsUncachedMmap } = await findServer(allowed, olderHelp);
    expect([mapping.kind, mapping.prefersOwnSandbox, supportsUncachedMmap]).toEqual(['namespace', prefers, false]);
  },
);

it('reads the hard limit on open files', async () => {
  const limit = execFileSync('sh', ['-c', 'ulimit -Hn'], { encoding: 'utf8' });
  expect((await findServer([executable])).openFileLimit).toBe(Number(limit));
});

it('recognizes the servers that Paddock 0.2 started, and no other program with their argument', () => {
  const server = [executable, '--socket-path=/run/x.fs0', '--shared-dir=/srv', '--sandbox=chroot'];
  const table = [server, ['unshare', '--user', '--map-root-user', '--', ...server], ['grep', ...server]].map(
    (argv, pid) => ({ kind: 'present', argv, identity: { ...fakeIdentity(pid), executable: argv[0] } }),
  );
  const findByArguments = ([wanted]) => table.filter(({ argv }) => argv.includes(wanted));
  expect(findShareProcesses('/run/x.fs0', { findByArguments }).map(({ identity }) => identity.pid)).toEqual([0, 1]);
});
