// Operations that let other tools reach the nodes: the SSH configuration, the Ansible inventory and host names.
import type { AnsibleHost } from '../../core/ansible/connections.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import { absoluteSshFiles, checkSshPath, type LabHost, type SshConfigHost } from '../../core/guest/ssh.ts';
import type { LabState } from '../../core/state/model.ts';
import { ansibleHosts } from '../../engine/guests/ansible-hosts.ts';
import type { SshConfigPorts } from '../../engine/guests/guest-access.ts';
import {
  labHosts,
  type LabSshConfig,
  renderLabSshConfig,
  sshConfigHosts,
  type SshConfigUse,
} from '../../engine/guests/guests.ts';
import { readStateOrLastValid } from '../../engine/inspect/orphans.ts';
import { failWithoutLab } from '../../engine/runtime/mutation.ts';
import type { OperationContext } from '../../lab/context.ts';
import { lastManifestPath, loadManifest, readExtraHosts } from '../../lab/manifest.ts';
import { userSshConfig } from '../../lab/user-ssh-config.ts';
import type { Layout } from '../../ports/state.ts';
import type { InputOf, OptionsOf } from '../specs.ts';

interface Installation extends Pick<LabSshConfig, 'hosts'> {
  /** The absolute path of the edited file. */
  readonly config: string;
  /** The file that ssh reads, if the user has named no file and ssh does not read the default one. */
  readonly accountConfig: string | null;
  readonly leftOut: readonly string[];
  readonly fragment: string;
  /** If this failed, the fragment exists and the user can include it manually. */
  readonly included: Awaited<ReturnType<SshConfigPorts['sshConfig']['include']>>;
}

interface Inventory {
  readonly hosts: readonly AnsibleHost[];
  readonly loginKey: string;
  readonly knownHosts: string;
}

export async function renderConfig(context: OperationContext, use: SshConfigUse): Promise<Result<LabSshConfig>> {
  const lab = await readLab(context, 'ssh-config');
  if (!lab.ok) return lab;
  const { layout, state } = lab.value;
  return renderLabSshConfig(layout, state, use);
}

export async function listSshHosts(context: OperationContext): Promise<Result<readonly SshConfigHost[]>> {
  const lab = await readLab(context, 'ssh-config');
  return lab.ok ? ok(sshConfigHosts(lab.value.state)) : lab;
}

/** `read` renders the configuration. */
export async function installSshConfig(
  request: InputOf<'ssh-config install'>,
  context: OperationContext,
  read = () => renderConfig(context, 'install'),
): Promise<Result<Installation>> {
  const ports = context.sshConfigPorts();
  if (!ports.ok) return ports;
  const lab = await read();
  if (!lab.ok) return lab;
  const { sshConfig } = ports.value;
  const user = userSshConfig(context.env);
  const config = request.config ?? user.path;
  await sshConfig.updateIncludeAfterMove(config);
  const written = await sshConfig.write(lab.value.text, user.path, config);
  if (!written.ok) return written;
  const included = await sshConfig.include(config);
  const accountConfig = typeof request.config === 'string' ? null : user.accountConfig;
  return ok({
    config,
    accountConfig,
    hosts: lab.value.hosts,
    leftOut: written.value,
    fragment: sshConfig.fragment,
    included,
  });
}

export async function removeSshConfig(
  request: OptionsOf<'ssh-config remove'>,
  context: OperationContext,
): Promise<Result<Readonly<Record<'config' | 'fragment' | 'outcome', string>>>> {
  const ports = context.sshConfigPorts();
  if (!ports.ok) return ports;
  const { sshConfig } = ports.value;
  const config = request.config ?? userSshConfig(context.env).path;
  const excluded = await sshConfig.exclude(config);
  return excluded.ok ? ok({ config, fragment: sshConfig.fragment, outcome: excluded.value }) : excluded;
}

export async function listHosts(
  { file }: OptionsOf<'hosts'>,
  context: OperationContext,
): Promise<Result<readonly LabHost[]>> {
  const lab = await readLab(context, 'hosts');
  if (!lab.ok) return lab;
  const ports = context.readOnlyPorts();
  if (!ports.ok) return ports;
  const extra = await readExtraHosts(ports.value, { file, cwd: context.cwd });
  if (!extra.ok) return extra;
  return ok([...labHosts(lab.value.state), ...extra.value]);
}

export async function readInventory(
  request: OptionsOf<'inventory'>,
  context: OperationContext,
): Promise<Result<Inventory>> {
  const ports = context.sshConfigPorts();
  if (!ports.ok) return ports;
  const hosts = await listAnsibleHosts(request, context);
  if (!hosts.ok) return hosts;
  const { layout } = ports.value;
  const usable = checkSshPath(layout.home);
  return usable.ok ? ok({ hosts: hosts.value, ...absoluteSshFiles(layout) }) : usable;
}

export async function listAnsibleHosts(
  { file }: InputOf<'inventory'>,
  context: OperationContext,
): Promise<Result<readonly AnsibleHost[]>> {
  const lab = await readLab(context, 'inventory');
  if (!lab.ok) return lab;
  const ports = context.readOnlyPorts();
  if (!ports.ok) return ports;
  const { cwd } = context;
  const manifest = await loadManifest(ports.value, { file: file ?? (await lastManifestPath(ports.value, cwd)), cwd });
  return manifest.ok ? ok(ansibleHosts(manifest.value.desired, lab.value.state)) : manifest;
}

/** Reads the state of an existing lab. The full set of ports is built only to diagnose a missing lab. */
async function readLab(
  context: OperationContext,
  command: string,
): Promise<Result<{ layout: Layout; state: LabState }>> {
  const ports = context.sshConfigPorts();
  if (!ports.ok) return ports;
  const read = await readStateOrLastValid(ports.value);
  if (!read.ok) return read;
  const state = read.value.state;
  if (state?.lab) return ok({ layout: ports.value.layout, state });
  const allPorts = await context.ports();
  if (!allPorts.ok) return allPorts;
  return failWithoutLab(allPorts.value, command);
}
