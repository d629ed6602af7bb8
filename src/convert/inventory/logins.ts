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
import type { ProjectSurvey } from './survey.ts';

/** `remoteUsers` are those of the plays and of ansible.cfg, which apply to a host without a user of its own. */
function usersOf(server: RealHost, remoteUsers: readonly RemoteUser[]): readonly (string | null)[] {
  const user = server.variable('ansible_ssh_user', 'ansible_user');
  if (user !== undefined) return [user];
  return remoteUsers
    .filter(({ hosts }) => hosts === null || keysOf(server).some((key) => hosts.includes(key)))
    .map((each) => each.user);
}

export function chooseLoginUser({ servers, remoteUsers }: ProjectSurvey): string {
  const wanted = servers.flatMap((server) => usersOf(server, remoteUsers)).filter((user) => user !== null);
  return mostCommon(wanted.filter((each) => userNamePattern.test(each))) ?? variables.node_admin_username.default;
}

/** Reports the servers whose accounts differ from the lab's login user. */
export function checkLogins({ servers, remoteUsers }: ProjectSurvey, user: string, report: Reporter): void {
  const findServer = (name: string): RealHost | undefined =>
    servers.find((each) => usersOf(each, remoteUsers).includes(name));
  const [root, source] = [findServer('root'), findServer(user)];
  if (root !== undefined)
    report.note('machine', 'root', root.at, 'the hosts on which playbooks log in as root get vm_root_login');
  for (const server of servers) {
    const { key, at } = server;
    const users = usersOf(server, remoteUsers);
    const other = users.find((each) => each !== user && each !== 'root');
    if (users.includes(null)) {
      const message = `only Ansible can evaluate its user. If that is neither root nor ${user}, set node_admin_username`;
      report.behavior('machine', key, at, message);
    } else if (typeof other === 'string') {
      const remark = userNamePattern.test(other) ? '' : ', which is not a lowercase user name that Paddock can create';
      const message = `logs in as ${other}${remark}. The lab's one login user is ${user}. Check the tasks that name that account`;
      report.behavior('machine', key, at, { message, topic: 'other user' });
    } else if (source !== undefined && !users.includes(user)) {
      const message = `also gets the account ${user} of ${source.key}, because a lab has one login user. To change it, set node_admin_username`;
      report.note('machine', key, at, message);
    }
  }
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
