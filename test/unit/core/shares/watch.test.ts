import { expect, test } from 'vitest';
import { watchedShares, watchNotices } from '../../../../src/core/shares/watch.ts';

const shares = [
  { host: '/h/app', guest: '/src', readonly: false, watch: true, guestDirs: ['node_modules'] },
  { host: '/h/docs', guest: '/docs', readonly: true, watch: true },
  { host: '/h/data', guest: '/src/data', readonly: true },
];
const spec = { name: 'dev', shares, disks: [{ path: '/src/db' }, { path: '/srcs' }] };

test('a watcher skips the directories that other mounts hide, and has no shares on 9p', () => {
  expect(watchedShares(spec, 'virtiofs')).toEqual([
    { host: '/h/app', guest: '/src', raisesEvents: true, skipped: ['node_modules', 'data', 'db'] },
    { host: '/h/docs', guest: '/docs', raisesEvents: false, skipped: [] },
  ]);
  expect(watchedShares(spec, '9p')).toEqual([]);
});

test.each([
  ['virtiofs', ['/docs']],
  ['9p', ['/src', '/docs']],
])('with %s, the shares %j get one note, however many nodes have them', (transport, paths) => {
  const nodes = [spec, { ...spec, name: 'other' }].map((each) => ({ spec: each, at: null, record: null }));
  expect(watchNotices(nodes, transport)).toMatchObject(
    paths.map((path) => ({ reason: 'share_watch_unavailable', message: expect.stringContaining(path) })),
  );
});
