import { expect, it } from 'vitest';
import { shareCommand } from '../../../../src/backends/shares/virtiofsd-args.ts';
import { readShareServer } from '../../../../src/backends/shares/virtiofsd-probe.ts';
import type { ShareProcess } from '../../../../src/core/shares/model.ts';

const inC = readShareServer(
  { executable: '/usr/lib/qemu/virtiofsd', asRoot: true },
  'usage: virtiofsd\n  -o source=PATH\n',
);
const inRust = {
  ...readShareServer(
    { executable: '/usr/libexec/virtiofsd', asRoot: false },
    'Options:\n      --shared-dir <SHARED_DIR>\n      --readonly\n          Set up a read-only share\n',
  ),
  sandbox: { kind: 'none' },
};

function share(changes: Partial<ShareProcess>): ShareProcess {
  return {
    server: inC,
    login: null,
    source: '/srv/a',
    readonly: false,
    socket: '/run/p/x.fs0',
    logFile: '/l',
    ...changes,
  };
}

it('detects both virtiofsd implementations and their capabilities', () => {
  expect(inC).toMatchObject({ kind: 'c', supportsReadonly: false });
  expect(inRust).toMatchObject({ kind: 'rust', supportsReadonly: true });
});

it('keeps a comma and a backslash in a path', () => {
  expect(shareCommand(share({ source: '/srv/a,b\\c' }))).toEqual({
    executable: '/usr/lib/qemu/virtiofsd',
    argv: ['-f', '--socket-path=/run/p/x.fs0', '-o', 'source=/srv/a\\,b\\\\c', '-o', 'timeout=0,no_readdirplus'],
  });
});

it('uses a read-only mount if virtiofsd lacks a read-only mode, passing the path as a separate argument', () => {
  const { executable, argv } = shareCommand(share({ readonly: true, source: '/srv/$(a) b' }));
  expect(executable).toBe('/usr/bin/unshare');
  expect(argv.slice(0, 3)).toEqual(['--mount', '--propagation', 'private']);
  expect(argv.slice(6)).toEqual([
    'sh',
    '/srv/$(a) b',
    '/usr/lib/qemu/virtiofsd',
    '-f',
    '--socket-path=/run/p/x.fs0',
    '-o',
    'source=/srv/$(a) b',
    '-o',
    'timeout=0,no_readdirplus',
  ]);
});

it('uses the native read-only mode without requiring a namespace', () => {
  expect(shareCommand(share({ server: inRust, readonly: true })).argv).toEqual([
    '--socket-path=/run/p/x.fs0',
    '--shared-dir=/srv/a',
    '--sandbox=none',
    '--readonly',
  ]);
  expect(shareCommand(share({ server: { ...inRust, asRoot: true } })).argv).toEqual([
    '--socket-path=/run/p/x.fs0',
    '--shared-dir=/srv/a',
  ]);
});

it.each([
  [{ uncached: true, supportsFileHandles: true, kind: 'translate' }, ['--cache=never', '--allow-mmap']],
  [{ uncached: false, supportsFileHandles: true, kind: 'translate' }, ['--inode-file-handles=prefer']],
  [{ uncached: false, supportsFileHandles: true, kind: 'namespace' }, []],
  [{ uncached: false, supportsFileHandles: false, kind: 'translate' }, []],
])('selects the cache options of the Rust server for %j', ({ uncached, supportsFileHandles, kind }, options) => {
  const server = { ...inRust, asRoot: true, supportsFileHandles, mapping: { kind } };
  expect(shareCommand(share({ server, uncached })).argv.slice(2)).toEqual(options);
});

it('lets the guest cache a share for one second if the manifest asks for that', () => {
  expect(shareCommand(share({ cache: true })).argv.slice(-2)).toEqual(['-o', 'timeout=1']);
  const server = { ...inRust, asRoot: true, supportsUncachedMmap: true };
  expect(shareCommand(share({ server, uncached: true })).argv).toContain('--cache=never');
  expect(shareCommand(share({ server, uncached: true, cache: true })).argv).not.toContain('--cache=never');
});
