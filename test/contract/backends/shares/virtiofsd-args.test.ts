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
    cache: false,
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
    argv: ['-f', '--socket-path=/run/p/x.fs0', '-o', 'source=/srv/a\\,b\\\\c', '-o', 'cache=none'],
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
    'cache=none',
  ]);
});

it('uses the native read-only mode without requiring a namespace', () => {
  expect(shareCommand(share({ server: inRust, readonly: true })).argv).toEqual([
    '--socket-path=/run/p/x.fs0',
    '--shared-dir=/srv/a',
    '--cache=never',
    '--sandbox=none',
    '--readonly',
  ]);
  expect(shareCommand(share({ server: { ...inRust, asRoot: true } })).argv).toEqual([
    '--socket-path=/run/p/x.fs0',
    '--shared-dir=/srv/a',
    '--cache=never',
  ]);
});

it.each([
  [{ cache: false, supportsUncachedMmap: true }, ['--cache=never', '--allow-mmap']],
  [{ cache: false, supportsUncachedMmap: false }, ['--cache=never']],
  [{ cache: true }, ['--inode-file-handles=prefer']],
  [{ cache: true, mapping: { kind: 'namespace' } }, []],
  [{ cache: true, supportsFileHandles: false }, []],
])('selects the cache options of the Rust server for %j', ({ cache, ...features }, options) => {
  const server = { ...inRust, asRoot: true, supportsFileHandles: true, mapping: { kind: 'translate' }, ...features };
  const { argv } = shareCommand(share({ server, cache }));
  expect(argv.slice(2)).toEqual(options);
});

it.each([
  [true, 'timeout=1'],
  [false, 'cache=none'],
])('selects the cache option of the C server for cache: %s', (cache, option) => {
  const { argv } = shareCommand(share({ cache }));
  expect(argv.slice(-2)).toEqual(['-o', option]);
});
