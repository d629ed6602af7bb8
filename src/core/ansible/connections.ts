// Generates Ansible's inventories, which route each managed host to its node.
import { Document, Scalar, visit } from 'yaml';
import { serverAddressesOf } from '../spec/addresses.ts';
import type { NodeSpec } from '../spec/spec.ts';
import { blockedByDefault, blockedRoute, loopbackRoute } from './connection-routes.ts';
import { quietKeyExchange, type SshConnection, type SshFiles, sshOptions } from '../guest/ssh.ts';

/** A host of the user's inventory that Paddock manages. */
export interface AnsibleHost {
  /** The host's name in the inventory, not an SSH key. */
  readonly hostKey: string;
  readonly name?: string;
  readonly address: string;
  /** Null when the node has not been created. */
  readonly connection: SshConnection | null;
  /** The guest's name for its interface on the private network. Unknown until setup has seen the guest. */
  readonly privateInterface?: string | undefined;
  /** The guest ports on which the SSH server may listen, if it can move. */
  readonly guestSshPorts?: readonly number[];
  /** The node is known not to answer, as when it is paused. */
  readonly isSilent?: boolean;
  readonly rootLogin?: boolean | undefined;
  /** Without prefixes. Absent if the node has none. */
  readonly serverAddresses?: readonly string[];
}

/** The fields of a host that come from the applied spec of its node. */
export function appliedHostFields(spec: NodeSpec | undefined): Pick<AnsibleHost, 'rootLogin' | 'serverAddresses'> {
  return { rootLogin: spec?.rootLogin, ...(spec?.serverAddresses && { serverAddresses: serverAddressesOf(spec) }) };
}

type Variables = Readonly<Record<string, string | number | boolean>>;

export interface ConnectionInventory {
  readonly all: { readonly hosts: Readonly<Record<string, Variables>> };
}

/** An inventory with connection variables only. Ansible merges it over the user's inventory by host key. */
export function connectionInventory(hosts: readonly AnsibleHost[], files: SshFiles): ConnectionInventory {
  return { all: { hosts: Object.fromEntries(hosts.map((host) => [host.hostKey, hostVariables(host, files)])) } };
}

export function renderConnectionInventory(inventory: ConnectionInventory): string {
  return renderYaml(inventory);
}

/** Renders YAML 1.1, which Ansible reads. Text that resembles a Jinja template is tagged so that it stays literal. */
export function renderYaml(value: object): string {
  const document = new Document(value, { schema: 'yaml-1.1' });
  visit(document, {
    Scalar(key, scalar) {
      if (key !== 'value' || !mayBeTemplate(scalar.value)) return;
      scalar.tag = '!unsafe';
      scalar.type = Scalar.QUOTE_DOUBLE;
    },
  });
  return document.toString({ lineWidth: 0 }).trimEnd();
}

/** The contents of the dynamic inventory. */
export interface DynamicInventory {
  /** Null if the hosts are unknown. */
  readonly lab: { readonly hosts: readonly AnsibleHost[]; readonly files: SshFiles } | null;
  /** Also makes the hosts that are not listed unreachable, because the list may be incomplete. */
  readonly blocksOtherHosts: boolean;
}

/** The answer of an inventory script to `--list`. With `_meta`, Ansible does not ask for each host. */
export function scriptInventory(inventory: DynamicInventory): object {
  const hosts = Object.entries(listedHosts(inventory));
  return {
    all: { hosts: hosts.map(([name]) => name), vars: inventory.blocksOtherHosts ? blockedByDefault : {} },
    _meta: { hostvars: Object.fromEntries(hosts.map(([name, variables]) => [name, markUnsafe(variables)])) },
  };
}

/** The answer of an inventory script to `--host NAME`. */
export function scriptHostVariables(inventory: DynamicInventory, name: string): object {
  const variables = new Map(Object.entries(listedHosts(inventory))).get(name);
  return markUnsafe(variables ?? (inventory.blocksOtherHosts ? blockedByDefault : {}));
}

function listedHosts({ lab }: DynamicInventory): ConnectionInventory['all']['hosts'] {
  return lab === null ? {} : connectionInventory(lab.hosts, lab.files).all.hosts;
}

/** The JSON form of the `!unsafe` tag. */
function markUnsafe(variables: Variables): object {
  return Object.fromEntries(
    Object.entries(variables).map(([name, value]) => [
      name,
      mayBeTemplate(value) ? { __ansible_unsafe: value } : value,
    ]),
  );
}

function mayBeTemplate(value: unknown): boolean {
  return typeof value === 'string' && value.includes('{');
}

/**
 * Ansible's SSH plugin prefers each `ansible_ssh_*` variable to its short form. Setting the long forms therefore also
 * overrides `host_vars/` files, which outrank every inventory file.
 */
export function hostVariables(
  { address, connection, privateInterface, rootLogin }: AnsibleHost,
  files: SshFiles,
): Variables {
  // Without an entry, Ansible would dial the inventory address on the real network.
  if (connection === null) return { ...blockedRoute, ansible_host: address };
  const route = `${sshRoute(connection, files)} -o ${quietKeyExchange.join('=')}`;
  return {
    ...loopbackRoute,
    // Playbooks use ansible_host as the address between nodes. SSH dials ansible_ssh_host.
    ansible_host: address,
    ansible_port: connection.port,
    ansible_ssh_port: connection.port,
    ...userVariables(connection, rootLogin),
    ansible_ssh_private_key_file: files.loginKey,
    ansible_ssh_args: `${route} -o ControlMaster=auto -o ControlPersist=60s`,
    // pytest-testinfra dials ansible_host as ansible_user, and ignores ansible_ssh_args.
    ansible_ssh_extra_args: `${route} -o User=${connection.user}`,
    ansible_control_path: controlPath(connection),
    ...(privateInterface !== undefined && { paddock_private_interface: privateInterface }),
  };
}

/** Ansible's variables would hide a project's choice of root. paddock_accounts.py chooses between the two accounts. */
export function userVariables({ user }: SshConnection, rootLogin = false): Variables {
  return rootLogin ? { paddock_login_user: user } : { ansible_user: user, ansible_ssh_user: user };
}

/** Every node is 127.0.0.1, so a control_path without the port would give them all one connection. */
export function controlPath(connection: SshConnection): string {
  return `%(directory)s/${controlSocketPrefix(connection)}%%r`;
}

export function controlSocketPrefix({ uuid, agent }: SshConnection): string {
  return `${uuid.slice(-10)}${agent?.id ?? ''}-`;
}

const routeOptions: ReadonlySet<string> = new Set([
  'ProxyCommand',
  'UserKnownHostsFile',
  'HostKeyAlias',
  'StrictHostKeyChecking',
  'UpdateHostKeys',
  'CheckHostIP',
  'IdentitiesOnly',
]);

/** The options that lead ssh to a node, as shell words. OpenSSH splits the known-hosts path at spaces again. */
export function sshRoute(connection: SshConnection, files: SshFiles): string {
  const knownHosts = `'"${files.knownHosts.replaceAll("'", `'\\''`)}"'`;
  const options = sshOptions({ proxyCommand: 'none', ...connection }, { ...files, knownHosts })
    .filter(([name]) => routeOptions.has(name))
    .map(([name, value]) => (name === 'ProxyCommand' ? `-o '${name}=${value}'` : `-o ${name}=${value}`));
  return ['-F /dev/null', '-o HostName=127.0.0.1', `-o Port=${connection.port}`, ...options].join(' ');
}
