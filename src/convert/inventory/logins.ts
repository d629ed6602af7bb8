// Chooses the lab's login user, and the SSH settings of each node.
import { localNames } from '../../core/manifest/this-computer.ts';
import { userNamePattern } from '../../core/manifest/value-readers.ts';
import { variables } from '../../core/manifest/variables.ts';
import { standardSshPort } from '../../core/state/ssh-ports.ts';
import type { Reporter } from '../findings.ts';
import type { Line } from '../source-reader.ts';
import { mostCommon, type Options } from '../values.ts';
import type { RemoteUser } from './plays.ts';
import { keysOf, type RealHost } from './servers.ts';

/** `remoteUsers` are those of the plays and of ansible.cfg, which apply to a host without a user of its own. */
function usersOf(server: RealHost, remoteUsers: readonly RemoteUser[]): readonly (string | null)[] {
  const user = server.variable('ansible_ssh_user', 'ansible_user');
  if (user !== undefined) return [user];
  return remoteUsers
    .filter(({ hosts }) => hosts === null || keysOf(server).some((key) => hosts.includes(key)))
    .map((each) => each.user);
}

export function chooseLoginUser(
  servers: readonly RealHost[],
  remoteUsers: readonly RemoteUser[],
  report: Reporter,
): string {
  const wanted = servers.flatMap((server) => usersOf(server, remoteUsers)).filter((user) => user !== null);
  const user = mostCommon(wanted.filter((each) => userNamePattern.test(each))) ?? variables.node_admin_username.default;
  const root = servers.find((server) => usersOf(server, remoteUsers).includes('root'));
  if (root !== undefined)
    report.note('machine', 'root', root.at, 'the hosts on which playbooks log in as root get vm_root_login');
  for (const server of servers) {
    const { key, at } = server;
    const users = usersOf(server, remoteUsers);
    const other = users.find((each) => each !== user && each !== 'root');
    if (users.includes(null))
      report.behavior(
        'machine',
        key,
        at,
        `only Ansible can evaluate its user. If that is neither root nor ${user}, set node_admin_username`,
      );
    else if (typeof other === 'string')
      report.behavior(
        'machine',
        key,
        at,
        `logs in as ${other}${userNamePattern.test(other) ? '' : ', which is not a lowercase user name that Paddock can create'}. The lab's one login user is ${user}. Check the tasks that name that account`,
      );
  }
  return user;
}

/** Hardening disables the accounts below 1000. Takes the first uid that the project gives to no other account. */
export function chooseLoginUid(lines: readonly Line[], user: string): number {
  const taken = new Set<number>();
  for (const [index, { text }] of lines.entries()) {
    for (const [, id] of text.matchAll(/(?:\b|_)[ug]id["']?\s*[=:]\s*["']?(\d+)/gu)) {
      const names = lines
        .slice(Math.max(0, index - 5), index + 1)
        .flatMap((line) => /name\s*[=:]\W*([\w-]+)/u.exec(line.text)?.[1] ?? []);
      if (![user, 'ansible_user'].includes(names.at(-1) ?? '')) taken.add(Number(id));
    }
  }
  let uid = 1000;
  while (taken.has(uid)) uid += 1;
  return uid;
}

export function loginVariables(server: RealHost, remoteUsers: readonly RemoteUser[]): Options {
  const { port, target } = server;
  // The playbook may be what moves the server there. A port on this computer is only a forward.
  const isMoved =
    Number.isInteger(port) &&
    port > 0 &&
    port < 2 ** 16 &&
    port !== standardSshPort &&
    !localNames.includes(target ?? '');
  return {
    // A template may evaluate to root.
    ...(usersOf(server, remoteUsers).some((user) => user === 'root' || user === null) && { vm_root_login: true }),
    ...(isMoved && { vm_ssh_port: port }),
  };
}
