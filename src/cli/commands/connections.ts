// Commands that let other tools reach the nodes: `ssh-config`, `inventory`, `hosts` and `proxy`.
import { homedir, userInfo } from 'node:os';
import { join, resolve } from 'node:path';
import { lastManifestPath, loadManifest, readExtraHosts } from '../../api/manifest.ts';
import { shellQuote } from '../../core/base/text.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import type { AnsibleHost } from '../../core/guest/ansible.ts';
import { checkSshPath, hostsLines, includeLine } from '../../core/guest/ssh.ts';
import type { LabState } from '../../core/state/model.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { SshConfigPorts } from '../../engine/commands/access.ts';
import type { SshNameConflict } from '../../ports/host.ts';
import type { Layout } from '../../ports/state.ts';
import { formatCommand } from '../../ui/errors.ts';
import {
  type Command,
  type CommandResult,
  type Invocation,
  type OutputChunk,
  type OutputFormat,
  success,
  usageError,
  withPorts,
} from '../command.ts';
import { fileOption, manifestLocation, nodeArgument, resolvePath, textOption } from '../options.ts';

interface LabConfig {
  readonly text: string;
  readonly hosts: readonly { readonly names: readonly string[]; readonly port: number; readonly user: string }[];
}

interface ConfigTarget {
  readonly path: string;
  readonly notes: readonly string[];
  /** The ssh command that reads this file. */
  readonly ssh: readonly string[];
}

interface UserSshConfig {
  readonly path: string;
  /** The file that ssh reads, if it differs. ssh uses the account's home directory and ignores HOME. */
  readonly accountConfig: string | null;
}

export const sshConfigCommand: Command = {
  name: 'ssh-config',
  summary: 'Print or install an OpenSSH configuration for the lab',
  arguments: [],
  options: [
    { flags: '--install', description: 'Include the lab in ~/.ssh/config and keep it up to date' },
    { flags: '--remove', description: 'Remove the Include line' },
    { flags: '--config <path>', description: 'File to edit (default: ~/.ssh/config)' },
  ],
  examples: ['paddock ssh-config', 'paddock ssh-config --install'],
  async run(invocation) {
    const { install, remove } = invocation.options;
    if (install === true && remove === true) return usageError('--install cannot be used with --remove');
    const config = textOption(invocation, 'config');
    if (config !== null && install !== true && remove !== true)
      return usageError('--config requires --install or --remove');
    const path = config === null ? ok(null) : resolvePath(invocation, config);
    if (!path.ok) return path;
    const ports = invocation.sshConfigPorts();
    if (!ports.ok) return ports;
    if (remove === true) return removeConfig(ports.value, invocation);
    const lab = await readLab(invocation, 'ssh-config');
    if (!lab.ok) return lab;
    const { sshConfigHosts, renderLabSshConfig } = await import('../../engine/commands/access.ts');
    const text = renderLabSshConfig(lab.value.layout, lab.value.state);
    if (!text.ok) return text;
    const hosts = sshConfigHosts(lab.value.state, lab.value.layout.name);
    if (install === true) return installConfig(ports.value, invocation, { text: text.value, hosts });
    return success({
      document: {
        config: text.value,
        hosts: hosts.map(({ names, port, user }) => ({ names, host: '127.0.0.1', port, user })),
      },
      text: text.value.replace(/\n$/, ''),
      verbatim: true,
    });
  },
};

export const inventoryCommand: Command = {
  name: 'inventory',
  summary: 'Print an Ansible inventory with connection variables',
  arguments: [],
  options: [{ ...fileOption, description: 'Manifest, or - for stdin (default: the last applied manifest)' }],
  examples: ['paddock inventory', 'paddock inventory -f pigsty.yml'],
  run: buildInventory,
};

export const hostsCommand: Command = {
  name: 'hosts',
  summary: 'Print /etc/hosts entries for the lab',
  arguments: [],
  options: [
    { flags: '-f, --file <path>', description: 'Manifest to read vm_hosts from (default: the last applied manifest)' },
  ],
  examples: ['paddock hosts', 'paddock hosts --json'],
  async run(invocation) {
    const lab = await readLab(invocation, 'hosts');
    if (!lab.ok) return lab;
    const ports = invocation.readOnlyPorts();
    if (!ports.ok) return ports;
    const extra = await readExtraHosts(ports.value, manifestLocation(invocation));
    if (!extra.ok) return extra;
    const { labHosts } = await import('../../engine/commands/access.ts');
    const hosts = [...labHosts(lab.value.state), ...extra.value];
    return success({ document: { hosts }, text: hostsLines(hosts).join('\n'), verbatim: true });
  },
};

/** Locates the user's SSH configuration file. */
export function userSshConfig(env: Invocation['env']): UserSshConfig {
  const account = accountHome();
  const home = env['HOME'] ?? '';
  const path = join(home === '' ? (account ?? homedir()) : home, '.ssh', 'config');
  const accountPath = account === null ? path : join(account, '.ssh', 'config');
  return { path, accountConfig: accountPath === path ? null : accountPath };
}

/** Returns null if the user has no passwd entry, as in some containers. */
function accountHome(): string | null {
  try {
    return userInfo().homedir;
  } catch {
    return null;
  }
}

/** Reads the state of an existing lab. The full set of ports is built only to diagnose a missing lab. */
async function readLab(invocation: Invocation, command: string): Promise<Result<{ layout: Layout; state: LabState }>> {
  const ports = invocation.sshConfigPorts();
  if (!ports.ok) return ports;
  const { readStateOrLastValid } = await import('../../engine/inspect/orphans.ts');
  const read = await readStateOrLastValid(ports.value);
  if (!read.ok) return read;
  const state = read.value.state;
  if (state?.lab) return ok({ layout: ports.value.layout, state });
  const allPorts = await invocation.ports();
  if (!allPorts.ok) return allPorts;
  const { failWithoutLab } = await import('../../engine/runtime/mutation.ts');
  return failWithoutLab(allPorts.value, command);
}

async function installConfig(ports: SshConfigPorts, invocation: Invocation, lab: LabConfig): Promise<CommandResult> {
  const { sshConfig } = ports;
  const target = configTarget(invocation);
  await sshConfig.updateIncludeAfterMove(target.path);
  const written = await sshConfig.write(lab.text);
  if (!written.ok) return written;
  const included = await sshConfig.include(target.path);
  const paths = { config: target.path, fragment: sshConfig.fragment };
  if (!included.ok) {
    // Print the Include line so that the user or a script can add it manually.
    const line = includeLine(sshConfig.fragment);
    const report = { document: { ...paths, line }, text: line, status: 'error' as const };
    return { kind: 'failed', failures: included.failures, report };
  }
  const conflicts = await sshConfig.conflicts(target.path);
  const suffix = ports.layout.name === undefined ? '' : `.${ports.layout.name}`;
  return success({
    document: { ...paths, outcome: included.value, conflicts },
    text: [
      included.value === 'included'
        ? `${target.path} now includes the lab; Paddock keeps the entries up to date`
        : `${target.path} already includes the lab`,
      ...conflicts.map(conflictWarning),
      ...target.notes,
      ...lab.hosts.slice(0, 1).map(({ names: [name = ''] }) => `next: ${shellQuote([...target.ssh, name + suffix])}`),
    ].join('\n'),
  });
}

function conflictWarning({ home, names, takesPrecedence }: SshNameConflict): string {
  const winner = takesPrecedence ? 'that lab' : 'this lab';
  return `warning: the lab in ${home} also uses ${names.join(', ')}; ${winner} takes precedence for these names`;
}

async function removeConfig({ sshConfig }: SshConfigPorts, invocation: Invocation): Promise<CommandResult> {
  const { path } = configTarget(invocation);
  const excluded = await sshConfig.exclude(path);
  if (!excluded.ok) return excluded;
  return success({
    document: { config: path, fragment: sshConfig.fragment, outcome: excluded.value },
    text:
      excluded.value === 'excluded'
        ? `${path} no longer includes the lab; run ${formatCommand(['ssh-config', '--install'], invocation.commandOptions)} to add it again`
        : `${path} does not include the lab`,
  });
}

function configTarget(invocation: Invocation): ConfigTarget {
  const config = textOption(invocation, 'config');
  if (config !== null) {
    const path = resolve(invocation.cwd ?? '/', config);
    const ssh = ['ssh', '-F', path];
    return { path, notes: [`note: to use this file, run: ${shellQuote(ssh)}`], ssh };
  }
  const { path, accountConfig } = userSshConfig(invocation.env);
  if (accountConfig === null) return { path, notes: [], ssh: ['ssh'] };
  const ssh = ['ssh', '-F', path];
  const note = `note: ssh ignores HOME and reads ${accountConfig}; to use this file, run: ${shellQuote(ssh)}`;
  return { path, notes: [note], ssh };
}

async function buildInventory(invocation: Invocation): Promise<CommandResult> {
  const { sshConfigHosts } = await import('../../engine/commands/access.ts');
  const { connectionInventory, renderConnectionInventory } = await import('../../core/guest/ansible.ts');
  const lab = await readLab(invocation, 'inventory');
  if (!lab.ok) return lab;
  const { layout, state } = lab.value;
  const usable = checkSshPath(layout.home);
  if (!usable.ok) return usable;
  const ports = invocation.readOnlyPorts();
  if (!ports.ok) return ports;
  const { file, cwd } = manifestLocation(invocation);
  const manifest = await loadManifest(ports.value, { file: file ?? (await lastManifestPath(ports.value, cwd)), cwd });
  if (!manifest.ok) return manifest;

  const connections = sshConfigHosts(state);
  const hosts = manifest.value.desired.nodes.map(
    ({ hostKey, spec }): AnsibleHost => ({
      hostKey,
      address: spec.address,
      connection: connections.find(({ names }) => names[0] === spec.name) ?? null,
    }),
  );
  const document = connectionInventory(hosts, {
    loginKey: layout.absolute(labPaths.loginKey),
    knownHosts: layout.absolute(labPaths.knownHosts),
  });
  const notes = hosts
    .filter((host) => host.connection === null)
    .map((host) => `# ${host.hostKey} has not been created, so Ansible reports it as unreachable.`);
  const heading = '# Generated by `paddock inventory`. Generate it again after creating or recreating a node.';
  const text = [heading, ...notes, renderConnectionInventory(document)].join('\n');
  return success({ document, text, verbatim: true });
}

export const proxyCommand: Command = {
  name: 'proxy',
  summary: 'Open a SOCKS proxy into the lab',
  details: 'Listens on 127.0.0.1 until you press Ctrl-C. Reaches node addresses, node names and floating IPs over TCP.',
  arguments: [{ ...nodeArgument, required: false, description: 'Node to connect through (default: any running node)' }],
  options: [{ flags: '-p, --port <port>', description: 'Port to listen on, or 0 for a free port (default: 1080)' }],
  examples: ['paddock proxy', 'paddock proxy meta --port 9050'],
  run: withPorts(async (ports, invocation) => {
    const port = textOption(invocation, 'port') ?? '1080';
    if (!/^\d+$/u.test(port) || Number(port) > 65_535)
      return usageError(`--port ${JSON.stringify(port)}: expected a number from 0 to 65535`);
    const { serveProxy } = await import('../../engine/commands/proxy.ts');
    const { openChannel } = await import('../streaming.ts');
    const output = openChannel<OutputChunk>();
    const served = serveProxy(ports, {
      node: invocation.arguments[0] ?? null,
      port: Number(port),
      signal: invocation.signal,
      onListening: (proxy) => output.send({ to: 'stdout', text: describeProxy(proxy, invocation.global.format) }),
    }).finally(() => {
      output.close();
    });
    return {
      kind: 'stream',
      chunks: output.values,
      end: async () => {
        const result = await served;
        if (result.ok) return { kind: 'passed_through', exit: 130 };
        return { kind: 'failed', failures: result.failures, report: null };
      },
    };
  }),
};

function describeProxy({ node, port }: { readonly node: string; readonly port: number }, format: OutputFormat): string {
  const url = `socks5h://127.0.0.1:${port}`;
  if (format === 'text') return `listening on ${url} through ${node}; press Ctrl-C to stop\n`;
  const document = JSON.stringify({ url, port, node });
  return format === 'json' ? `${document}\n` : `--- ${document}\n...\n`;
}
