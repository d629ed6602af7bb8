// Reduces Vagrant's machines and a converted manifest to one form. Nothing here comes from the converter.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { dirname, posix, resolve } from 'node:path';
import { parseManifest } from '../../../src/core/manifest/inventory.ts';
import type { ResolvedLab, ResolvedNode } from '../../../src/core/manifest/model.ts';
import { resolveManifest } from '../../../src/core/manifest/resolve.ts';
import { listTurns } from '../../../src/core/provision/blocks.ts';
import type { ResolvedStep } from '../../../src/core/provision/model.ts';
import { inventoryGroups, type Machine, type Network, playbookHosts, type Provisioner } from './vagrant-view.ts';

/** One step on one machine, or a playbook on several. */
interface Run {
  readonly hosts: readonly string[];
  readonly kind: string;
  readonly run: 'once' | 'always' | 'never';
  readonly [detail: string]: unknown;
}

const home = '/home/vagrant';

/** Some boxes name VirtualBox's adapters after their PCI slots instead of eth1, eth2 and so on. */
const slotNames = ['enp0s8', 'enp0s9', 'enp0s10', 'enp0s16', 'enp0s17', 'enp0s18', 'enp0s19'];

/** The two descriptions are equal if the manifest builds what Vagrant would build. */
export function describeBoth(machines: readonly Machine[], manifestPath: string) {
  const root = dirname(manifestPath);
  const text = readFileSync(manifestPath, 'utf8');
  // A machine that does not start by itself must be complete too.
  const lab = resolveText(text.replaceAll(/\bvm_skip: true\b/gu, 'vm_skip: false'), manifestPath);
  const started = resolveText(text, manifestPath).nodes.map((node) => node.hostKey);
  const machineOf = (node: ResolvedNode) => machines.find(({ name }) => name === node.hostKey);
  const groups = vagrantGroups(machines);
  const vagrant = {
    user: 'vagrant',
    started: machines.filter((machine) => machine.autostart).map(({ name }) => name),
    machines: machines.map(describeMachine),
    segments: vagrantSegments(machines),
    groups,
    ...describeOrder(vagrantRuns(machines, root).map((run) => withNodeEnvironment(run, lab))),
  };
  const paddock = {
    user: lab.envelope.user,
    started,
    machines: lab.nodes.map((node) => ({
      ...describeNode(node, machineOf(node)),
      shares: paddockShares(node, lab, root),
    })),
    segments: paddockSegments(lab, machines),
    groups: Object.keys(groups).length === 0 ? {} : pick(inventoryGroups(text), Object.keys(groups)),
    ...describeOrder(listSteps(lab).flatMap((step) => paddockRuns(step, lab, root))),
  };
  return { vagrant, paddock };
}

function resolveText(text: string, path: string): ResolvedLab {
  const parsed = parseManifest(text, path);
  const resolved = parsed.ok ? resolveManifest(parsed.value) : parsed;
  if (!resolved.ok) throw new Error(`the manifest is invalid: ${JSON.stringify(resolved)}\n${text}`);
  return resolved.value;
}

function describeMachine(machine: Machine) {
  return {
    name: machine.name,
    hostname: machine.hostname?.toLowerCase() ?? null,
    cpus: machine.cpus,
    memoryMiB: machine.memoryMiB,
    rootDiskBytes: machine.disks.find((disk) => disk.primary)?.bytes ?? null,
    rawDiskBytes: machine.disks
      .filter((disk) => !disk.primary)
      .map((disk) => disk.bytes)
      .toSorted(),
    interfaces: Object.fromEntries(machine.networks.map((network, index) => [`eth${index + 1}`, addressOf(network)])),
    // Paddock has its own SSH forward in place of the default one. By design, a forward without an address is open only to the host.
    forwards: machine.forwards
      .filter(({ id, host }) => id !== 'ssh' || host !== 2222)
      .map(({ hostIp, host, guest, protocol }) => `${hostIp ?? '127.0.0.1'}:${host}:${guest}/${protocol}`)
      .toSorted(),
    shares: machine.folders
      .filter(({ type }) => type !== 'rsync')
      .map(describeFolder)
      .toSorted(),
  };
}

function addressOf({ dhcp, configured, ip, prefix }: Network): string {
  if (!configured) return '';
  return dhcp ? 'any address' : `${ip}/${prefix}`;
}

/** A value that the Vagrantfile leaves to the box is null, because the converter may choose it. */
function describeNode(node: ResolvedNode, machine: Machine | undefined) {
  const { spec } = node;
  const interfaces = interfacesOf(node, machine).map(({ name, addresses, network }) => [
    name,
    network?.dhcp === true && addresses.length === 1 ? 'any address' : addresses.join(' '),
  ]);
  return {
    name: node.hostKey,
    hostname: machine?.hostname === null ? null : [spec.name, spec.domain].filter(Boolean).join('.'),
    cpus: machine?.cpus === null ? null : spec.cpus,
    memoryMiB: machine?.memoryMiB === null ? null : spec.memoryBytes / 2 ** 20,
    rootDiskBytes: machine?.disks.some((disk) => disk.primary) === true ? spec.rootDiskBytes : null,
    rawDiskBytes: spec.disks.map((disk) => (disk.fs === 'none' ? disk.sizeBytes : disk.path)).toSorted(),
    interfaces: Object.fromEntries(interfaces) as Record<string, string>,
    forwards: node.ports
      .map((port) => `${port.hostAddress}:${port.hostPort}:${port.guestPort}/${port.protocol ?? 'tcp'}`)
      .toSorted(),
  };
}

/** A folder inside another share is a bind mount. A share below /mnt may exist only as the source of such mounts. */
function paddockShares({ spec }: ResolvedNode, lab: ResolvedLab, root: string): string[] {
  const shares = spec.shares.map((share) => ({ ...share, host: resolve(root, share.host) }));
  const steps = (lab.steps ?? []).filter((step) => step.nodes.includes(spec.name) && step.action.kind !== 'copy');
  const folders = new Set(shares);
  for (const step of steps) {
    const mount = bindMountOf(step);
    // A mount after the first provisioner comes too late.
    if (mount === null) break;
    const source = shares.find(({ guest }) => `${mount.source}/`.startsWith(`${guest}/`));
    if (source === undefined) throw new Error(`${step.name} mounts ${mount.source}, which is in no share`);
    if (/^\/mnt\/share\d+$/u.test(source.guest)) folders.delete(source);
    const host = resolve(source.host, posix.relative(source.guest, mount.source));
    folders.add({ host, guest: mount.guest, readonly: mount.readonly || source.readonly });
  }
  return [...folders].map(describeFolder).toSorted();
}

function bindMountOf({ action }: ResolvedStep) {
  const entry = action.kind === 'run' ? /'(\S+) (\S+) none (bind\S*) 0 0' >>\/etc\/fstab/u.exec(action.command) : null;
  if (entry === null) return null;
  const [, source = '', guest = '', options = ''] = entry;
  return { source, guest, readonly: options.split(',').includes('ro') };
}

function describeFolder({ host, guest, readonly }: { host: string; guest: string; readonly: boolean }): string {
  return `${guest} from ${host}${readonly ? ', read-only' : ''}`;
}

/** Every node has an inventory NIC. It is left out unless it takes the name of one of the machine's interfaces. */
function interfacesOf({ spec }: ResolvedNode, machine: Machine | undefined) {
  const inventory = { network: 'inventory', addresses: [`${spec.address}/24`], name: spec.interface };
  return [inventory, ...(spec.nics ?? [])]
    .map(({ name: given = 'unnamed', addresses, network: segment }) => {
      const name = slotNames.includes(given) ? `eth${slotNames.indexOf(given) + 1}` : given;
      const network = machine?.networks.find((_, index) => name === `eth${index + 1}`);
      return { name, addresses, segment, network };
    })
    .filter(({ segment, network }) => segment !== 'inventory' || network !== undefined);
}

/** VirtualBox joins internal networks by name, and host-only networks by subnet. */
function vagrantSegments(machines: readonly Machine[]): string[] {
  return listSegments(
    machines.flatMap(({ name, networks }) =>
      networks.map((network, index) => ({
        member: `${name}:eth${index + 1}`,
        segment: network.segment ?? subnetOf(network),
        network,
      })),
    ),
  );
}

function subnetOf({ ip, prefix }: Network): string {
  if (ip === null || prefix === null) return 'default';
  const number = ip.split('.').reduce((sum, part) => sum * 256 + Number(part), 0);
  return `${Math.floor(number / 2 ** (32 - prefix))}/${prefix}`;
}

function paddockSegments(lab: ResolvedLab, machines: readonly Machine[]): string[] {
  return listSegments(
    lab.nodes.flatMap((node) => {
      const machine = machines.find(({ name }) => name === node.hostKey);
      return interfacesOf(node, machine).map((nic) => ({ ...nic, member: `${node.hostKey}:${nic.name}` }));
    }),
  );
}

/** The members of each segment. Those with DHCP are listed apart, since the converter chooses their subnet. */
function listSegments(nics: readonly { member: string; segment: string; network: Network | undefined }[]): string[] {
  const members = new Map<string, string[]>();
  for (const { member, segment, network } of nics) {
    const key = `${segment} ${network?.dhcp === true}`;
    members.set(key, [...(members.get(key) ?? []), member]);
  }
  return [...members.values()].map((list) => list.toSorted().join(' ')).toSorted();
}

function vagrantGroups(machines: readonly Machine[]): Record<string, string[]> {
  const groups = {};
  for (const provisioner of machines.flatMap((machine) => machine.provisioners))
    if ('playbook' in provisioner && provisioner.inventoryPath === null)
      Object.assign(groups, inventoryGroups(provisioner.inventory));
  return groups;
}

function pick(groups: Record<string, string[]>, names: readonly string[]) {
  return Object.fromEntries(names.map((name) => [name, groups[name] ?? []]));
}

/**
 * A copy affects only its own machine, so its position counts only among the steps of that machine. The position of a
 * manual step does not count.
 */
function describeOrder(runs: readonly Run[]) {
  const automatic = runs.filter(({ run }) => run !== 'never');
  const hosts = [...new Set(runs.flatMap((run) => run.hosts))].toSorted();
  const stepsOf = (host: string) => automatic.filter((run) => run.hosts.includes(host));
  return {
    sequence: automatic.filter(({ kind }) => kind !== 'copy'),
    stepsByMachine: Object.fromEntries(
      hosts.map((host) => [host, stepsOf(host).map((run) => (run.kind === 'copy' ? run : run.kind))]),
    ),
    manual: runs
      .filter(({ run }) => run === 'never')
      .toSorted((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b))),
  };
}

/** Vagrant finishes one machine before it starts the next, and copies its rsync folders first. */
function vagrantRuns(machines: readonly Machine[], root: string): Run[] {
  const runs: Run[] = [];
  for (const { name, folders, provisioners } of machines) {
    for (const { host, guest } of folders.filter(({ type }) => type === 'rsync'))
      runs.push({ hosts: [name], kind: 'copy', run: 'once', from: host, to: guest });
    runs.push(...provisioners.map((provisioner) => vagrantRun(name, provisioner, root)));
  }
  // Of the identical runs of a playbook for several hosts, the last stands for all.
  const keys = runs.map((run) => JSON.stringify(run));
  return runs.filter((run, index) => run.hosts.length === 1 || keys.lastIndexOf(JSON.stringify(run)) === index);
}

function vagrantRun(host: string, provisioner: Provisioner, root: string): Run {
  const { run } = provisioner;
  switch (provisioner.type) {
    case 'shell': {
      const { inline, path, args, env, privileged: sudo, reboot } = provisioner;
      // Vagrant runs a script without `#!` in Bash, and does not stop at a failing command.
      const code = path === null ? scriptText(inline ?? '', '#!/bin/bash') : resolve(root, path);
      return { hosts: [host], kind: 'shell', run, code, args: splitWords(args, env), env, sudo, login: true, reboot };
    }
    case 'file':
      return {
        hosts: [host],
        kind: 'copy',
        run,
        from: resolve(root, provisioner.source),
        to: guestPath(provisioner.destination),
      };
    case 'ansible_local':
      return { hosts: [host], kind: 'playbook in the guest', run, path: provisioner.playbook };
    case 'ansible':
      return {
        hosts: playbookHosts(provisioner),
        kind: 'playbook',
        run,
        path: resolve(root, provisioner.playbook),
        sudo: provisioner.become,
      };
    default:
      return { hosts: [host], kind: (provisioner as { type: string }).type, run };
  }
}

/** A value that differs by node reaches every shell step of that node, unless the step sets the name itself. */
function withNodeEnvironment(run: Run, { nodes }: ResolvedLab): Run {
  const inherited = nodes.find(({ hostKey }) => hostKey === run.hosts[0])?.env;
  return run.kind === 'shell' ? { ...run, env: { ...inherited, ...(run['env'] as object) } } : run;
}

/** In the order of `up`. A step of a serial block is listed once for each of its nodes. */
function listSteps({ steps = [], nodes }: ResolvedLab): ResolvedStep[] {
  const names = nodes.map(({ spec }) => spec.name);
  return [...listTurns(steps, names, names)]
    .map((turn) => ({ ...turn.step, nodes: turn.step.nodes.filter((name) => turn.nodes.includes(name)) }))
    .filter((step) => step.nodes.length > 0);
}

/** A step that runs on several nodes at once is one run, and so matches no series of Vagrant's runs. */
function paddockRuns(step: ResolvedStep, lab: ResolvedLab, root: string): Run[] {
  if (bindMountOf(step) !== null) return [];
  const nodes = lab.nodes.filter((node) => step.nodes.includes(node.spec.name));
  const isOneByOne = step.serial === true || step.action.kind === 'copy' || isManualShell(step);
  return (isOneByOne ? nodes.map((node) => [node]) : [nodes]).map((batch) => paddockRun(step, batch, root));
}

function isManualShell({ manual, action }: ResolvedStep): boolean {
  return manual === true && action.kind !== 'playbook';
}

function paddockRun(step: ResolvedStep, nodes: readonly ResolvedNode[], root: string): Run {
  const { action, sudo, reboot } = step;
  const hosts = nodes.map((node) => node.hostKey).toSorted();
  const repeats = step.rerun === 'always' ? 'always' : 'once';
  const run = step.manual === true ? 'never' : repeats;
  switch (action.kind) {
    case 'copy':
      return { hosts, kind: 'copy', run, from: resolve(root, action.path), to: guestPath(action.to) };
    case 'playbook':
      return { hosts, kind: 'playbook', run, path: resolve(root, action.path), sudo };
    case 'wait':
      return { hosts, kind: 'wait', run };
    case 'run':
    case 'script': {
      const playbook = action.kind === 'run' ? /ansible-playbook .* (\S+)\s*$/u.exec(action.command) : null;
      if (playbook !== null) return { hosts, kind: 'playbook in the guest', run, path: playbook[1] };
      const env = { ...nodes[0]?.env, ...step.env };
      const own = { ...env, PADDOCK_NODE: nodes[0]?.spec.name, PADDOCK_ADDRESS: nodes[0]?.spec.address };
      const code = action.kind === 'script' ? resolve(root, action.path) : runText(withNodeValues(action.command, own));
      const args = typeof step.args === 'string' ? splitWords(step.args, own) : (step.args ?? []);
      return { hosts, kind: 'shell', run, code, args, env, sudo, login: step.login, reboot };
    }
  }
}

/** Paddock runs text without `#!` with `bash -e`, which makes no difference to a single command. */
function runText(command: string): string {
  return scriptText(command, /[\n;]/u.test(command.trim()) ? '#!/bin/bash -e' : '#!/bin/bash');
}

/** Removes the indentation that all lines share, unless a here-document makes it data. */
function scriptText(text: string, interpreter: string): string {
  const [first = '', ...lines] = (text.startsWith('#!') ? text : `${interpreter}\n${text}`).split('\n');
  const indents = lines.filter((line) => line.trim() !== '').map((line) => line.length - line.trimStart().length);
  const indent = text.includes('<<') ? 0 : Math.min(...indents);
  const body = lines.map((line) => line.slice(indent)).join('\n');
  return `${first}\n${body.trim()}`;
}

/** Puts back the values that the converter made variables. The contract tests check that a shell agrees. */
function withNodeValues(command: string, env: Readonly<Record<string, unknown>>): string {
  const reference = /\$\{?((?:VM|PADDOCK)_\w+)(?:\??\})?/gu;
  return command.replace(reference, (_, name: string) => String(env[name]));
}

/** The arguments that a script receives from this command line. */
function splitWords(line: string, env: object): string[] {
  const script = `set -- ${line}\nfor word; do printf '%s\\0' "$word"; done`;
  const options = { env: { PATH: process.env.PATH, HOME: home, ...env }, encoding: 'utf8' } as const;
  return line === '' ? [] : execFileSync('bash', ['--norc', '-fc', script], options).split('\0').slice(0, -1);
}

function guestPath(path: string): string {
  return posix.resolve(home, path.replace(/^(~|\$HOME)(?=\/|$)/u, home));
}
