// Turns a parsed inventory into the desired lab: applies defaults, builds node specs and checks lab-wide settings.
import type { NodeName } from '../base/primitives.ts';
import { asCheckout } from '../checkouts/model.ts';
import { fail, failure, type Failure, ok, type Result } from '../errors/result.ts';
import { collectImageUrls, type ImageSelector, normalizeImage } from '../image/selector.ts';
import { withoutPrefix } from '../spec/addresses.ts';
import type { WithSessions } from '../spec/sessions.ts';
import { canonicalJson, type NodeSpec } from '../spec/spec.ts';
import { formatSize, subnetOf } from '../spec/units.ts';
import type { Descriptor } from './descriptor.ts';
import { collectErrors, collectNotices } from './diagnostics.ts';
import { groupMembers } from './groups.ts';
import {
  checkConnection,
  type Host,
  type HostVariables,
  isLocalMachine,
  realAddresses,
  resolveHosts,
} from './hosts.ts';
import { checkOverrideUsed, overrideImage } from './image-override.ts';
import { checkClosedProxies, checkDestinations, resolveInternet } from './internet.ts';
import type { AssignmentOf, Manifest } from './inventory.ts';
import { explainWithLookAlikes } from './look-alikes.ts';
import type { ResolvedLab, ResolvedNode } from './model.ts';
import { resolveEnvironment, resolveSteps, resolveSettings } from './provisioning.ts';
import { ignoredValue, standsInForServers } from './real-inventory.ts';
import { checkAddresses, checkMounts, checkRootDiskSize, checkUnique } from './validate.ts';
import { checkNics } from './validate-nics.ts';
import {
  ordinaryUids,
  cpuRange,
  type DerivedField,
  memoryRule,
  specVariables,
  type VariableName,
  variableNames,
  variables,
  type VariableValues,
} from './variables.ts';

type Report = (failure: Failure) => void;

/** Returns the desired lab, or all errors sorted by position. `userDataSha256` is null until withUserData sets it. */
export function resolveManifest(manifest: Manifest, imageOverride?: ImageSelector): Result<ResolvedLab> {
  const override = imageOverride && normalizeImage(imageOverride, null);
  const { value, errors } = collectErrors(manifest.errors, (report) => resolveLab(manifest, override, report));
  // Invalid hosts have their own errors, so `no_managed_hosts` would only mislead.
  if (errors.length > 0) return fail(...explainWithLookAlikes(errors, manifest.lookAlikes));
  if (value !== null) return ok(value);
  const skipped = new Set(manifest.hosts.map(({ key }) => key)).size;
  const noHosts = failure('no_managed_hosts', { at: { file: manifest.file, line: 1, column: 1 }, skipped });
  return fail(...explainWithLookAlikes([noHosts], manifest.lookAlikes));
}

/** Returns null if no host is managed. The result is valid only if no error was reported. */
function resolveLab(manifest: Manifest, imageOverride: string | undefined, report: Report): ResolvedLab | null {
  const { notify, notices } = collectNotices(manifest.notices);
  const { managed, skipped } = resolveHosts(manifest, report, notify);
  const resolved = managed.map((host) => ({
    ...host,
    node: overrideImage(resolveNode(host, report), host, imageOverride),
  }));
  for (const error of [...checkAddresses(managed), ...checkUnique(resolved), ...checkNics(managed)]) report(error);
  for (const error of checkClosedProxies(resolved, notify)) report(error);
  checkDestinations(managed, notify);
  const adminAddress = resolveAdminAddress(manifest, managed, skipped, (error) => {
    // Other projects have an admin_ip too, for example in firewall rules.
    const isForeign = globalAssignment(manifest, 'admin_ip')?.isVarsFile === true && standsInForServers(manifest);
    if (isForeign && 'at' in error) notify(ignoredValue(error));
    else report(error);
  });
  const [first] = managed;
  if (first === undefined) return null;
  const user = labWideValue('node_admin_username', variables.node_admin_username.default, managed, report);
  const uid = labWideValue('node_admin_uid', null, managed, report);
  if (typeof uid === 'number') checkUserId(user, uid, first, report);
  const arch = labWideValue('vm_arch', variables.vm_arch.default, managed, report);
  const accel = labWideValue('vm_accel', variables.vm_accel.default, managed, report);
  const network = labWideValue('vm_network', variables.vm_network.default, managed, report);
  for (const host of resolved) {
    checkConnection(host, user, notify);
    checkRootDiskSize(host, notify);
  }
  const nodes = resolved.map(({ node }) => node);
  checkOverrideUsed(nodes, imageOverride, notify);
  const members = {
    nodes,
    groups: groupMembers(manifest, nodes),
    skipped: skipped.map(({ named, hostKey, address, vars }) => ({
      name: named.name,
      hostKey,
      address,
      ...(isLocalMachine(hostKey, null, vars) && { isLocal: true as const }),
    })),
  };
  const steps = resolveSteps(globalAssignment(manifest, 'vm_provision')?.value ?? [], members, report);
  const ansible = globalAssignment(manifest, 'vm_ansible')?.value ?? {};
  const inventories = globalAssignment(manifest, 'vm_inventory')?.value ?? [];
  return {
    envelope: {
      subnet: subnetOf(first.address),
      user,
      ...(uid !== null && !isDefaultUserId(user, uid) && { uid }),
      arch,
      image: imageOverride ?? defaultImage(manifest),
    },
    ...(imageOverride !== undefined && { imageOverride }),
    runtime: { accel, network },
    adminAddress,
    ...members,
    ...(steps.length > 0 && { steps }),
    ...(globalAssignment(manifest, 'vm_cache')?.value === true && { cache: true }),
    ...(inventories.length > 0 && { inventories }),
    ...(Object.keys(ansible).length > 0 && { ansible }),
    ...collectImageUrls(managed.map(({ vars }) => vars.get('vm_image')?.value)),
    notices: notices(),
  };
}

function resolveNode({ named, hostKey, address, at, vars }: Host, report: Report): ResolvedNode {
  for (const name of variableNames) if (!namingVariables.includes(name)) vars.checkConflict(name, named.name);
  const fields = resolveFields(vars);
  checkMounts(named.name, fields.disks, vars.get('vm_shares'), report);
  const nics = (vars.get('vm_nics')?.value ?? []).map(({ spec }) => spec);
  const domain = vars.get('vm_domain')?.value ?? null;
  const extraHosts = vars.get('vm_hosts')?.value;
  const bootTimeoutSeconds = vars.get('vm_boot_timeout')?.value;
  const settings = resolveSettings(named.name, vars, report);
  const packages = vars.get('vm_packages')?.value ?? [];
  const shares = vars.get('vm_shares')?.value ?? [];
  const shareInputs = shares.flatMap(({ guest, inputs }) => (inputs === undefined ? [] : [[guest, inputs] as const]));
  const checkouts = shares.filter((share) => share.private).map(asCheckout);
  return {
    spec: {
      name: named.name,
      address,
      ...fields,
      ...resolveInternet(named.name, vars, report),
      ...resolveServerAddresses(named.name, address, vars, report),
      shares: shares.filter((share) => !share.private).map(({ inputs: _inputs, workdir: _workdir, ...share }) => share),
      ...(checkouts.length > 0 && { checkouts }),
      ...scaledResources(named.name, fields, vars, report),
      image: resolveImage(named.name, vars, report),
      userDataSha256: null,
      ...(nics.length > 0 && { nics }),
      ...(domain !== null && { domain }),
    },
    hostKey,
    ...(vars.get('vm_address') && { isStandIn: true }),
    ...(vars.get('vm_hidden')?.value === true && { isHidden: true }),
    protect: vars.get('vm_protect')?.value ?? variables.vm_protect.default,
    removesProtection: vars.get('vm_protect')?.value === false,
    ports: vars.get('vm_ports')?.value ?? variables.vm_ports.default,
    ...(extraHosts === undefined ? {} : { extraHosts }),
    ...(settings && { settings }),
    ...(packages.length > 0 && { packages }),
    ...resolveEnvironment(vars),
    ...resolveSessions(vars),
    ...(shareInputs.length > 0 && { shareInputs: Object.fromEntries(shareInputs) }),
    ...(bootTimeoutSeconds !== undefined && { bootTimeoutSeconds }),
    userDataFile: vars.get('vm_user_data')?.value ?? null,
    ownImage: Math.max(vars.depthOf('vm_image'), vars.depthOf('vm_version')) > 0,
    at,
  };
}

function resolveSessions(vars: HostVariables): WithSessions {
  const forwardAgent = vars.get('vm_forward_agent')?.value === true;
  const loginShell = vars.get('vm_login_shell')?.value === true;
  const autoPorts = vars.get('vm_auto_ports')?.value === true;
  const workdirs = (vars.get('vm_shares')?.value ?? []).filter(({ workdir }) => workdir).map(({ guest }) => guest);
  const sessions = {
    ...(forwardAgent && { forwardAgent }),
    ...(loginShell && { loginShell }),
    ...(autoPorts && { autoPorts }),
    ...(workdirs.length > 0 && { workdirs }),
  };
  return Object.keys(sessions).length === 0 ? {} : { sessions };
}

function resolveServerAddresses(
  subject: NodeName,
  address: string,
  vars: HostVariables,
  report: Report,
): Pick<NodeSpec, 'serverAddresses' | 'defaultRoute'> {
  const declared = vars.get('vm_server_addresses')?.value ?? [];
  if (declared.length === 0) return {};
  for (const [variable, needed, problem] of [
    ['vm_default_route', 'inventory', 'vm_server_addresses needs the default route on the inventory interface'],
    ['vm_network', 'user', 'a bridge would carry vm_server_addresses out of the lab'],
  ] as const) {
    const given = vars.get(variable);
    if (given?.value === undefined || given.value === needed) continue;
    const rule = `${problem}. Remove ${variable}, or set it to ${needed}`;
    report(failure('bad_setting', { at: given.at, subject, variable, shown: given.shown, rule }));
  }
  // The interface already has the inventory address, with the prefix of its network.
  const serverAddresses = declared.map(({ cidr }) => (withoutPrefix(cidr) === address ? `${address}/24` : cidr));
  return { serverAddresses, defaultRoute: 'inventory' };
}

function resolveFields(vars: HostVariables): Omit<NodeSpec, DerivedField> {
  const entries = specVariables.flatMap(({ name, field }) => {
    const descriptor: Descriptor = variables[name];
    const fallback: unknown = descriptor.default ?? null;
    const value = vars.get(name)?.value ?? fallback;
    const isOmitted = descriptor.omitDefault === true && canonicalJson(value) === canonicalJson(fallback);
    return isOmitted ? [] : [[field, value] as const];
  });
  // `variable` checks each reader and default against the type of its field.
  return Object.fromEntries(entries) as Omit<NodeSpec, DerivedField>;
}

/** nameHost checks these for conflicts, and only when they determine the name. */
const namingVariables: readonly VariableName[] = ['nodename', 'pg_cluster', 'pg_seq'];

/** `vm_scale` is inherited like any variable and then applied once, so the factors of nested groups do not compound. */
function scaledResources(
  subject: NodeName,
  base: Pick<NodeSpec, 'cpus' | 'memoryBytes'>,
  vars: HostVariables,
  report: Report,
): { readonly cpus: number; readonly memoryBytes: number } {
  const scale = vars.get('vm_scale');
  const factor = scale?.value ?? variables.vm_scale.default;
  const cpus = factor * base.cpus;
  const memoryBytes = factor * base.memoryBytes;
  if (scale !== undefined && (cpus > cpuRange.max || memoryBytes > memoryRule.maxBytes)) {
    const limits = `${cpuRange.max} CPUs and ${formatSize(memoryRule.maxBytes)}`;
    const rule = `gives ${cpus} CPUs and ${formatSize(memoryBytes)}, but the limits are ${limits}; use a smaller factor`;
    report(
      failure('out_of_range', { at: scale.at, subject, variable: 'vm_scale', shown: scale.shown, rule, example: '1' }),
    );
  }
  return { cpus, memoryBytes };
}

/** Combines `vm_image` and `vm_version` into a normalized selector. */
function resolveImage(subject: NodeName, vars: HostVariables, report: Report): string {
  const selector = vars.get('vm_image')?.value ?? variables.vm_image.default;
  const version = vars.get('vm_version');
  const image = normalizeImage(selector, version?.value ?? null);
  if (selector.kind !== 'channel' && version !== undefined)
    report(
      failure('version_conflict', { at: version.at, subject, variable: 'vm_version', shown: version.shown, image }),
    );
  return image;
}

// A conflict between the image and the version is reported by the nodes that inherit both.
function defaultImage(manifest: Manifest): string {
  const selector = globalAssignment(manifest, 'vm_image')?.value ?? variables.vm_image.default;
  return normalizeImage(selector, globalAssignment(manifest, 'vm_version')?.value ?? null);
}

function globalAssignment<V extends VariableName>(manifest: Manifest, name: V): AssignmentOf<V> | undefined {
  // The name determines the type of the value.
  return manifest.groups.get('all')?.vars.findLast((assignment) => assignment.name === name) as
    | AssignmentOf<V>
    | undefined;
}

/** The default is left out of the envelope, so that stating it changes no hash. */
function isDefaultUserId(user: string, uid: number | 'host'): boolean {
  return user === 'dba' && uid === 88;
}

function checkUserId(user: string, uid: number, first: Host, report: Report): void {
  const assignment = first.vars.get('node_admin_uid');
  if (assignment === undefined || uid >= ordinaryUids.min || isDefaultUserId(user, uid)) return;
  const rule = `lower numbers are for system accounts. Use ${user === 'dba' ? '88, ' : ''}host, or a number from ${ordinaryUids.min} to ${ordinaryUids.max}`;
  const { at, shown } = assignment;
  report(failure('bad_user_id', { at, subject: first.named.name, variable: 'node_admin_uid', shown, rule }));
}

type LabWideVariable = 'node_admin_username' | 'node_admin_uid' | 'vm_arch' | 'vm_accel' | 'vm_network';

/** Returns the first host's value, or `fallback` if it has none. Reports the first host with a different value. */
function labWideValue<V extends LabWideVariable, F extends VariableValues[V] | null>(
  variable: V,
  fallback: F,
  [first, ...others]: readonly Host[],
  report: Report,
): VariableValues[V] | F {
  if (first === undefined) return fallback;
  const expected = first.vars.get(variable);
  const value = expected?.value ?? fallback;
  const unset = fallback === null ? 'no value' : `${fallback} (the default)`;
  for (const { named, vars } of others) {
    const actual = vars.get(variable);
    const at = actual?.at ?? expected?.at;
    if (at === undefined || isInvalid(actual) || isInvalid(expected) || (actual?.value ?? fallback) === value) continue;
    const [shown, otherShown] = [actual?.shown ?? unset, expected?.shown ?? unset];
    report(failure('not_uniform', { at, subject: named.name, variable, shown, other: first.named.name, otherShown }));
    break;
  }
  return value;
}

function isInvalid<V extends LabWideVariable>(assignment: AssignmentOf<V> | undefined): boolean {
  return assignment !== undefined && assignment.value === undefined;
}

/** Returns `admin_ip`, which must be a managed host. If that host is skipped, the error points at the host. */
function resolveAdminAddress(
  manifest: Manifest,
  managed: readonly Host[],
  skipped: readonly Host[],
  report: Report,
): string | null {
  const admin = globalAssignment(manifest, 'admin_ip');
  if (admin?.value === undefined) return null;
  const { value: address, at, shown } = admin;
  if (managed.some((host) => host.address === address)) return address;
  const standIn = managed.find((host) => realAddresses(host).includes(address));
  if (standIn !== undefined) return standIn.address;
  const host = skipped.find((candidate) => [candidate.address, ...realAddresses(candidate)].includes(address));
  if (host === undefined) {
    const example = managed[0] === undefined ? '' : `, for example ${managed[0].address}`;
    const rule = `must be the address of a managed host${example}`;
    report(failure('admin_not_managed', { at, subject: 'all', variable: 'admin_ip', shown, rule }));
  } else {
    const rule = 'admin_ip makes this host the control node, which must be managed';
    report(failure('admin_not_managed', { at: host.at, subject: address, variable: 'vm_skip', shown: 'true', rule }));
  }
  return null;
}
