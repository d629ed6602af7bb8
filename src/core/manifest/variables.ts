// The table of manifest variables. Parsing, defaults, planning, help and the JSON Schema are all derived from it.
import { packageHosts } from '../network/package-hosts.ts';
import { sharesLimit } from '../spec/devices.ts';
import { nicsLimit } from '../spec/nics.ts';
import type { NodeSpec } from '../spec/spec.ts';
import { bytesPerUnit } from '../spec/units.ts';
import { ansibleExample, ansibleOptions } from './ansible-readers.ts';
import { type ChangeClass, type Descriptor, variable } from './descriptor.ts';
import { defaultDiskBytes, disks, diskSizeRule, disksLimit } from './device-readers.ts';
import { image, versionPrefix } from './image-readers.ts';
import { hostPorts, internet, internetExample } from './internet-readers.ts';
import { domain, interfaceName, nics, serverAddresses, serverAddressesExample } from './nic-readers.ts';
import { ports } from './port-readers.ts';
import { mtuRange, packages, proxy, timezone } from './setting-readers.ts';
import { shares } from './share-fields.ts';
import { environment, path, timeout } from './step-options.ts';
import { steps } from './step-readers.ts';
import {
  aliases,
  anyText,
  boolean,
  choice,
  extraHosts,
  filePath,
  integer,
  ipv4,
  keyword,
  nodeName,
  size,
  type SizeRule,
  textOrNumberSchema,
  textSchema,
  userName,
} from './value-readers.ts';
import { shared } from './value-type.ts';

export const cpuRange = { min: 1, max: 255, example: '2' } as const;

export const memoryRule: SizeRule = {
  bareUnit: 'MiB',
  minBytes: 128 * bytesPerUnit.MiB,
  maxBytes: 16 * bytesPerUnit.TiB,
  // The block size of virtio-mem, in which memory grows and shrinks.
  stepBytes: 2 * bytesPerUnit.MiB,
  example: '2GiB',
};

/** Lower numbers belong to system accounts, which an image or a package may already have. */
export const ordinaryUids = { min: 1000, max: 65_533 } as const;

const address = ipv4.withSchema(shared(ipv4.schema));
const manifestPath = path.withSchema(textSchema);
// Whether 88 is valid depends on the user name, so resolve.ts checks the lower limit.
const numericUserId = integer({
  min: 1,
  max: ordinaryUids.max,
  rule: `must be host, 88 for the user dba, or a number from ${ordinaryUids.min} to ${ordinaryUids.max}`,
  example: '1000, or host',
});
const userId = numericUserId.or(keyword('host'), (input) => input.isWord(['host']));

const ansibleChangeHelp =
  'the next run of Ansible uses it; no step runs again, but cached playbook steps no longer match';

/** The variables that Paddock reads. `plan` lists changes in this order, and the plan hash depends on it. */
export const variables = {
  admin_ip: variable(address, {
    help: 'Address of the control node, which can SSH to the other nodes. Valid only in all.vars.',
    example: '10.10.10.10',
    defaultHelp: 'the current control node, or the first managed host in a new lab',
    change: 'record',
    changeHelp: 'up moves the control role to the new node',
  }),
  nodename: variable(nodeName, {
    help: 'Unique node name: 1-63 lowercase letters, digits and inner hyphens.',
    details: [
      'Programs read a name that is only a number as an IPv4 address, so other nodes cannot reach such a node by name.',
    ],
    example: 'meta',
    defaultHelp: 'the first label of a named host key, else <pg_cluster>-<pg_seq>, else node-<last octet>',
    change: 'rename',
  }),
  pg_cluster: variable(anyText, {
    help: 'First part of the node name when nodename is not set.',
    example: 'pg-test',
    change: 'rename',
  }),
  pg_seq: variable(anyText, {
    help: 'Second part of the node name when nodename is not set.',
    example: '1',
    change: 'rename',
  }),
  node_admin_username: variable(userName, {
    help: 'Login user for all nodes.',
    example: 'dba',
    default: 'dba',
    change: 'drift',
  }),
  node_admin_uid: variable(userId, {
    help: `User ID of the login user: ${ordinaryUids.min} to ${ordinaryUids.max}, or host for your own uid, which a new node with a writable 9p share gets by default.`,
    details: [
      'Only dba can have uid 88. Without this variable, the guest chooses the uid of any other user.',
      'host also gives a new node your gid, and has no effect for root. The login user shares its uid with any account of the image that has it.',
    ],
    example: '1000',
    defaultHelp: '88 for dba',
    change: 'drift',
  }),
  vm_skip: variable(boolean, {
    help: 'Keep the host in the inventory without creating a VM for it.',
    example: 'true',
    default: false,
    change: 'none',
    changeHelp: 'a skipped node stays until you run destroy NODE',
  }),
  vm_image: variable(image, {
    help: 'Base image: ALIAS, ALIAS:CHANNEL, ALIAS@VERSION, local-NAME, or { url, sha256 } for an image that you host.',
    details: [
      'The URL of an image that you host can use HTTP, because the checksum is required. Its path is not treated as a secret.',
      'image update skips such an image. In a remote lab, the server downloads it.',
      'To choose its firmware, run image import FILE --name sha256:DIGEST --boot bios before its first use.',
      'Catalog images boot with UEFI, except that CentOS Stream boots with BIOS on amd64. local-mini needs UEFI unless both host and guest are amd64.',
    ],
    example: 'local-mini',
    default: { kind: 'channel', alias: 'u24', channel: 'stable' },
    defaultHelp: 'u24',
    change: 'recreate',
  }),
  vm_version: variable(versionPrefix, {
    help: 'Use the newest image version that has this dotted prefix.',
    example: '"12.5"',
    change: 'recreate',
  }),
  vm_arch: variable(choice(['native', 'amd64', 'arm64'], { x86_64: 'amd64', aarch64: 'arm64' }), {
    help: 'Architecture of all nodes: native, amd64 (x86_64) or arm64 (aarch64).',
    example: 'amd64',
    default: 'native',
    change: 'drift',
  }),
  vm_accel: variable(choice(['auto', 'kvm', 'hvf', 'tcg']), {
    help: 'Accelerator for all nodes: auto, kvm, hvf or tcg.',
    example: 'tcg',
    default: 'auto',
    change: 'drift',
  }),
  vm_network: variable(choice(['user', 'bridge']), {
    help: 'Network mode of the lab: user needs no root; bridge gives the host the .1 address.',
    example: 'user',
    default: 'user',
    change: 'drift',
  }),
  vm_cpu: variable(integer(cpuRange), {
    help: `Number of CPUs, 1-${cpuRange.max}.`,
    details: [
      "resize adds CPUs without a restart up to the host's CPU count (at least 4) and the kernel's limit in /sys/devices/system/cpu/possible.",
      "It restarts the node to go beyond that, to remove CPUs, and on arm64. Under TCG, recent kernels such as Debian 13's have no spare slots.",
    ],
    example: '2',
    default: 2,
    change: 'resize',
    field: 'cpus',
  }),
  vm_mem: variable(size(memoryRule), {
    help: 'Memory in MiB, or a size such as 8G or 1.5GiB (GB is decimal). At least 128 MiB, in steps of 2 MiB.',
    details: [
      "resize restarts the node if it started with less than 512 MiB, or if the new size is below its size at start or above the host's memory.",
      '/etc/udev/rules.d/80-paddock-memory.rules brings added memory online after a reboot inside the guest.',
    ],
    example: '4GiB',
    default: 4 * bytesPerUnit.GiB,
    change: 'resize',
    field: 'memoryBytes',
  }),
  vm_scale: variable(integer(cpuRange), {
    help: 'Integer that multiplies vm_cpu and vm_mem once, after inheritance.',
    example: '2',
    default: 1,
    change: 'resize',
  }),
  vm_disk: variable(size(diskSizeRule), {
    help: 'Root disk size in GiB, or a size with a unit. Must be at least the size of the image.',
    example: '64GiB',
    default: 64 * bytesPerUnit.GiB,
    change: 'grow',
    field: 'rootDiskBytes',
  }),
  vm_disks: variable(disks, {
    help: `Up to ${disksLimit} data disks, each with path, size, fs (auto, xfs or ext4), persistent and mount options. A raw disk has fs: none, and a name instead of a path.`,
    example: '[{ path: /data, size: 128GiB, persistent: true }]',
    default: [{ id: 'data', path: '/data', sizeBytes: defaultDiskBytes, fs: 'auto', persistent: false }],
    defaultHelp: 'one 128 GiB disk at /data',
    change: 'grow',
    changeHelp:
      'reload NODE adds or detaches a disk, resize NODE grows one and up applies options and persistent: true; other changes need recreate NODE',
    field: 'disks',
  }),
  vm_shares: variable(shares, {
    help: `Up to ${sharesLimit} shared directories, each with host (absolute, relative to the manifest, or ~/...), guest, readonly (true by default), private (gives the node its own copy of a Git checkout instead of a mount), workdir (ssh and exec start in the matching directory of the guest), same_path (mounts the share at its host path, links guest to it, and adds the Git directory of a linked worktree), watch (raises file events in the guest for edits on the host), guest_dirs (the directories in it that the guest keeps on its root disk), transport (virtiofs or 9p), cache (lets the guest cache virtiofs for one second) and inputs (the paths in it that steps read, for the cache).`,
    example: '[{ host: /srv/src, guest: /src }]',
    default: [],
    change: 'recreate',
    changeHelp:
      'reload --shares restarts the node and keeps its disks; recreate NODE erases the root disk; up applies workdir; private needs recreate',
    field: 'shares',
  }),
  vm_user_data: variable(filePath, {
    help: 'File with additional cloud-init user data, relative to the manifest. Only its content is compared.',
    example: 'user-data.yml',
    change: 'recreate',
  }),
  vm_alias: variable(aliases, {
    help: 'Additional host names for the node.',
    example: '[pg.lab]',
    default: [],
    change: 'record',
    field: 'aliases',
  }),
  vm_hosts: variable(extraHosts, {
    help: 'Additional entries for paddock hosts, each with address and names.',
    details: [
      'The lines do not reach the guests. Use vm_alias for names that the nodes resolve.',
      "paddock hosts reads them from the file in -f, or from the manifest that last changed the lab. If that is missing or invalid, it uses the lab's saved copy.",
    ],
    example: '[{ address: 10.10.10.10, names: [app.lab] }]',
    default: [],
    change: 'none',
  }),
  vm_ports: variable(ports, {
    help: 'Forwarded ports or ranges: [ADDRESS:]HOST:[GUEST_ADDRESS:]GUEST[/tcp|/udp], or { host, guest, address, guest_address, protocol }. With a guest port alone, or auto as HOST, Paddock picks a free host port and remembers it.',
    details: [
      'Each port of a range such as "7000-7009" gets its own host port. To let Paddock pick the port in the long form, omit host.',
      'An empty host port also means auto, as in "0.0.0.0::80".',
      'With localhost as the guest address, a TCP forward reaches a server on 127.0.0.1 or ::1. It passes through the SSH server of the guest, which must allow TCP forwarding.',
      'The node itself must hold the guest address. To follow a floating IP between nodes, use paddock proxy.',
    ],
    example: '["8080:80", "5432"]',
    default: [],
    change: 'record',
    changeHelp: 'plan lists the change and up applies it, live where QEMU can',
  }),
  vm_forward_agent: variable(boolean, {
    help: 'Forward your SSH agent in ssh, exec, the installed SSH configuration and the Ansible commands.',
    details: [
      'Root in the guest can use your keys while a connection is open, which is up to ten minutes after an exec.',
      'Steps and provision --script get no agent. Neither does exec with a group or --all in a remote lab.',
    ],
    example: 'true',
    default: false,
    change: 'record',
  }),
  vm_login_shell: variable(boolean, {
    help: 'Run the commands of exec and ssh as if you had typed them in a shell of the node.',
    details: [
      'A command gets the environment of an interactive login shell, and a terminal when it runs on one.',
      'Commands and shells also get your Git identity, TERM and COLORTERM. Steps are not affected.',
    ],
    example: 'true',
    default: false,
    change: 'record',
  }),
  vm_auto_ports: variable(boolean, {
    help: "Forward the TCP ports that your programs and containers listen on to the host's loopback interface.",
    details: ['A forward lasts while the program listens, with or without a session. System services need vm_ports.'],
    example: 'true',
    default: false,
    change: 'record',
  }),
  vm_protect: variable(boolean, {
    help: 'Protect the node from recreate, destroy, purge, snapshot restore, disk import and disk delete.',
    example: 'true',
    default: false,
    change: 'record',
  }),
  vm_packages: variable(packages, {
    help: 'Packages that apt or dnf installs before the steps.',
    details: [
      'Recommended packages are left out. A listed package that is installed is upgraded only if a new package needs that.',
      'The list of a host or a group replaces the list that it inherits.',
      'The built-in step vm_packages does the work. It waits for cloud-init and for the locks of the package manager, and times out after two hours.',
      'apt removes a package that conflicts with a new one, unless the list has both.',
    ],
    example: '[git, make]',
    default: [],
    change: 'record',
    changeHelp: 'up installs added names and reruns none of your steps; removing a name uninstalls nothing',
  }),
  vm_provision: variable(steps, {
    help: 'Ordered steps, each with a name and one of run, script, copy, wait and playbook, or blocks of steps. Valid only in all.vars.',
    details: [
      'A step can also have hosts, sudo, env, args, login, timeout, retries, reboot, serial, manual and rerun (never, changed or always). A copy needs to, and can have mode, owner and exclude.',
      "An edit is a change to a step's command, its files or the modes that a copy sends, its destination, or its mode, owner, run_on, sudo, args, extra_vars, galaxy, localhost, login or env. The value of a secret, and the files that args names, do not count.",
      'The names in hosts are separated by colons or commas.',
      'Wrapping finished steps in a block is not an edit.',
      'In a serial step, a node finishes its retries and its reboot before the next begins. A serial playbook runs once for each node.',
      'plan lists a manual step, but does not count it as a pending change.',
      'With login: true, run, wait and a script without #! can use the functions of the login shell. Text with #! gets only its exported variables.',
      'A copied file goes into its destination if that is a directory or ends in a slash. It replaces an existing file by a rename where possible, so it can update a running program.',
      "Without mode, a new file has its mode from the host, but its owner can read and write it. A replaced single file keeps its mode, plus the owner's execute bit of the source, unless an earlier run of the copy gave it that mode.",
      'owner is user or user:group, by name or number, and a user alone implies its primary group. Directories that the step did not create keep their owners and modes.',
      "A string in a playbook's args is split with the quotes of a shell, but is not expanded. --extra-vars there overrides extra_vars.",
      "The lab's copy of the manifest lacks the values of extra_vars, so the step cannot run from that copy. The step's digest still covers them and the output does not mask them, so pass a password as a secret in env.",
      'With localhost: false, a task with delegate_to: localhost still runs.',
    ],
    example: '[{ name: packages, run: apt-get update, sudo: true }]',
    default: [],
    change: 'record',
    changeHelp: 'up runs new steps; an edited step runs again only with rerun or provision --step',
  }),
  vm_env: variable(environment, {
    help: "Environment variables for the node's run, script and wait steps: text, { from_env } or { from_file }. Groups and hosts are merged by name, and a step's env takes precedence.",
    details: ['Two groups of equal rank cannot give one name different values.'],
    example: '{ ROLE: primary }',
    defaultHelp: 'none',
    change: 'record',
    changeHelp: "counts as an edit of the node's steps, which run again only with rerun or provision --step",
  }),
  vm_proxy: variable(proxy, {
    help: "HTTP proxy of the guest: a URL, host for this host's proxy variables, or none.",
    details: [
      "host also adds the host's no_proxy.",
      "A proxy on the host's loopback interface opens its own port. The guest has it at 10.0.2.2, or with a vm_internet list at 10.0.2.4, and both addresses work.",
      'apt gets a socks5:// proxy as socks5h://, so the proxy resolves host names.',
      'In /etc, the variables go into environment, sudoers.d/paddock-proxy and systemd/system.conf.d/paddock-proxy.conf, or on local-mini into profile, bash.bashrc and sudoers.',
      'The package proxy goes into /etc/apt/apt.conf.d/90paddock-proxy or /etc/dnf/dnf.conf.',
    ],
    example: 'http://proxy.example.com:3128',
    defaultHelp: 'none',
    change: 'record',
  }),
  vm_ca_certs: variable(manifestPath.list({ example: '[company-ca.pem]' }), {
    help: 'Files with CA certificates for the guest to trust, relative to the manifest.',
    details: [
      'A file may hold several certificates. They go into /usr/local/share/ca-certificates/paddock/ or /etc/pki/ca-trust/source/anchors/paddock.pem.',
    ],
    example: '[company-ca.pem]',
    default: [],
    change: 'record',
  }),
  vm_dns: variable(address.list({ example: '[192.0.2.53]' }), {
    help: 'IPv4 addresses of the name servers of the guest.',
    details: [
      'The servers replace the one from DHCP. In /etc, they go into systemd/network/*.network.d/paddock-dns.conf, NetworkManager/conf.d/90-paddock-dns.conf or resolv.conf.',
    ],
    example: '[192.0.2.53]',
    defaultHelp: "this host's name server",
    change: 'record',
  }),
  vm_timezone: variable(timezone, {
    help: 'Time zone of the guest.',
    details: [
      "The name must exist in the guest's /usr/share/zoneinfo, or up fails and changes no setting. It goes into /etc/localtime and, on Debian and Ubuntu, /etc/timezone.",
    ],
    example: 'Europe/Berlin',
    defaultHelp: 'that of the image',
    change: 'record',
  }),
  vm_mtu: variable(integer(mtuRange), {
    help: `MTU of the private network interface, ${mtuRange.min}-${mtuRange.max}.`,
    details: [
      '9000 on all nodes gives more throughput between them.',
      'The value goes into /etc/udev/rules.d/90-paddock-mtu.rules, or /etc/inittab on local-mini.',
    ],
    example: '9000',
    defaultHelp: '1500',
    change: 'record',
  }),
  vm_boot_timeout: variable(timeout('bad_setting').withSchema(textOrNumberSchema), {
    help: 'Time limit for the SSH login after a boot, and again for guest setup: seconds, or a time such as 30m or 1h30m.',
    details: [
      'The maximum is 24 hours. After import or recover --adopt, the defaults apply until the next up.',
      'Setup gets one more minute for each data disk, and three more with vm_user_data. If cloud-init is still running after two minutes, the node becomes ready with a warning.',
      'Under TCG, systemd waits five minutes instead of 90 s for the devices in /etc/fstab. At the first boot, that needs systemd 256 or later.',
    ],
    example: '30m',
    defaultHelp: '5m for the login and 1m for setup, or 20m and 3m under TCG',
    change: 'none',
    changeHelp: 'up records it without a restart, and later commands use it',
  }),
  vm_nics: variable(nics, {
    help: `Up to ${nicsLimit} added NICs, each with network, and optionally address (one or a list), name and mac.`,
    example: '[{ network: dmz, address: 192.168.1.1/28, name: eth2 }]',
    default: [],
    change: 'restart',
  }),
  vm_interface: variable(interfaceName, {
    help: 'Name of the interface that has the inventory address.',
    example: 'eth1',
    defaultHelp: 'the name that the image chooses',
    change: 'restart',
    field: 'interface',
    omitDefault: true,
  }),
  vm_server_addresses: variable(serverAddresses, {
    help: "The IPv4 and IPv6 addresses of the node's real server. The node has them on its inventory interface, inside the lab only.",
    details: [
      "The first address of each family is the node's default address and the source of its traffic. Its names resolve to them in the lab.",
      'A prefix length, as in 203.0.113.11/24, sets the netmask and adds no route.',
      'With this variable, Ansible on the host requires vm_ansible.local_tasks.',
    ],
    example: serverAddressesExample,
    default: [],
    change: 'record',
    changeHelp: 'up applies it without a restart; if the default route changes too, reload NODE applies both',
  }),
  vm_domain: variable(domain, {
    help: 'Domain that follows the node name in hostname -f and in the hosts files.',
    example: 'lab.test',
    defaultHelp: 'none',
    change: 'record',
  }),
  vm_cache: variable(boolean, {
    help: 'Use the cache in up, recreate and plan, unless they have --no-cache. Valid only in all.vars.',
    example: 'true',
    default: false,
    change: 'none',
  }),
  vm_internet: variable(internet, {
    help: 'With false, the node reaches only its peers. With a list, it also reaches those destinations, and nothing else.',
    details: [
      "A name, a pattern such as '*.example.org' or a URL allows TCP ports 80 and 443. An IPv4 address or network allows all ports.",
      'An entry that ends in :PORT allows only that port. A name never allows UDP.',
      'The entry packages stands for the following download hosts. This list is untested against the real hosts.',
      ...packageHosts.map(({ name, hosts }) => `${name}: ${hosts.join(', ')}`),
    ],
    example: internetExample,
    default: true,
    change: 'restart',
    changeHelp:
      'up applies an edit of a list; reload NODE applies any other change with a restart, and keeps all disks',
  }),
  vm_host_ports: variable(hostPorts, {
    help: "Ports of the host that the node reaches at host.paddock.internal, 10.0.2.2 and the host's own addresses, or all.",
    details: ['An entry opens TCP and UDP, also for a closed node.'],
    example: '[5432]',
    default: [],
    change: 'record',
    field: 'loopbackPorts',
    omitDefault: true,
  }),
  vm_default_route: variable(choice(['management', 'inventory']), {
    help: "The NIC that has the default route, by which Ansible and cluster software choose a node's address.",
    details: [
      "management bypasses the lab's gateway. The node then has outbound IPv6, but also reaches every port of the host's loopback interface, and link-local addresses such as a cloud host's metadata service.",
    ],
    example: 'management',
    default: 'inventory',
    change: 'restart',
    field: 'defaultRoute',
    omitDefault: true,
  }),
  vm_ssh_port: variable(integer({ min: 1, max: 65_535, example: '2222' }), {
    help: "Port to which a step moves the guest's SSH server. Logins use whichever of that port and 22 answers with the node's host key.",
    details: [
      'Paddock does not move the server. The SSH port on the host stays the same.',
      'After a change, logins also try the three previous values, so that steps and restored snapshots still work.',
    ],
    example: '2222',
    default: 22,
    change: 'record',
    field: 'sshPort',
    omitDefault: true,
  }),
  vm_root_login: variable(boolean, {
    help: "Let root log in with the lab's keys, for playbooks that set ansible_user or remote_user to root.",
    details: [
      "Paddock's own commands still use the login user. So does a playbook that names another account, except in ansible_ssh_user.",
      'For other tools, the connection inventory leaves the account to your project, and defaults to the login user.',
      "The keys go into root's authorized_keys with the comment paddock-root. PermitRootLogin stays as the image or a step has set it.",
    ],
    example: 'true',
    default: false,
    change: 'record',
    field: 'rootLogin',
    omitDefault: true,
  }),
  vm_address: variable(address, {
    help: 'IPv4 address of the node, for a host whose key or ansible_host is that of a real server.',
    details: [
      'In a step and in the connection inventory, ansible_host is this address. inventory_hostname remains the host key.',
      'admin_ip can name the node by either address.',
      "A host entry with vm_address outranks host_vars for Paddock's variables. Invalid values in the vars files beside such a manifest are only warnings.",
      "Steps ignore the SSH password and key in the host's inventories and vars files. They also ignore its account there, except root with vm_root_login.",
    ],
    example: '10.10.10.11',
    defaultHelp: 'the host key if it is an address, else ansible_host',
    change: 'recreate',
  }),
  vm_inventory: variable(manifestPath.list({ example: '[inventories/production]' }), {
    help: 'Inventories for paddock ansible and ansible-playbook, if Ansible has none. Valid only in all.vars.',
    details: ['The paths are relative to the manifest. The default is the inventories of the first step that has any.'],
    example: '[inventories/production]',
    default: [],
    change: 'none',
  }),
  vm_ansible: variable(ansibleOptions, {
    help: 'Rules for the Ansible commands and playbook steps: local_tasks, skip, overrides and real_vaults. Valid only in all.vars.',
    details: [
      'local_tasks is true, false, or the tasks and roles that may act on this computer. Listed tasks run unconfined. Without it, an Ansible command with an inventory of real servers acts as with false.',
      'skip names the tasks and roles that never run. In both lists, * stands for any text.',
      'overrides is a directory, relative to the manifest, that mirrors the project: with lab/, lab/group_vars/all/vault.yml replaces group_vars/all/vault.yml.',
      'real_vaults is true, or the files whose vaults and !vault values a rehearsal may decrypt. The paths are relative to the manifest, and * stands for any text.',
    ],
    example: ansibleExample,
    defaultHelp: 'all tasks run, unless a command gets an inventory of real servers',
    change: 'none',
    changeHelp: ansibleChangeHelp,
  }),
  vm_hidden: variable(boolean, {
    help: "Keep the node out of Ansible's plays and groups, because it stands in for an outside service.",
    example: 'true',
    default: false,
    change: 'none',
    changeHelp: ansibleChangeHelp,
  }),
};

type Variables = typeof variables;
export type VariableName = keyof Variables;
export type VariableValues = { readonly [V in VariableName]: Exclude<ReturnType<Variables[V]['read']>, undefined> };

export const variableNames = Object.keys(variables) as readonly VariableName[];

export function isVariableName(name: string): name is VariableName {
  return Object.hasOwn(variables, name);
}

export type SpecVariable = Extract<Variables[VariableName], { field: string }> & { readonly name: VariableName };

/** The NodeSpec fields that no descriptor names. The diff and the saved manifest must handle each explicitly. */
export type DerivedField = Exclude<keyof NodeSpec, SpecVariable['field']>;

/** The variables that map directly to a NodeSpec field. */
export const specVariables: readonly SpecVariable[] = variableNames.flatMap((name) => {
  const descriptor = variables[name];
  return 'field' in descriptor ? [{ ...descriptor, name }] : [];
});

/** Converts a field's value to manifest form. An absent field gives the default, or null if there is none. */
export function writeValue(descriptor: Descriptor, stored: unknown): unknown {
  const value = stored ?? descriptor.default;
  return value === undefined ? null : (descriptor.write?.(value) ?? value);
}

/** The inventory parser reads `ansible_host` with Ansible's other connection variables, so it has no reader here. */
const ansibleHost: Documented = {
  schema: textSchema,
  help: 'IPv4 address of a host whose key is a name.',
  example: '10.10.10.11',
  defaultHelp: 'the host key',
  change: 'recreate',
};

type Documented = Omit<Descriptor, 'read'>;

export const documentedVariables = new Map(Object.entries<Documented>({ ansible_host: ansibleHost, ...variables }));

/** The keys are part of the output of `explain --json`. */
export interface VariableHelp {
  readonly meaning: string;
  readonly example: string;
  /** The default value. */
  readonly standard: string | null;
  /** How a change to the variable is applied. */
  readonly change: string;
  /** Further rules. Absent if there are none. */
  readonly details?: readonly string[];
}

export function variableHelp(descriptor: Documented): VariableHelp {
  const { help, example, details, change, changeHelp = changeTexts[change] } = descriptor;
  return {
    meaning: help,
    example,
    standard: descriptor.defaultHelp ?? describeDefault(descriptor),
    change: changeHelp,
    ...(details && { details }),
  };
}

function describeDefault(descriptor: Documented): string | null {
  const value = descriptor.default;
  if (value === undefined) return null;
  if (Array.isArray(value) && value.length === 0) return 'none';
  return descriptor.formatDefault?.(value) ?? (typeof value === 'string' ? value : JSON.stringify(value));
}

const changeTexts: Readonly<Record<ChangeClass, string>> = {
  recreate: 'recreate NODE applies it, and erases the root disk and non-persistent data disks',
  resize: 'resize NODE applies it, without a restart where possible',
  restart: 'reload NODE applies it with a restart, and keeps all disks',
  grow: 'resize NODE grows the disk; shrinking it needs recreate NODE',
  record: 'plan lists the change and up applies it',
  drift: 'recreate the whole lab',
  rename: 'a node cannot be renamed; after you destroy it, up creates an empty node with the new name',
  none: 'no node is affected',
};
