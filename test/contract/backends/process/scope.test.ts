import { expect, test } from 'vitest';
import { chooseManager } from '../../../../src/backends/process/scope.ts';

const terminal = '/user.slice/user-1000.slice/user@1000.service/app.slice/vte-spawn-1.scope';
const login = '/user.slice/user-1000.slice/session-3.scope';

test.each([
  ['a terminal', terminal, 1000, false, 'user'],
  ['a terminal that is a service', terminal.replace('vte-spawn-1.scope', 'app-foot@1.service'), 1000, false, 'user'],
  ['sudo in a terminal', terminal, 0, false, 'system'],
  ["su in another user's terminal", terminal, 100, false, null],
  ['a login', login, 1000, false, null],
  ['a login with lingering', login, 1000, true, 'user'],
  ["root's login", login, 0, false, 'system'],
  ["root's own scope", '/system.slice/run-1.scope', 0, false, 'system'],
  ['a system service', '/system.slice/runner.service', 1000, true, null],
  ['a system service of root', '/system.slice/runner.service', 0, false, null],
  ['a shell of WSL2', '/init.scope', 0, false, null],
  ['a host without systemd', '', 1000, false, null],
])('the manager for %s', (_, controlGroup, uid, lingers, manager) => {
  expect(chooseManager({ controlGroup, uid, lingers })).toBe(manager);
});
