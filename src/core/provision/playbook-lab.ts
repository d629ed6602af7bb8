// Generates lab.yml, which describes the lab to the plugin in ansible/, and the play that precedes a playbook step.
import { loopbackRoute } from '../guest/ansible-routes.ts';
import { type AnsibleHost, controlPath, hostVariables, renderYaml, userVariables } from '../guest/ansible.ts';
import type { SshFiles } from '../guest/ssh.ts';

export interface PluginSettings {
  readonly hosts: readonly AnsibleHost[];
  /** The inventory names of the hosts that the manifest skips. */
  readonly skipped: readonly string[];
  readonly manifest: string;
  /** They follow the manifest if Ansible has no inventory. */
  readonly inventories: readonly string[];
  /** Null for a command. The limit of a step also holds if the user adds another. */
  readonly step: { readonly limit: string } | null;
  /** A play for a node runs there even if its variables select a local connection. */
  readonly confinesPlays: boolean;
}

export function renderHostLab(settings: PluginSettings, files: SshFiles): string {
  return renderLab(settings, (host) => ({ ...hostVariables(host, files), ansible_ssh_extra_args: '' }));
}

/**
 * For a step on the control node. With `routesFrom`, the address of the control node, it also replaces the connection
 * variables of an inventory that the step adds.
 */
export function renderControlLab(settings: PluginSettings, routesFrom: string | null): string {
  return renderLab(settings, (host) => ({
    ...(routesFrom !== null && controlRoute(host, routesFrom)),
    ...(host.connection && { ansible_control_path: controlPath(host.connection) }),
    ansible_host: host.address,
    paddock_private_interface: host.privateInterface,
  }));
}

/** `paddock_route` tells ansible/ssh.sh which node a host is. */
function renderLab({ hosts, ...settings }: PluginSettings, variablesOf: (host: AnsibleHost) => object): string {
  const nodes = hosts.map((host) => ({
    key: host.hostKey,
    names: [host.address, ...(host.name === undefined ? [] : [host.name])],
    variables: { ...variablesOf(host), paddock_route: host.address, paddock_root_login: host.rootLogin },
  }));
  return renderYaml({ ...settings, nodes });
}

function controlRoute({ address, connection, rootLogin }: AnsibleHost, controlAddress: string): object {
  const { ansible_connection, ...route } = loopbackRoute;
  return {
    ...route,
    // A local connection is right only for the control node.
    ...(address !== controlAddress && { ansible_connection }),
    ...{ ansible_ssh_host: address, ansible_port: 22, ansible_ssh_port: 22 },
    ...(connection && userVariables(connection, rootLogin)),
    ansible_ssh_private_key_file: '~/.ssh/paddock_control',
  };
}

/** Ansible gathers no facts outside `--limit`. A peer that gives none fails only a playbook that needs them. */
export function renderFactsPlaybook(peers: readonly string[]): string {
  const tasks = peers.map((hostKey) => ({
    name: 'Paddock gathers the facts of another node',
    setup: {},
    delegate_to: hostKey,
    delegate_facts: true,
    ignore_unreachable: true,
    failed_when: false,
    // With run_once, an unreachable peer would end the playbook.
    when: 'inventory_hostname == ansible_play_hosts_all[0]',
  }));
  const vars = { paddock_gathers_for_peers: true };
  // The limit of a step may leave localhost out.
  return renderYaml([{ hosts: 'localhost,all', gather_facts: false, tags: ['always'], vars, tasks }]);
}
