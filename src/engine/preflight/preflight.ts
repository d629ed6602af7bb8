// Checks the host before a command stops, deletes or creates anything. Changes nothing.
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { includesFromOutside } from '../../core/guest/cloud-init.ts';
import { catalogFirmware, findCatalogImage } from '../../core/image/catalog.ts';
import { checkBridge } from '../../core/network/bridge.ts';
import { shareOverlaps } from '../../core/shares/model.ts';
import { hasInternet, isFiltered } from '../../core/spec/nics.ts';
import type { NodeSpec } from '../../core/spec/spec.ts';
import { chooseFirmware } from '../../core/spec/vm.ts';
import { recordedPower } from '../../core/state/power.ts';
import { observedSpec, requestedSpec } from '../../core/state/resize.ts';
import { type Warning, warning } from '../../core/warnings/catalog.ts';
import type { SelectedAccelerator } from '../../ports/backend.ts';
import { firmwareMissing, selectFirmware } from '../inspect/firmware.ts';
import type { HostPreflight } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { identifyShareSource, type SourcePorts } from '../shares/inspect.ts';
import { checkShareTransport } from '../shares/preflight.ts';
import type { Check, PlanCheckPorts, PreflightRequest, PreflightResult } from './findings.ts';
import { checkImageChoice, findBaseImages, findImages } from './images.ts';
import { checkDisks, checkFiles, checkRetainedDisks, checkRetainedFiles, checkSpace } from './storage.ts';

/** Runs all checks in parallel and returns every failure at once. */
export async function preflight(ports: EnginePorts, needs: PreflightRequest): Promise<Result<PreflightResult>> {
  const report = async <T>(name: string, requirement: string, pending: Promise<Result<T>>): Promise<Result<T>> => {
    const result = await pending;
    ports.events.emit({ kind: 'checked', name, needs: requirement, failures: result.ok ? [] : result.failures });
    return result;
  };
  const [host, images, bases, ...checked] = await Promise.all([
    report('host', 'QEMU with user networking and a working accelerator', probeHost(ports, needs)),
    report('images', 'a verified image for every new root disk', findImages(ports, needs)),
    report('base images', 'a verified base image for every existing node', findBaseImages(ports, needs)),
    ...checks.map(async (check) => {
      const failures = await check.run(ports, needs);
      ports.events.emit({ kind: 'checked', name: check.name, needs: check.needs, failures });
      return failures;
    }),
  ]);
  const failures = [
    ...[host, images, bases].flatMap((result) => (result.ok ? [] : result.failures)),
    ...checked.flat(),
  ];
  return host.ok && images.ok && bases.ok && failures.length === 0
    ? ok({ host: host.value, ...images.value, bases: bases.value })
    : fail(...failures);
}

/** Runs the checks that a plan can run. A plan also reports a share that would fail only its own node. */
export async function preflightPlan(ports: PlanCheckPorts, needs: PreflightRequest): Promise<readonly Failure[]> {
  const request = { ...needs, withRequiredShares: specsToLaunch(needs).map(({ name }) => name) };
  const results = checks.filter((check) => check.inPlan).map((check) => check.run(ports, request));
  return (await Promise.all(results)).flat();
}

/** Requires a QEMU with user networking, and an accelerator that can run a test guest. */
async function probeHost(ports: EnginePorts, needs: PreflightRequest): Promise<Result<HostPreflight>> {
  const features = await ports.hypervisor.features(needs.arch);
  if (!features.ok) return features;
  const network = features.value.networkUser
    ? []
    : [failure('tool_missing', { tool: 'QEMU user networking', packages: 'qemu-system with slirp' })];
  const accelerator = await ports.hypervisor.probeAccelerator({
    arch: needs.arch,
    requested: needs.runtime.accel,
    features: features.value,
  });
  if (!accelerator.ok) return fail(...network, ...accelerator.failures);
  if (network.length > 0) return fail(...network);
  const emulation = specsToLaunch(needs).length > 0 ? emulationWarning(accelerator.value) : null;
  if (emulation !== null) ports.events.emit({ kind: 'warning', node: null, warning: emulation });
  const shareSources = await findShareSources(ports, needs);
  return ok({ features: features.value, accelerator: accelerator.value, shareSources });
}

function emulationWarning({ isFallback, kvmProblem: problem, reason: detail }: SelectedAccelerator): Warning | null {
  if (problem === 'denied' || problem === 'no_group') return warning('kvm_denied', { problem, detail });
  return isFallback === true ? warning('guests_emulated', { problem: problem ?? null, detail }) : null;
}

/** Notes the identity of each share's source directory, so that the start can detect a replaced directory. */
async function findShareSources(ports: SourcePorts, needs: PreflightRequest): Promise<ReadonlyMap<string, string>> {
  const found = specsToLaunch(needs).flatMap((spec) =>
    spec.shares.map(async (share): Promise<readonly [string, string][]> => {
      const source = await identifyShareSource(ports, spec, share);
      return source.ok ? [[share.host, source.value]] : [];
    }),
  );
  return new Map((await Promise.all(found)).flat());
}

function specsToLaunch({ creates, starts, restarts }: PreflightRequest): readonly NodeSpec[] {
  return [...creates, ...[...starts, ...restarts].map(({ spec }) => spec)];
}

/** Overcommitting only warns, because it works until guests fill their memory. A guest larger than the host fails. */
const checkMemory: Check = {
  name: 'memory',
  needs: 'memory for the guests to start',
  inPlan: true,
  run: (ports, { creates, starts, resizes, replaces }) => {
    const { availableBytes, totalBytes } = ports.resources.memory();
    const starting = [...creates, ...starts.map(requestedSpec)];
    const resizing = resizes.filter((record) => !starts.includes(record));
    const tooLarge = [...starting, ...resizing.map(requestedSpec)].filter(
      ({ memoryBytes }) => memoryBytes > totalBytes,
    );
    const addedBytes = [
      ...starting.map((spec) => spec.memoryBytes),
      ...resizing
        .filter((record) => recordedPower(record) !== 'stopped')
        .map((record) => Math.max(0, requestedSpec(record).memoryBytes - observedSpec(record).memoryBytes)),
      // A running instance frees its memory before its replacement starts.
      ...replaces.filter(({ launched }) => launched).map(({ current }) => -observedSpec(current).memoryBytes),
    ].reduce((total, bytes) => total + bytes, 0);
    if (addedBytes > availableBytes && tooLarge.length === 0) {
      ports.events.emit({
        kind: 'warning',
        node: null,
        warning: warning('memory_overcommitted', { addedBytes, availableBytes }),
      });
    }
    return Promise.resolve(
      tooLarge.map(({ name: node, memoryBytes }) => failure('memory_short', { node, memoryBytes, totalBytes })),
    );
  },
};

/** Only warns, because many labs need no DNS. */
const checkNameServer: Check = {
  name: 'DNS',
  needs: 'a name server for the guests',
  inPlan: false,
  run: async ({ hypervisor, events }, needs) => {
    const open = specsToLaunch(needs).filter(hasInternet);
    if (open.every(({ name }) => needs.withOwnDns.includes(name))) return [];
    const checked = await hypervisor.checkNameServer('quick');
    if (checked.ok && checked.value !== null) return [];
    const unusable = checked.ok ? undefined : checked.failures.find((each) => each.reason === 'name_server_unusable');
    const server = unusable?.server ?? null;
    events.emit({ kind: 'warning', node: null, warning: warning('guests_without_dns', { server }) });
    return [];
  },
};

/** SSH ports need no check, because a node whose SSH port is busy gets another port when it starts. */
const checkPorts: Check = {
  name: 'ports',
  needs: 'the host ports of forwards',
  inPlan: false,
  run: (_ports, { portConflicts }) => Promise.resolve(portConflicts),
};

const checkSockets: Check = {
  name: 'socket paths',
  needs: 'socket paths within the length limit of the kernel',
  inPlan: true,
  run: (ports): Promise<readonly Failure[]> => {
    const longest = longestSocketPath(ports);
    const bytes = Buffer.byteLength(longest);
    const { socketPathLimit } = ports.layout;
    if (bytes <= socketPathLimit) return Promise.resolve([]);
    return Promise.resolve([failure('path_too_long', { path: longest, bytes, limit: socketPathLimit })]);
  },
};

/** Returns the lab's longest socket path. The length is the same for every node, so any UUID will do. */
export function longestSocketPath({ layout, identifiers }: Pick<EnginePorts, 'layout' | 'identifiers'>): string {
  const sockets = Object.values(layout.sockets(identifiers.uuid())) as readonly string[];
  return sockets.reduce((a, b) => (Buffer.byteLength(a) >= Buffer.byteLength(b) ? a : b));
}

const checkFirmware: Check = {
  name: 'firmware',
  needs: 'the BIOS or UEFI firmware that each node boots with',
  inPlan: false,
  run: async (ports, needs) => {
    const required = await requiredFirmware(ports, needs);
    const features = await ports.hypervisor.features(needs.arch);
    // The host check reports a missing QEMU.
    if (!features.ok) return [];
    const { firmwares, biosProblem: problem } = features.value;
    const selected = await Promise.all(
      [...needs.starts, ...needs.restarts].map((record) => selectFirmware(ports, record, features.value)),
    );
    return [
      ...(required.has('uefi') && firmwares.length === 0 ? [firmwareMissing(features.value)] : []),
      // The UEFI variable store of an unfinished node may not exist yet, so only a mismatch counts here.
      ...selected
        .flatMap((each) => (each.ok ? [] : each.failures))
        .filter(({ reason }) => reason === 'firmware_mismatch'),
      ...(required.has('bios') && problem !== null ? [failure('bios_missing', { problem })] : []),
    ];
  },
};

async function requiredFirmware(ports: EnginePorts, needs: PreflightRequest): Promise<ReadonlySet<'bios' | 'uefi'>> {
  const existing = [...needs.starts, ...needs.restarts];
  const required = new Set(existing.flatMap(({ machine }) => machine?.firmware ?? []));
  // Until a node has a recorded machine, its image determines the firmware.
  const withoutMachine = existing.filter(({ machine }) => machine === null).map(({ spec }) => spec);
  for (const selector of new Set([...needs.creates, ...withoutMachine].map((spec) => spec.image))) {
    const image = await ports.images.resolve(selector, needs.arch);
    const listed = findCatalogImage(selector);
    if (image.ok) required.add(chooseFirmware(image.value.arch, image.value.boot));
    else if (listed !== null) required.add(catalogFirmware(listed.family, needs.arch));
  }
  return required;
}

/** Without these programs, a node could be created but never reached. */
const checkTools: Check = {
  name: 'programs',
  needs: 'ssh and ssh-keygen',
  inPlan: false,
  run: (ports) => {
    const tools = ports.guest.requireTools();
    return Promise.resolve(tools.ok ? [] : tools.failures);
  },
};

/** Each seed that is still to be written needs the user data whose hash is in the node's spec. */
const checkUserData: Check = {
  name: 'user data',
  needs: 'the user-data file of every new node',
  inPlan: true,
  run: (_ports, needs) => {
    const unseeded = needs.starts.filter(({ seed }) => seed.state !== 'complete');
    const missing = [...needs.creates, ...unseeded.map(({ spec }) => spec)].filter(
      ({ userDataSha256 }) => userDataSha256 !== null && !needs.userData.has(userDataSha256),
    );
    const nodes = missing.map(({ name }) => name);
    const stranded = needs.creates.filter(
      (spec) =>
        isFiltered(spec, needs.runtime) && includesFromOutside(needs.userData.get(spec.userDataSha256 ?? ''), spec),
    );
    return Promise.resolve([
      ...(nodes.length === 0 ? [] : [failure('user_data_absent', { nodes })]),
      ...stranded.map(({ name }) => failure('include_unreachable', { node: name })),
    ]);
  },
};

/** A share must not overlap the lab directory, the cache or another writable share. */
const checkShares: Check = {
  name: 'shares',
  needs: 'the source directory of every share',
  inPlan: true,
  run: async (ports, needs) => {
    const sharing = specsToLaunch(needs).filter(({ shares }) => shares.length > 0);
    if (sharing.length === 0) return [];
    const overlaps = shareOverlaps(needs.sharesByNode, [ports.layout.home, ports.layout.cache]);
    const sources = sharing
      .filter(({ name }) => needs.withRequiredShares.includes(name))
      .flatMap((spec) => spec.shares.map((share) => identifyShareSource(ports, spec, share)));
    return [
      ...(await checkShareTransport(ports, needs)),
      ...overlaps.map((found) => failure('share_overlap', found)),
      ...(await Promise.all(sources)).flatMap((each) => (each.ok ? [] : each.failures)),
    ];
  },
};

const checkHostBridge: Check = {
  name: 'bridge',
  needs: 'a tap device for every bridged node',
  inPlan: true,
  run: async ({ hostNetwork }, { runtime, creates, starts, restarts }) => {
    const addresses = [
      ...(runtime.network === 'bridge' ? creates : []),
      ...[...starts, ...restarts].filter(({ labSettings }) => labSettings.runtime.network === 'bridge'),
    ].map(({ address }) => address);
    if (addresses.length === 0) return [];
    const host = await hostNetwork.inspect();
    return host.ok ? checkBridge(host.value, addresses) : host.failures;
  },
};

export const checks: readonly Check[] = [
  checkImageChoice,
  checkSpace,
  checkMemory,
  checkNameServer,
  checkPorts,
  checkHostBridge,
  checkSockets,
  checkFirmware,
  checkFiles,
  checkDisks,
  checkRetainedFiles,
  checkRetainedDisks,
  checkTools,
  checkUserData,
  checkShares,
];
