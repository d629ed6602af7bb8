import { expect, test } from 'vitest';
import { declaredShare, hasWatcher, watchNotices } from '../../../../src/core/shares/watch.ts';

const shares = [
  { host: '/h/app', guest: '/src', readonly: false, watch: true, guestDirs: ['node_modules'] },
  { host: '/h/docs', guest: '/docs', readonly: true, watch: true },
  { host: '/h/data', guest: '/src/data', readonly: true },
];
const spec = { name: 'dev', shares, disks: [{ path: '/src/db' }, { path: '/srcs' }] };

test('a watcher knows the directories that other mounts hide, and raises no events on 9p or without write access', () => {
  expect(shares.map((share) => declaredShare(share, spec, 'virtiofs'))).toMatchObject([
    { guest: '/src', raisesEvents: true, guestDirs: ['node_modules'], covered: ['data', 'db'] },
    { guest: '/docs', raisesEvents: false, covered: [] },
    { guest: '/src/data', raisesEvents: false },
  ]);
  expect(declaredShare(shares[0], spec, '9p').raisesEvents).toBe(false);
});

test.each([
  [{}, false],
  [{ samePath: '/h', guestDirs: [] }, false],
  [{ watch: true }, true],
  [{ cache: true }, true],
  [{ guestDirs: ['tmp'] }, true],
])('a share with %j needs a watcher: %s', (fields, expected) => {
  expect(hasWatcher({ shares: [{ host: '/h', guest: '/src', readonly: false, ...fields }] })).toBe(expected);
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
