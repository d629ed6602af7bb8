// Translates the recording of a Vagrantfile into a manifest. It performs no I/O of its own.
import { posix } from 'node:path';
import { ok, type Result } from '../../core/errors/result.ts';
import { lacksShareTransport } from '../../core/image/catalog.ts';
import { ipv4Octets } from '../../core/spec/units.ts';
import { translateAliases } from './aliases.ts';
import { type AnsibleLab, newAnsibleLab } from './ansible.ts';
import { arrangeSteps } from './arrange.ts';
import { chooseImages } from './boxes.ts';
import { type Finding, Findings } from '../findings.ts';
import { readFolders, translateFolders } from './folders.ts';
import { translateForwards } from './forwards.ts';
import { translateHardware } from './hardware.ts';
import { chooseUser, hostNameSteps, isRedHatFamily, nameNodes, type NodeNames, translateTimezone } from './identity.ts';
import { type Host, type Lab, layOut } from './layout.ts';
import { reportEffects, reportLeftovers } from './leftovers.ts';
import type { Machine } from './machine.ts';
import { createMasks } from './masks.ts';
import { type Addressing, translateNetworks } from './networks.ts';
import { protectMachines } from './private-values.ts';
import type { MachineContext, Overrides, Project } from './project.ts';
import { translateProvisioners } from './provisioners.ts';
import type { Recording } from './recording.ts';
import { renderHeader, renderInventory } from '../render.ts';
import { checkScripts, packageListSteps, passwordLoginStep, reportMissingPassword } from './script-checks.ts';
import { filesOfSteps } from './search.ts';
import { withKeyVariables, withoutPrivateKeys } from './secrets.ts';
import type { Step } from './steps.ts';
import { describeManifestErrors } from '../check.ts';

export interface Translation {
  readonly text: string;
  readonly machines: readonly { readonly name: string; readonly node: string; readonly skipped: boolean }[];
  /** Their paths are relative to the manifest. */
  readonly findings: readonly Finding[];
}

export function translate(recorded: Recording, project: Project, overrides: Overrides): Result<Translation> {
  const recording = withoutPrivateKeys(recorded);
  const findings = new Findings();
  const masks = createMasks(project, recording);
  const machines = protectMachines(recording.machines, { project, masks }, findings);
  const images = chooseImages(machines, overrides, findings);
  if (!images.ok) return images;
  const contexts = [...images.value.keys()].map((machine) => ({
    machine,
    provider: recording.provider,
    project,
    report: findings.about(machine),
  }));

  const lab = arrangeSteps(translateMachines(contexts, images.value, overrides), project, findings.about(null));
  contexts.forEach(reportLeftovers);
  const effects = recording.effects.map((effect) => ({ ...effect, subject: masks.words(effect.subject) }));
  reportEffects(findings.about(null), project, effects);
  // A path that the file built from its empty home directory means the user's own.
  const inventory = layOut(withInertKeys(project, lab, findings));
  const body = renderInventory(inventory, (text) => text.replaceAll(project.recordedHome, () => project.userHome));
  for (const message of describeManifestErrors(project, project.manifest, body))
    findings
      .about(null)
      .behavior('manifest', posix.basename(project.manifest), { file: project.vagrantfile, line: 0 }, message);
  const directory = posix.dirname(project.manifest);
  const listed = withKeyVariables(project, findings.list(), (name) => name).data.map((finding) => ({
    ...finding,
    setting: masks.values(finding.setting.replaceAll(project.recordedHome, '~')),
    message: masks.values(finding.message),
    at: { ...finding.at, file: posix.relative(directory, finding.at.file) },
  }));
  return ok({
    text: renderHeader(posix.relative(directory, project.vagrantfile), listed) + body,
    machines: lab.hosts.map(({ machine, node, variables }) => ({
      name: machine,
      node,
      skipped: 'vm_skip' in variables,
    })),
    findings: listed,
  });
}

function translateMachines(
  contexts: readonly MachineContext[],
  images: ReadonlyMap<Machine, string | null>,
  overrides: Overrides,
): Lab {
  const user = chooseUser(contexts);
  const [names, addressing] = [nameNodes(contexts), translateNetworks(contexts, overrides.network)];
  const parts = contexts.flatMap((context) => {
    const [own, network] = [names.get(context), addressing.get(context)];
    return own === undefined || network === undefined
      ? []
      : { context, names: own, network, folders: readFolders(context, user, images.get(context.machine) ?? null) };
  });
  const aliases = parts.map(({ context: { machine }, names: { node }, network }) => {
    return [machine.name, [node, machine.settings.text('vm.hostname') ?? node, ...network.addresses]] as const;
  });
  const ansible = newAnsibleLab(new Map(aliases));
  const allFolders = parts.flatMap(({ context, folders }) => (context.machine.autostart ? folders : []));
  const otherNames = translateAliases(parts.map((part) => ({ ...part, address: part.network.address })));
  const stepFiles = filesOfSteps(contexts);
  const hostPorts = new Set<string>();
  const translated = parts.map((part) => {
    const { context, network } = part;
    const { shares, steps: folderSteps } = translateFolders(context, part.folders, allFolders);
    const steps = translateProvisioners(context, ansible);
    const ports = translateForwards(context, hostPorts);
    const image = images.get(context.machine) ?? null;
    checkScripts(
      context,
      { own: network.interfaces, lab: parts.flatMap((each) => each.network.interfaces) },
      stepFiles,
    );
    const variables = {
      ...(!context.machine.autostart && { vm_skip: true }),
      ...(image !== null && { vm_image: image }),
      ...translateHardware(context, image, overrides),
      ...(part.names.domain !== null && { vm_domain: part.names.domain }),
      ...translateTimezone(context),
      ...otherNames.get(context)?.variables,
      ...network.variables,
      ...(ports.length > 0 && { vm_ports: ports }),
      ...(context.machine.settings.flag('ssh.forward_agent') && { vm_forward_agent: true }),
      ...(shares.length > 0 && { vm_shares: shares }),
    };
    const nameSteps = [
      ...hostNameSteps(context, part.names, { image, lab: contexts }),
      ...(otherNames.get(context)?.steps ?? []),
    ];
    return { ...part, variables, setupSteps: [...nameSteps, ...folderSteps], steps };
  });
  const started = translated.filter(({ context }) => context.machine.autostart);
  const passwords = started.flatMap(({ context }) => passwordLoginStep(context) ?? []).slice(0, 1);
  if (passwords.length === 0) for (const { context } of started) reportMissingPassword(context);
  const control = started.find(({ context }) => ansible.controllers.has(context.machine.name));
  const needsHostUid = started.some(
    ({ context, variables }) =>
      'vm_shares' in variables &&
      (!context.project.mapsShareOwners || lacksShareTransport(images.get(context.machine) ?? null, 'virtiofs')),
  );
  const sequence: readonly Step[] = [
    ...passwords.map((step) => ({ ...step, machines: contexts.map(({ machine }) => machine.name) })),
    ...translated.flatMap(({ setupSteps }) => setupSteps),
    ...packageListSteps(
      contexts.filter((context) => !isRedHatFamily(images.get(context.machine) ?? null)),
      contexts,
    ),
    ...translated.flatMap(({ steps }) => steps),
  ];
  return {
    hosts: translated.map((part) => ({ ...identifyHost(part, ansible), variables: part.variables })),
    variables: {
      node_admin_username: user,
      node_admin_uid: needsHostUid ? 'host' : 1000,
      ...(control !== undefined && { admin_ip: control.network.address }),
    },
    inventory: ansible.inventory,
    steps: sequence,
  };
}

function identifyHost(
  {
    context,
    names: { node },
    network: { address },
  }: { context: MachineContext; names: NodeNames; network: Addressing },
  ansible: AnsibleLab,
): Omit<Host, 'variables'> {
  const { machine, report } = context;
  const wanted = ansible.hostKeys.get(machine.name) ?? machine.name;
  const isUsable =
    ipv4Octets(wanted) === null
      ? /^[\p{L}\p{N}_.-]+$/u.test(wanted) && !/^(?:[\d.]+|localhost|all)$/u.test(wanted)
      : wanted === address;
  const key = isUsable ? wanted : node;
  if (!isUsable && (ansible.hostKeys.has(machine.name) || machine.provisioners.some(({ type }) => type === 'ansible')))
    report.behavior(
      'machine',
      wanted,
      machine.at,
      `cannot be the name of a host in the manifest. Playbooks see ${node}`,
    );
  const own = {
    ...(key !== address && { ansible_host: address }),
    ...(key !== node && { nodename: node }),
    ...ansible.inventory.hosts.get(machine.name),
  };
  return { machine: machine.name, key, node, own };
}

/** The steps have turned their keys into secrets. Inventory variables cannot hold secrets. */
function withInertKeys(project: Project, lab: Lab, findings: Findings): Lab {
  const inert = <T>(data: T): T => {
    const { data: replaced, env } = withKeyVariables(project, data, (name) => `{{ lookup('env', '${name}') }}`);
    const at = { file: project.vagrantfile, line: 0 };
    for (const name of Object.keys(env))
      findings
        .about(null)
        .behavior('secret', name, at, 'an inventory variable reads its key from this environment variable. Set it');
    return replaced;
  };
  for (const group of lab.inventory.groups.values()) Object.assign(group.vars, inert(group.vars));
  return { ...lab, hosts: lab.hosts.map((host) => ({ ...host, own: inert(host.own) })) };
}
