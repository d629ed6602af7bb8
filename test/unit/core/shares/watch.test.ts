import { expect, test } from 'vitest';
import { declaredShare, hasWatchedShares, polledShares, watchNotices } from '../../../../src/core/shares/watch.ts';

const shares = [
  { host: '/h/app', guest: '/src', readonly: false, watch: true, guestDirs: ['node_modules'] },
  { host: '/h/docs', guest: '/docs', readonly: true, watch: true },
  { host: '/h/data', guest: '/src/data', readonly: true },
];
const spec = { name: 'dev', shares, disks: [{ path: '/src/db' }, { path: '/srcs' }] };

const drivesWith = (windowsPath) => ({ isOnWindowsDrive: (path) => path === windowsPath });

test('a watcher knows the directories that other mounts hide, and raises no events in a polled share', () => {
  expect(shares.map((share) => declaredShare(share, spec, ['/docs']))).toMatchObject([
    { guest: '/src', raisesEvents: true, isPolled: false, guestDirs: ['node_modules'], covered: ['data', 'db'] },
    { guest: '/docs', raisesEvents: false, isPolled: true, covered: [] },
    { guest: '/src/data', raisesEvents: false, isPolled: false },
  ]);
});

test.each([
  [{}, false],
  [{ samePath: '/h', guestDirs: [] }, false],
  [{ watch: true }, true],
  [{ cache: true }, true],
  [{ guestDirs: ['tmp'] }, true],
])('a share with %j needs a watcher: %s', (fields, expected) => {
  expect(hasWatchedShares({ shares: [{ host: '/h', guest: '/src', readonly: false, ...fields }] })).toBe(expected);
});

test.each([
  ['virtiofs', null, ['/docs']],
  ['virtiofs', '/h/app', ['/src', '/docs']],
  ['virtiofs', '/h/data', ['/docs']],
  ['9p', null, ['/src', '/docs']],
])('with %s and the Windows directory %s, %j are polled and get one note each', (transport, windows, paths) => {
  expect(polledShares({ spec, shareServers: { outputs: { transport } } }, drivesWith(windows))).toEqual(paths);
  const nodes = [spec, { ...spec, name: 'other' }].map((each) => ({ spec: each, at: null, record: null }));
  expect(watchNotices(nodes, transport, drivesWith(windows))).toMatchObject(
    paths.map((path) => ({ reason: 'share_watch_unavailable', message: expect.stringContaining(path) })),
  );
});
