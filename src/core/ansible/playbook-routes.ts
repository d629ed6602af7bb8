// Generates routes.sh, with which ansible/ssh.sh leads the connections of a playbook step to the nodes.
import { shellQuote } from '../base/text.ts';
import { type AnsibleHost, controlSocketPrefix, sshRoute } from './connections.ts';
import type { SshAgent, SshConnection, SshFiles } from '../guest/ssh.ts';

interface Route {
  /** Further names of the node. */
  readonly names: readonly string[];
  /** Shell words. */
  readonly options: string;
  readonly port: number;
}

/** On the host, only the inventory's names mean a node. Any other name may belong to a real machine. */
export function renderHostRoutes(hosts: readonly AnsibleHost[], files: SshFiles): string {
  const key = shellQuote(['-o', `IdentityFile="${files.loginKey}"`]);
  return renderRoutes(hosts, (_host, connection) => ({
    names: [],
    options: `${sshRoute(connection, files)} ${key}${connection.agent === undefined ? '' : ` ${agentOptions(connection.agent)}`}`,
    port: connection.port,
  }));
}

/** Each route names its agent, so that Ansible's own environment keeps the user's `SSH_AUTH_SOCK`. */
function agentOptions({ socket }: SshAgent): string {
  const quoted = socket.replaceAll(/["\\]/gu, '\\$&').replaceAll('%', '%%');
  return shellQuote(['-o', 'ForwardAgent=yes', '-o', `IdentityAgent="${quoted}"`]);
}

/** `names` has the host names and further addresses of the nodes, by inventory address. */
export function renderControlRoutes(
  hosts: readonly AnsibleHost[],
  controlAddress: string,
  names: ReadonlyMap<string, readonly string[]>,
): string {
  return renderRoutes(hosts, ({ address, guestSshPorts = [] }, { user }) => {
    // Guest setup has installed this proxy command.
    const proxy =
      guestSshPorts.length === 0 ? 'none' : `bash ~/.ssh/paddock_connect ${user} %h %p ${guestSshPorts.join(' ')}`;
    const isSelf = address === controlAddress;
    // The only node of a lab has no pinned host key, and its connection never leaves the guest.
    const trust = isSelf
      ? ['StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null', 'LogLevel=ERROR']
      : [`HostKeyAlias=${address}`, 'UserKnownHostsFile=~/.ssh/paddock_known_hosts'];
    return {
      names: [...(names.get(address) ?? []), ...(isSelf ? ['localhost', '127.0.0.1'] : [])],
      options: shellQuote([`HostName=${address}`, `ProxyCommand=${proxy}`, ...trust].flatMap((each) => ['-o', each])),
      port: 22,
    };
  });
}

function renderRoutes(
  hosts: readonly AnsibleHost[],
  routeOf: (host: AnsibleHost, connection: SshConnection) => Route,
): string {
  const cases: string[] = [];
  for (const host of hosts) {
    const { hostKey, address, connection, guestSshPorts = [], serverAddresses = [] } = host;
    if (connection === null) continue;
    const { names, options, port } = routeOf(host, connection);
    const values = {
      options,
      port,
      guest_ports: guestSshPorts.join(' '),
      address,
      user: connection.user,
      // ssh would wait for the open connection to time out, and then again for a new one.
      socket: host.isSilent === true ? 'no shared connection' : `${controlSocketPrefix(connection)}%r`,
    };
    const patterns = [...new Set([address, hostKey, ...serverAddresses, ...names])].map((name) => shellQuote([name]));
    const assignments = Object.entries(values).map(([name, value]) => `paddock_${name}=${shellQuote([String(value)])}`);
    cases.push(`${patterns.join('|')}) ${assignments.join(' ')} ;;`);
  }
  return ['find_route() {', 'case $1 in', ...cases, '*) return 1 ;;', 'esac', '}', ''].join('\n');
}
