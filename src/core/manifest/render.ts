// Writes the saved manifest, from which an interrupted operation can be resumed.
import { hasInternet, writeAccess } from '../spec/nics.ts';
import { forwardsAgent, hasAutoPorts, isWorkdir, usesLoginShell } from '../spec/sessions.ts';
import { ipv4Octets } from '../spec/units.ts';
import { isImplicitGroup } from '../state/groups.ts';
import { formatForward } from '../state/queries.ts';
import { writeAnsibleOptions } from './ansible-readers.ts';
import { writeImage } from './image-readers.ts';
import type { ResolvedLab, ResolvedNode } from './model.ts';
import { writeNic } from './nic-readers.ts';
import { writeEnvironment, writeSettings, writeSteps } from './provisioning.ts';
import { writeShares } from './share-fields.ts';
import { isNodeName } from './value-readers.ts';
import { type DerivedField, specVariables, type VariableName, variables, writeValue } from './variables.ts';

/**
 * Renders a resolved lab as a manifest that gives the same specs, hashes and groups when read from any directory. It
 * contains only Paddock's variables. `directory` is the base of the manifest's relative paths.
 */
export function renderSavedManifest(lab: ResolvedLab, directory = '.'): string {
  const locate = (path: string): string => (/^[/~]/u.test(path) ? path : `${directory}/${path}`);
  const { envelope, runtime, adminAddress, nodes, skipped } = lab;
  const image = writeImage(envelope.image, lab.imageUrls);
  const vars = {
    ...(adminAddress === null ? {} : { admin_ip: adminAddress }),
    node_admin_username: envelope.user,
    ...(envelope.uid === undefined ? {} : { node_admin_uid: envelope.uid }),
    ...image,
    vm_arch: envelope.arch,
    vm_accel: runtime.accel,
    vm_network: runtime.network,
    ...(lab.cache && { vm_cache: true }),
    ...(lab.inventories && { vm_inventory: lab.inventories.map(locate) }),
    ...(lab.ansible && { vm_ansible: writeAnsibleOptions(lab.ansible, locate) }),
    ...(lab.steps && { vm_provision: writeSteps(lab.steps, locate) }),
  };
  const lines = [
    '# What an operation was given, after inheritance and defaults.',
    'all:',
    `  vars: ${toFlowYaml(vars)}`,
    '  hosts:',
  ];
  for (const node of nodes) {
    const env = node.env && { vm_env: writeEnvironment(node.env, locate) };
    const own = { ...nodeVars(node, lab), ...writeSettings(node.settings ?? {}, locate), ...env };
    lines.push(`    ${hostLine(node.hostKey, node.spec.address, own)}`);
  }
  for (const { name, hostKey, address } of skipped)
    lines.push(`    ${hostLine(hostKey, address, { ...(isNodeName(name) ? { nodename: name } : {}), vm_skip: true })}`);
  return `${[...lines, ...groupLines(lab)].join('\n')}\n`;
}

/** Each group lists all of its nodes, so the nesting of the groups is not needed. */
function groupLines({ groups, nodes }: ResolvedLab): readonly string[] {
  const hostKeys = new Map(nodes.map(({ spec, hostKey }) => [spec.name, hostKey]));
  const lines: string[] = [];
  for (const [name, members] of groups) {
    if (isImplicitGroup(name)) continue;
    const hosts = members.map((member) => `${JSON.stringify(hostKeys.get(member))}: {}`);
    lines.push(`    ${JSON.stringify(name)}: { hosts: { ${hosts.join(', ')} } }`);
  }
  return lines.length === 0 ? [] : ['  children:', ...lines];
}

function hostLine(key: string, address: string, vars: object): string {
  // A key that is an address outranks ansible_host.
  const [written, variable] = ipv4Octets(key) === null ? [JSON.stringify(key), 'ansible_host'] : [key, 'vm_address'];
  return `${written}: ${toFlowYaml(key === address ? vars : { [variable]: address, ...vars })}`;
}

type Vars = Partial<Record<VariableName, unknown>>;

function nodeVars(node: ResolvedNode, { imageUrls }: ResolvedLab): Vars {
  const { spec, ports, extraHosts, protect, removesProtection, userDataFile, ownImage, bootTimeoutSeconds } = node;
  // hostLine writes the address, and admin_ip selects the control node.
  const derived: Record<Exclude<DerivedField, 'address' | 'control' | 'destinations' | 'checkouts'>, Vars> = {
    name: { nodename: spec.name },
    image: ownImage ? writeImage(spec.image, imageUrls) : {},
    userDataSha256: userDataFile === null ? {} : { vm_user_data: userDataFile },
    nics: spec.nics === undefined ? {} : { vm_nics: spec.nics.map(writeNic) },
    internet: hasInternet(spec) ? {} : { vm_internet: writeAccess(spec) },
    serverAddresses: spec.serverAddresses === undefined ? {} : { vm_server_addresses: spec.serverAddresses },
    domain: spec.domain === undefined ? {} : { vm_domain: spec.domain },
  };
  const direct = specVariables
    .filter(({ field }) => field in spec)
    .map((variable) => [variable.name, writeValue(variable, spec[variable.field])] as const);
  return {
    ...Object.fromEntries([...Object.values(derived).flatMap((vars) => Object.entries(vars)), ...direct]),
    vm_shares: writeShares(spec).map((share) => {
      const inputs = node.shareInputs?.[share.guest];
      return { ...share, ...(inputs && { inputs }), ...(isWorkdir(node, share.guest) && { workdir: true }) };
    }),
    ...(forwardsAgent(node) && { vm_forward_agent: true }),
    ...(usesLoginShell(node) && { vm_login_shell: true }),
    ...(hasAutoPorts(node) && { vm_auto_ports: true }),
    ...(node.isStandIn && { vm_address: spec.address }),
    ...(node.isHidden && { vm_hidden: true }),
    ...(node.packages && { vm_packages: writeValue(variables.vm_packages, node.packages) }),
    vm_ports: ports.map(formatForward),
    ...(extraHosts === undefined ? {} : { vm_hosts: extraHosts }),
    ...(bootTimeoutSeconds !== undefined && { vm_boot_timeout: bootTimeoutSeconds }),
    // An explicit false removes protection, so write it only if the user did.
    ...(protect || removesProtection ? { vm_protect: protect } : {}),
  };
}

// YAML flow style: like JSON, but with unquoted keys, which need a space after the colon.
function toFlowYaml(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(toFlowYaml).join(', ')}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  return `{ ${Object.entries(value)
    .map(([name, field]) => `${name}: ${toFlowYaml(field)}`)
    .join(', ')} }`;
}
