// Plans guest setup: derives the desired input of each stage, compares it with the guest's marker file, and builds the
// input of set-up.sh for the stages that have to run.
import type { NodeName, Sha256, SpecHash, Uuid } from '../base/primitives.ts';
import { compareText } from '../base/text.ts';
import { effectiveControlNode } from '../plan/desired.ts';
import type { Plan } from '../plan/model.ts';
import { isIpv6, serverAddressesOf } from '../spec/addresses.ts';
import { diskSerial } from '../spec/devices.ts';
import { withNicLayout } from '../spec/nics.ts';
import { isRawDisk, withMountOptions } from '../spec/disks.ts';
import { escapeMountPath, shareTag } from '../shares/model.ts';
import {
  type Envelope,
  fullName,
  hashSpec,
  namesOf,
  type NodeSpec,
  type ShareSpec,
  sizesOf,
  withSizes,
} from '../spec/spec.ts';
import { type GuestRecord, type GuestStage, guestStages, type NodeRecord, type LabState } from '../state/model.ts';
import { instanceIdOf } from '../state/origin.ts';
import type { GuestOutputs } from '../state/outputs.ts';
import { requestedSpec, isResizeOpen } from '../state/resize.ts';
import { guestSshPorts, withSshPort } from '../state/ssh-ports.ts';
import { type Warning, warning } from '../warnings/catalog.ts';
import { filesChecksumCommand, filesListCommand } from './check.ts';
import { nicFilesRevision, nicLines } from './nics.ts';
import { peerKeyTag } from './pending.ts';
import { isClockOff, type ObservedGuest } from './results.ts';
import { withoutComment } from './ssh.ts';
import { hostAlias, hostAliasName } from '../network/gateway.ts';
import { serverAddressLines, systemLines } from './system-files.ts';

/** The desired configuration inside one guest. */
export interface DesiredSetup {
  /** The guest's instance ID. */
  readonly uuid: Uuid;
  readonly specHash: SpecHash;
  readonly stages: { readonly [S in GuestStage]: DesiredStage };
  /** A digest of the lab's server addresses and names. Absent in a lab without server addresses. */
  readonly addresses?: string;
}

interface DesiredStage {
  /** A hash of `lines`. The stage runs again if the marker has a different digest. */
  readonly digest: string;
  /** The input of the stage, without secrets and other run-time values. */
  readonly lines: readonly string[];
}

export interface SetupContext {
  readonly state: LabState;
  readonly lab: LabView;
  readonly sha256: Sha256;
}

/** The lab as its guests should see it. `envelope` holds the lab-wide settings. */
export interface LabView {
  readonly envelope: Envelope;
  readonly control: NodeName | null;
  readonly specs: { readonly [name: string]: NodeSpec };
  /** The server addresses of the manifest, which may have more nodes than `specs`. */
  readonly serverAddresses?: readonly string[] | undefined;
}

/** Raise it when the fstab entries or mount.paddock change, so that existing guests get them at their next setup. */
const mountFilesRevision = 'revision 4';
/** The same for the mount options of shares alone. */
const shareOptionsRevision = 'options 2';

/** Derives the setup of a guest without probing the host or the guest. */
export function desiredSetup(record: NodeRecord, context: SetupContext): DesiredSetup {
  const { lab, sha256 } = context;
  const spec = lab.specs[record.name] ?? record.spec;
  const node = isResizeOpen(record) ? withSizes(spec, sizesOf(requestedSpec(record))) : spec;
  const nics = nicLines(record, { labId: context.state.lab?.id, sha256 });
  const members = labMembers(context);
  const hosts = members.flatMap(hostLines);
  const addresses = serverAddressLines(record, members, lab.serverAddresses);
  const lines: { readonly [S in GuestStage]: readonly string[] } = {
    hostname: [`hostname ${record.name}`],
    system: [...systemLines(record), ...addresses],
    names: [...hosts, `host ${hostAlias} ${hostAliasName}`],
    address: [`address ${record.address}`, ...nics],
    time: [],
    control: [
      ...controlLines(record, context),
      ...(record.name === lab.control ? sshPortLines(context) : []),
      ...(spec.rootLogin === true ? ['root'] : []),
    ],
    // Sorting by path mounts parents before nested mount points.
    disks: withMountOptions(record.spec.disks, spec.disks)
      .filter((disk) => !isRawDisk(disk))
      .toSorted((a, b) => compareText(a.path, b.path))
      .map(({ id, fs, options = [], path }) => `disk ${diskSerial(id, sha256)} ${[fs, ...options].join(',')} ${path}`),
    shares: [
      ...record.spec.shares.flatMap(({ guest, gitDirectoryOf }) =>
        gitDirectoryOf === undefined ? [] : [`git - - ${guest}`],
      ),
      ...record.spec.shares.flatMap((share, index) => shareLines(share, (record.firstShareTag ?? 0) + index)),
    ],
    user_data: record.spec.userDataSha256 === null ? [] : [`user-data ${record.spec.userDataSha256}`],
  };
  // The host's name comes with the system files, so that an upgrade reports no outdated names.
  const hashed = { ...lines, names: hosts };
  if (nics.length > 0) hashed.address = [...lines.address, nicFilesRevision];
  if (lines.disks.length > 0) hashed.disks = [...lines.disks, mountFilesRevision];
  if (lines.shares.length > 0) hashed.shares = [...lines.shares, mountFilesRevision, shareOptionsRevision];
  // These lines are sent only once, so no digest covers them.
  const moved = record.guestSetup.outputs.movedDirs?.split('\n').map((path) => `moved - - ${path}`) ?? [];
  const sent = { ...lines, shares: [...moved, ...lines.shares] };
  const stages = guestStages.map((stage) => [stage, { lines: sent[stage], digest: digest(hashed[stage], sha256) }]);
  return {
    uuid: instanceIdOf(record),
    specHash: guestSpecHash({ envelope: lab.envelope, node }, sha256),
    stages: Object.fromEntries(stages) as DesiredSetup['stages'],
    ...(addresses.length > 0 && { addresses: digest([...addresses, ...hosts], sha256) }),
  };
}

/** `hostname -f` prints the first name. */
function hostLines(node: NodeSpec): readonly string[] {
  const names = [...new Set([fullName(node), ...namesOf(node)])].join(' ');
  return namedAddresses(node).map((address) => `host ${address} ${names}`);
}

/** The addresses to which the names of a node resolve inside the lab. */
export function namedAddresses(node: NodeSpec): readonly string[] {
  const addresses = serverAddressesOf(node);
  return [addresses.find((address) => !isIpv6(address)) ?? node.address, ...addresses.filter(isIpv6).slice(0, 1)];
}

/** The names and addresses under which the control node's SSH client knows a node. */
function sshNames(node: NodeSpec): string {
  const others = serverAddressesOf(node).filter((address) => address !== node.address);
  return [...namesOf(node), ...others, node.address].join(',');
}

function shareLines(share: ShareSpec, index: number): readonly string[] {
  const { guest, readonly, samePath, guestDirs = [] } = share;
  return [
    ...(samePath === undefined ? [] : [`link - - ${samePath}`]),
    `share ${shareTag(index)} ${readonly ? 'ro' : 'rw'} ${guest}`,
    ...guestDirs.map((path) => `dir - - ${guest}/${path}`),
  ];
}

function digest(lines: readonly string[], sha256: Sha256): string {
  return sha256(lines.join('\n')).slice(0, 16);
}

/** The nodes in address order, including those not yet created and excluding those being destroyed. */
function labMembers({ state, lab }: SetupContext): readonly NodeSpec[] {
  return Object.values(lab.specs)
    .filter(({ name }) => state.nodes[name]?.phase !== 'destroying')
    .sort((a, b) => compareText(sortableAddress(a.address), sortableAddress(b.address)));
}

function sortableAddress(address: string): string {
  return address.replaceAll(/\d+/gu, (digits) => digits.padStart(3, '0'));
}

/** The control node gets the private key and the host keys, and every node accepts that key. */
function controlLines(record: NodeRecord, context: SetupContext): readonly string[] {
  const { state, lab } = context;
  const all = labMembers(context);
  if (lab.control === null) return [];
  const key = controlKeyId(state, lab);
  if (record.name !== lab.control) return [`accept ${key}`];
  const linesOf = (keyword: 'peer' | 'self', isWanted: (node: NodeSpec) => boolean) =>
    all.filter(isWanted).flatMap((node) => knownHostLines(node, state).map((line) => `${keyword} ${line}`));
  const peers = linesOf('peer', ({ name }) => name !== record.name);
  // Tools such as Ansible run against the whole inventory, so the control node also logs in to itself.
  const self = linesOf('self', ({ name }) => name === record.name);
  return [`private ${key}`, ...peers, ...self];
}

/** Sorted, so that the lines are the same before and after the state has recorded a new port. */
function sshPortLines(context: SetupContext): readonly string[] {
  return labMembers(context).flatMap((node) => {
    const record = context.state.nodes[node.name];
    const ports = record === undefined || record.phase === 'destroyed' ? [] : guestSshPorts(withSshPort(record, node));
    const names = sshNames(node);
    return ports.length === 0 ? [] : [`ports ${names} ${ports.toSorted((a, b) => a - b).join(' ')}`];
  });
}

/** Returns a placeholder until the planned control node and its key are in the state. */
function controlKeyId({ lab: labRecord }: LabState, lab: LabView): string {
  return labRecord?.control === lab.control ? (labRecord.controlKey ?? 'to-be-made') : 'to-be-made';
}

/** Empty if the node has no host key yet. The digest changes once it does, so the stage runs again. */
function knownHostLines(node: NodeSpec, { nodes }: LabState): readonly string[] {
  const record = nodes[node.name];
  const hostKey = record?.phase === 'destroyed' ? null : record?.hostKey.outputs.publicKey;
  if (typeof hostKey !== 'string') return [];
  return [`${sshNames(node)} ${hostKey}`];
}

/**
 * The spec hash in the guest's marker. It omits everything that `up` and `reload` can change in place: the control
 * role, names, NICs, the default image, mount options and disk persistence. The marker therefore still matches after an
 * interrupted `up`.
 */
export function guestSpecHash(
  { envelope, node }: { readonly envelope: Envelope; readonly node: NodeSpec },
  sha256: Sha256,
): SpecHash {
  const disks = node.disks.map(({ options: _options, ...disk }) => ({ ...disk, persistent: false }));
  const {
    checkouts: _checkouts,
    domain: _domain,
    sshPort: _sshPort,
    rootLogin: _rootLogin,
    loopbackPorts: _ports,
    serverAddresses: _addresses,
    ...fixed
  } = withNicLayout(node, {});
  return hashSpec(
    { envelope: { ...envelope, image: '' }, node: { ...fixed, disks, aliases: [], control: false } },
    sha256,
  );
}

/** Stages whose files the checksum covers. Each repairs only its own part of those files. */
const checksummedStages: readonly GuestStage[] = ['names', 'control', 'disks', 'shares'];
/** Stages that do nothing but write files, so that success means the files were correct. */
const fileOnlyStages: readonly GuestStage[] = ['names', 'control'];

/** The stages that have to run, in order: those that the marker lacks, and those whose result has drifted. */
export function unfinishedStages(desired: DesiredSetup, observed: ObservedGuest): readonly GuestStage[] {
  const isChanged = observed.files !== null && observed.files !== observed.marker?.files;
  return guestStages.filter((stage) => {
    if (stage === 'time' && isClockOff(observed)) return true;
    if (isChanged && checksummedStages.includes(stage)) return true;
    if (stage === 'names' && !isStageCurrent('system', desired, observed)) return true;
    if (stage === 'disks' && observed.hasRepeatedDiskId === true) return true;
    const isMounting = stage === 'disks' || stage === 'shares';
    if (isMounting && missingMounts(desired.stages[stage].lines, observed).length > 0) return true;
    if (stage === 'shares' && lacksSamePath(desired.stages.shares.lines, observed)) return true;
    return !isStageCurrent(stage, desired, observed);
  });
}

function lacksSamePath(lines: readonly string[], { mounts }: ObservedGuest): boolean {
  const prefix = 'link - - ';
  return lines.some((line) => line.startsWith(prefix) && !(escapeMountPath(line.slice(prefix.length)) in mounts));
}

function isStageCurrent(stage: GuestStage, { uuid, stages }: DesiredSetup, { marker }: ObservedGuest): boolean {
  const done = marker?.uuid === uuid ? marker.stages[stage] : undefined;
  return done?.state === 'ok' && done.digest === stages[stage].digest;
}

/** True if the managed files were edited after a successful setup. */
export function hasEditedFiles(desired: DesiredSetup, observed: ObservedGuest): boolean {
  const { files, marker } = observed;
  const before = marker?.files ?? null;
  const isChanged = files !== null && before !== null && files !== before;
  return isChanged && fileOnlyStages.every((stage) => isStageCurrent(stage, desired, observed));
}

export function isSetupComplete(desired: DesiredSetup, observed: ObservedGuest): boolean {
  return unfinishedStages(desired, observed).length === 0 && observed.marker?.specHash === desired.specHash;
}

/** Takes the lines of the `disks` or `shares` stage and returns the paths that are not mounted. */
export function missingMounts(lines: readonly string[], { mounts }: Pick<ObservedGuest, 'mounts'>): readonly string[] {
  return lines.flatMap((line) => {
    // `disk SERIAL FS[,OPTION...] PATH` or `share TAG MODE PATH`.
    const [keyword, tag = '', , ...rest] = line.split(' ');
    if (keyword !== 'share' && keyword !== 'disk') return [];
    const path = rest.join(' ');
    const source = mounts[escapeMountPath(path)];
    const isMounted =
      keyword === 'share'
        ? isShareMounted(tag, source, mounts)
        : source === `disk ${tag}` || isDeviceAlias(source ?? '');
    return isMounted ? [] : [path];
  });
}

/**
 * If the path is not a mount point, it may be a symbolic link, so the tag is accepted anywhere. Resolving the path
 * could hang on a dead share.
 */
function isShareMounted(tag: string, source: string | undefined, mounts: ObservedGuest['mounts']): boolean {
  return source === tag || (source === undefined && Object.values(mounts).includes(tag));
}

/** A device path that is not a kernel name cannot be matched to a serial here. The `disks` stage checks it. */
function isDeviceAlias(source: string): boolean {
  return source.startsWith('/dev/') && !/^\/dev\/(?:[hsv]d[a-z]+|loop|nvme\w+)\d*$/u.test(source);
}

/** Values that are known only when setup runs. They do not affect the stage digests. */
interface RuntimeInputs {
  readonly user: string;
  readonly clockAheadSeconds: number;
  /** Null if the guest neither holds nor accepts the control key. */
  readonly controlKey: { readonly privateBase64: string; readonly publicKey: string } | null;
  /** Mount points of data disks that have never been written to. */
  readonly blankDisks: readonly string[];
  /** Set if the root disk came from another node: the only login key that the guest keeps. */
  readonly loginKey?: string | undefined;
  /** The login key, if root accepts it. */
  readonly rootKey?: string | undefined;
  /** Makes the guest report which managed files the stages have changed. */
  readonly listsFiles?: boolean;
  /** The marker is correct, and the work changes nothing that it describes. */
  readonly keepsMarker?: boolean;
  /** Fresh entropy for the guest's kernel, if it needs a reseed. */
  readonly seed?: string | undefined;
  /** Set if the guest runs from saved memory, which may route through a management NIC that is restricted now. */
  readonly restricted?: string | undefined;
  /** Set if the guest is a copy that needs its own keys. */
  readonly keys?: OwnKeys | undefined;
}

export interface OwnKeys {
  readonly loginKey: string;
  readonly hostKey: { readonly privateBase64: string; readonly publicKey: string };
  readonly revokedKeys: readonly string[];
}

interface StageSelection {
  readonly run: readonly GuestStage[];
  /** Completed stages to carry over to the new marker. */
  readonly keep: readonly GuestStage[];
}

/** The input of set-up.sh. */
export function renderSetupInput(desired: DesiredSetup, stages: StageSelection, inputs: RuntimeInputs): string {
  return [
    'paddock-set-up 1',
    `uuid ${desired.uuid}`,
    `spec-hash ${desired.specHash}`,
    `user ${inputs.user}`,
    ...(inputs.loginKey === undefined ? [] : [`inherited ${inputs.loginKey}`]),
    `sum ${filesChecksumCommand}`,
    ...(inputs.listsFiles === true ? [`list ${filesListCommand}`] : []),
    ...(inputs.keepsMarker === true ? ['recorded'] : []),
    ...(inputs.seed === undefined ? [] : [`seed ${inputs.seed}`]),
    ...(inputs.restricted === undefined ? [] : [`restricted ${inputs.restricted}`]),
    ...(inputs.keys === undefined ? [] : keyLines(inputs.keys)),
    ...stages.keep.map((stage) => `keep ${stage} ${desired.stages[stage].digest}`),
    ...stages.run.flatMap((stage) => [
      `stage ${stage} ${desired.stages[stage].digest}`,
      ...stageInput(desired, stage, inputs),
    ]),
    '',
  ].join('\n');
}

function keyLines({ loginKey, hostKey, revokedKeys }: OwnKeys): readonly string[] {
  return [
    `key login ${loginKey}`,
    `key host ${hostKey.privateBase64} ${hostKey.publicKey}`,
    ...revokedKeys.map((key) => `key revoked ${key}`),
  ];
}

function stageInput(desired: DesiredSetup, stage: GuestStage, inputs: RuntimeInputs): readonly string[] {
  const { lines } = desired.stages[stage];
  if (stage === 'time') return [`step ${-inputs.clockAheadSeconds}`];
  if (stage === 'disks') return lines.map((line) => diskInput(line, inputs.blankDisks));
  return stage === 'control' ? lines.flatMap((line) => controlInput(line, inputs)) : lines;
}

/** Tells the guest whether the disk is known to be empty (`blank`) or may hold data (`unproven`). */
function diskInput(line: string, blankDisks: readonly string[]): string {
  const [keyword, serial, fs, ...rest] = line.split(' ');
  const path = rest.join(' ');
  return [keyword, serial, fs, blankDisks.includes(path) ? 'blank' : 'unproven', path].join(' ');
}

/** Substitutes the real key, which the digested lines refer to only by UUID. */
function controlInput(line: string, { controlKey: key, rootKey }: RuntimeInputs): readonly string[] {
  if (line === 'root') return rootKey === undefined ? [] : [`root ${withoutComment(rootKey)}`];
  if (line.startsWith('accept ')) return key === null ? [] : [`accept ${key.publicKey}`];
  if (line.startsWith('self ')) return key === null ? [] : [`self ${key.publicKey} ${line.slice('self '.length)}`];
  if (line.startsWith('private ')) return key === null ? [] : [`private ${key.privateBase64}`];
  return [line];
}

/**
 * Warns if the guest's /etc/hosts is out of date, for example after a peer was recreated with another address. Returns
 * null if it is current or the state has no digest of it.
 */
export function staleHostsWarnings(
  record: NodeRecord,
  { state, sha256 }: { readonly state: LabState; readonly sha256: Sha256 },
): readonly Warning[] {
  const { names } = record.guestSetup.outputs;
  if (typeof names !== 'string' || record.phase !== 'committed' || state.lab === null) return [];
  const context = { state, lab: appliedLab(state), sha256 };
  const isCurrent =
    desiredSetup(record, context).stages.names.digest === names && !hasOutdatedAddresses(record, context);
  return isCurrent ? [] : [warning('hosts_file_outdated', { node: record.name })];
}

/** True if the guest was last given other server addresses, or other names for them, than the lab has. */
export function hasOutdatedAddresses(record: NodeRecord, context: SetupContext): boolean {
  const { lab } = context;
  const hasAny = [lab, ...Object.values(lab.specs)].some(({ serverAddresses }) => serverAddresses !== undefined);
  const wanted = hasAny ? desiredSetup(record, context).addresses : undefined;
  return wanted !== (record.guestSetup.outputs.addresses ?? undefined);
}

/** The lab as it was last applied. The lab must exist. */
export function appliedLab({ lab, nodes }: LabState): LabView {
  if (lab === null) throw new Error('the state has no lab');
  const existing = Object.values(nodes).filter(({ phase }) => phase !== 'destroyed' && phase !== 'destroying');
  const recorded = existing.map((record) => [record.name, record.spec] as const);
  const applied = Object.values(lab.applied).map(({ spec }) => [spec.name, spec] as const);
  const control = lab.control;
  const specs = [...recorded, ...applied].map(
    ([name, spec]) => [name, { ...spec, control: name === control }] as const,
  );
  return { envelope: lab.envelope, control, specs: Object.fromEntries(specs), serverAddresses: lab.serverAddresses };
}

/** The lab after a plan is applied. Nodes outside its scope keep their applied specs. */
export function plannedLab(plan: Plan, state: LabState | null): LabView {
  const before = state === null || state.lab === null ? {} : appliedLab(state).specs;
  const wanted = plan.nodes.flatMap(({ desired }) =>
    desired === null ? [] : [[desired.spec.name, desired.spec] as const],
  );
  return {
    envelope: plan.envelope,
    control: effectiveControlNode(plan, state?.lab ?? null),
    specs: { ...before, ...Object.fromEntries(wanted) },
    serverAddresses: plan.serverAddresses,
  };
}

/** Space-separated tags of the peer host keys that the control stage installs. Empty except on the control node. */
export function peerKeyTags({ stages }: Pick<DesiredSetup, 'stages'>): string {
  const lines = stages.control.lines.map((line) => line.split(' '));
  const portsOf = (names: string): readonly number[] =>
    lines.flatMap(([keyword, each, ...ports]) => (keyword === 'ports' && each === names ? ports.map(Number) : []));
  return lines
    .filter(([keyword]) => keyword === 'peer')
    .map(([, names = '', type, key]) => peerKeyTag(names.split(',')[0] ?? '', [type, key].join(' '), portsOf(names)))
    .join(' ');
}

/** The outputs that record which host names, server addresses and peer keys the guest received from successful stages. */
export function setupOutputs(
  desired: DesiredSetup,
  { system, names, control }: GuestRecord['stages'],
  before: GuestOutputs = {},
): GuestOutputs {
  const { addresses = null } = desired;
  const hasNewAddresses = system === 'ok' && names === 'ok' && addresses !== (before.addresses ?? null);
  return {
    ...(hasNewAddresses && { addresses }),
    ...(names === 'ok' ? { names: desired.stages.names.digest } : {}),
    ...(control === 'ok' ? { peers: peerKeyTags(desired) } : {}),
  };
}
