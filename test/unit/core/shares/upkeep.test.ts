import { expect, test } from 'vitest';
import { upkeepTasks } from '../../../../src/core/shares/upkeep.ts';

const plain = { host: '/home/me/shop', guest: '/src', readonly: false };
const same = { ...plain, samePath: plain.host };
const tasksOf = (share, facts) =>
  upkeepTasks([share], [{ share, isCached: false, mountPoints: [], gitDirectories: [], ...facts }]);
const withWorktree = (gitFile) => ({ gitDirectories: [{ path: '.git', worktrees: [{ name: 'fix', gitFile }] }] });
const placeholders = (share, gitFile) =>
  tasksOf(share, withWorktree(gitFile)).flatMap((task) => (task.startsWith('place:') ? [task.slice(6)] : []));

test('an uncached share without a repository needs nothing', () => {
  expect(tasksOf(same, {})).toEqual([]);
});

test.each([
  ['beside the share', plain, '/home/me/fix/.git', ['/home/me/fix/.git']],
  ['in a share without same_path', plain, '/home/me/shop/fix/.git', ['/home/me/shop/fix/.git']],
  ['in a share with same_path', same, '/home/me/shop/fix/.git', []],
  ['at a path that the guest has in a share', plain, '/src/fix/.git', []],
  ['with a relative path', same, '../../../../fix/.git', ['/fix/.git', '/home/me/fix/.git']],
  ['with a relative path in the share', plain, '../../../fix/.git', []],
  ['of a read-only share', { ...plain, readonly: true }, '/home/me/fix/.git', []],
])('the placeholders of a worktree %s', (_name, share, gitFile, expected) => {
  expect(placeholders(share, gitFile)).toEqual(expected);
});

test('the cache is refreshed before a mount is checked', () => {
  const mountPoints = [
    { path: 'new', isNew: true },
    { path: 'old', isNew: false },
  ];
  expect(tasksOf({ ...same, watch: true }, { isCached: true, mountPoints })).toEqual([
    ...['fresh:/src', 'look:/src/new', 'dir:/src/new', 'same:/home/me/shop/new'],
    ...['dir:/src/old', 'same:/home/me/shop/old'],
  ]);
});

test('without a watcher, the open files at both paths are refreshed', () => {
  expect(tasksOf(same, { isCached: true })).toEqual(['fresh:/src', 'open:/src', 'open:/home/me/shop']);
});
