// The parts of `npm run package` that need no build. test/real/package/ tests the packages themselves.
import { mkdirSync, realpathSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { execa } from 'execa';
import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { debRelations } from '../../../scripts/package/deb.mjs';
import { rpmRelations } from '../../../scripts/package/rpm.mjs';
import { endOfLifeWarning, findRuntime } from '../../../scripts/package/runtime.mjs';
import { writeFile } from '../../../scripts/package/tools.mjs';
import { writeLauncher } from '../../../scripts/package/tree.mjs';
import { emulatorName, packageAdvice } from '../../../src/core/spec/host-tools.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { checkout } from '../../lab/checkout.ts';

describe('the launcher', () => {
  const directory = realpathSync(temporaryDirectory('paddock-launcher-'));
  const tree = join(directory, 'a b', '$tree *');

  beforeAll(() => {
    writeLauncher(tree, 'paddock');
    const report = '#!/bin/sh\nprintf "%s\\n" "$@" "${NODE_OPTIONS-unset}" "$PATH"\nexit 7\n';
    writeFile(join(tree, 'lib/paddock/runtime/node'), report, 0o755);
    for (const each of ['file/bin', 'directory', 'chain']) mkdirSync(join(directory, each), { recursive: true });
    symlinkSync(join(tree, 'bin/paddock'), join(directory, 'file/bin/paddock'));
    symlinkSync(join(tree, 'bin'), join(directory, 'directory/bin'));
    symlinkSync('../file/bin/paddock', join(directory, 'chain/renamed'));
  });

  test.for([
    { call: 'its absolute path', path: `${tree}/bin/paddock` },
    { call: 'a relative path', path: 'bin/paddock' },
    { call: 'a link', path: `${directory}/file/bin/paddock` },
    { call: 'a relative link to a link', path: `${directory}/chain/renamed` },
    { call: 'a linked directory', path: `${directory}/directory/bin/paddock` },
    { call: 'the parent of a linked directory', path: `${directory}/directory/bin/../bin/paddock` },
  ])('runs its own runtime when called by $call', async ({ path }) => {
    const env = { PATH: '/nowhere', NODE_OPTIONS: '--require=missing' };
    const args = ['-c', 'exec "$0" "$@"', path, 'two words', '', '*'];
    const { stdout, exitCode } = await execa('/bin/sh', args, { cwd: tree, env, reject: false });
    const [endOfOptions, script, ...rest] = stdout.split('\n');
    expect(endOfOptions).toBe('--');
    // Node.js normalizes the path of its script without following links.
    expect(resolve(script)).toBe(join(tree, 'lib/paddock/dist/paddock.cjs'));
    expect(rest).toEqual(['two words', '', '*', 'unset', '/nowhere']);
    expect(exitCode).toBe(7);
  });
});

describe('the runtime', () => {
  /** A Node.js installation whose executable is another program of this host. */
  function nodeWith(licenses: Record<string, string>, program = '/bin/true') {
    const prefix = temporaryDirectory('paddock-node-');
    for (const [file, text] of Object.entries(licenses)) writeFile(join(prefix, file), text);
    mkdirSync(join(prefix, 'bin'));
    symlinkSync(program, join(prefix, 'bin/node'));
    return { execPath: join(prefix, 'bin/node'), platform: 'linux', arch: 'x64' };
  }
  const license = 'Node.js is licensed for use as follows:';

  test("comes with its own license, not another program's", () => {
    const node = nodeWith({ LICENSE: 'GPL', 'share/doc/nodejs/LICENSE': license });
    expect(findRuntime(node).license).toMatch(/share\/doc\/nodejs\/LICENSE$/u);
    expect(() => findRuntime(nodeWith({ LICENSE: 'GPL' }))).toThrow('the license of');
  });

  test('is refused if it links a library outside the list', () => {
    expect(() => findRuntime(nodeWith({ LICENSE: license }, '/usr/bin/qemu-img'))).toThrow('libglib-2.0.so.0');
  });

  test.for([
    {
      platform: 'linux',
      tool: 'ldd',
      usual: [
        'linux-vdso.so.1 (0x1000)',
        ...['libdl.so.2', 'libstdc++.so.6', 'libm.so.6', 'libgcc_s.so.1', 'libpthread.so.0', 'libc.so.6'].map(
          (name) => `${name} => /lib/${name} (0x1000)`,
        ),
        '/lib/ld-linux-aarch64.so.1 (0x1000)',
      ],
      extra: 'libatomic.so.1',
    },
    {
      platform: 'darwin',
      tool: 'otool',
      usual: [
        '/System/Library/Frameworks/Security.framework/Versions/A/Security (compatibility version 1.0.0)',
        '/usr/lib/libc++.1.dylib (compatibility version 1.0.0)',
      ],
      extra: '/opt/homebrew/opt/libuv/lib/libuv.1.dylib',
    },
  ])('may need the system libraries of $platform, but not $extra', ({ platform, tool, usual, extra }) => {
    const tools = temporaryDirectory('paddock-tools-');
    vi.stubEnv('PATH', `${tools}:${process.env['PATH']}`);
    onTestFinished(() => void vi.unstubAllEnvs());
    const node = { ...nodeWith({ LICENSE: license }), platform };
    const findWith = (lines: string[]) => {
      writeFile(join(tools, tool), `#!/bin/sh\necho '${['node:', ...lines].join('\n\t')}'\n`, 0o755);
      return findRuntime(node);
    };
    expect(findWith(usual).executable).toBe(node.execPath);
    expect(() => findWith([...usual, extra])).toThrow(`(${extra})`);
    expect(() => findWith([])).toThrow('lists no libraries');
  });
});

describe.for([
  { manager: 'apt', relations: debRelations },
  { manager: 'dnf', relations: rpmRelations },
] as const)('the package for $manager', ({ manager, relations }) => {
  test.for(['amd64', 'arm64'] as const)('asks for the packages that setup installs on %s', (arch) => {
    const advice = (tool) => packageAdvice(tool, { arch, platform: 'linux', manager }).packages;
    const names = (relation: string) => relation.replaceAll(/ \(.*?\)/gu, '').replace('|', 'or');
    const { depends, recommends } = relations(arch);
    expect(depends.map(names)).toEqual([emulatorName(arch), 'qemu-img', 'UEFI firmware', 'ssh'].map(advice));
    expect(recommends.map(names)).toEqual(['virtiofsd', 'newuidmap', 'xz', 'zstd'].map(advice));
  });
});

test.for([
  { args: ['--format', 'zip'], error: 'unknown format "zip"' },
  { args: ['--format', 'rpm'], error: 'the .rpm needs rpmbuild' },
  { args: ['--all'], error: '--all' },
])('the script explains $args in one line', async ({ args, error }) => {
  const options = { cwd: checkout, env: { PATH: '/nowhere' }, reject: false };
  const { exitCode, stderr } = await execa(process.execPath, ['scripts/package.mjs', ...args], options);
  expect(stderr.split('\n')).toEqual([expect.stringContaining(error)]);
  expect(exitCode).toBe(1);
});

test.each([
  ['20.19.0', '2026-04-30T23:00Z', null],
  ['20.19.0', '2026-05-01', expect.stringContaining('2026-04-30')],
  ['23.1.0', '2026-05-01', expect.stringContaining('2025-06-01')],
  ['24.0.0', '2027-01-01', null],
  ['99.0.0', '2027-01-01', null],
])('the warning about the end of life of Node.js %s on %s', (version, today, warning) => {
  expect(endOfLifeWarning(version, new Date(today))).toEqual(warning);
});
