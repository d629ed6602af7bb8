// `doctor` checks whether this host can run labs.
import { displaySize } from '../../core/base/text.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { findHiddenRoutes } from '../../core/network/hidden-routes.ts';
import type { DoctorReport, HostFinding } from '../../core/report/reports.ts';
import { canEnforceReadOnly } from '../../core/shares/access.ts';
import { missingSandbox } from '../../core/shares/semantics.ts';
import { neededTools, type ToolPurpose, toolPurposes } from '../../core/spec/host-tools.ts';
import { noLabName } from '../../core/state/paths.ts';
import { longestSocketPath } from '../../engine/preflight/preflight.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import type { HostPackages } from '../../ports/host.ts';

type Arch = 'amd64' | 'arm64';

interface DoctorPorts extends EnginePorts {
  readonly packages: HostPackages;
}

interface HostCheck {
  readonly name: string;
  /** The requirement. A failed check prints it after the word "needs". */
  readonly needs: string;
  /** Whether every lab depends on this check. */
  readonly required: boolean;
  /** Returns a description of what was found, or the problems. */
  readonly run: (ports: DoctorPorts, guestArch: Arch) => CheckResult | Promise<CheckResult>;
}

/** A check can pass with a warning. */
type CheckResult = Result<string> & { readonly warning?: Failure };

/** Runs every host check. Writes nothing except the cached results of the QEMU probes. */
export async function doctor(ports: DoctorPorts, guestArch: Arch = ports.resources.arch()): Promise<DoctorReport> {
  const findings = await Promise.all(
    hostChecks.map(async ({ name, needs, required, run }): Promise<HostFinding> => {
      const result = await run(ports, guestArch);
      // In the report, `needs` is the requirement and `saw` describes what the check found.
      if (result.ok && result.warning !== undefined)
        return { name, needs, state: 'limited', saw: result.value, failures: [result.warning] };
      if (result.ok) return { name, needs, state: 'ok', saw: result.value, failures: [] };
      return { name, needs, state: required ? 'missing' : 'limited', saw: null, failures: result.failures };
    }),
  );
  return { ready: findings.every(({ state }) => state !== 'missing'), findings };
}

const hostChecks: readonly HostCheck[] = [
  { name: 'QEMU', needs: 'QEMU 7.2 or newer, user networking, a BIOS and qemu-img', required: true, run: checkQemu },
  { name: 'accelerator', needs: 'a working accelerator or software emulation', required: true, run: checkAccelerator },
  toolCheck('programs', 'machines'),
  toolCheck('UEFI', 'firmware'),
  toolCheck('mini recipe', 'mini'),
  toolCheck('debian recipe', 'debian'),
  {
    name: 'shares',
    needs: 'a virtiofsd with a sandbox and ID mapping, for vm_shares. The 9p fallback needs a guest kernel with 9p',
    required: false,
    run: checkShares,
  },
  { name: 'DNS', needs: 'a first IPv4 name server that answers if any does', required: false, run: checkNameServer },
  { name: 'ping', needs: 'ping sockets, for pings from guests to outside addresses', required: false, run: checkPing },
  { name: 'routes', needs: 'no host route into a network of the nodes', required: false, run: checkRoutes },
  { name: 'memory', needs: 'at least 256MiB per node', required: false, run: checkMemory },
  { name: 'disk space', needs: '1GiB free, plus space for guest data', required: true, run: checkDiskSpace },
  { name: 'sockets', needs: "socket paths within the kernel's length limit", required: true, run: checkSocketPaths },
  { name: 'home', needs: 'readable state, if a lab exists', required: true, run: checkState },
  { name: 'images', needs: 'undamaged images in the cache', required: false, run: checkImages },
];

async function checkQemu({ hypervisor }: DoctorPorts, arch: Arch): Promise<CheckResult> {
  const features = await hypervisor.features(arch);
  if (!features.ok) return features;
  const { version, emulator, networkUser, humanMonitor, biosProblem: problem } = features.value;
  const failures: Failure[] = [];
  if (!networkUser) {
    failures.push(failure('tool_missing', { tool: 'QEMU user networking', packages: 'qemu-system with slirp' }));
  }
  if (problem !== null) failures.push(failure('bios_missing', { problem }));
  if (failures.length > 0) return fail(...failures);
  return {
    ...ok(`${version}, ${emulator}`),
    ...(!humanMonitor && { warning: failure('human_monitor_missing', {}) }),
  };
}

/** Software emulation passes this check: it is slow, but it runs guests. */
async function checkAccelerator({ hypervisor }: DoctorPorts, arch: Arch): Promise<CheckResult> {
  const features = await hypervisor.features(arch);
  if (!features.ok) return ok('not checked because QEMU is unavailable');
  const probed = await hypervisor.probeAccelerator({
    arch,
    requested: 'auto',
    features: features.value,
    retryFailed: true,
  });
  if (!probed.ok) return probed;
  const { accelerator, reason: detail, kvmProblem: problem } = probed.value;
  return {
    ...ok(`${accelerator} (${detail})`),
    ...(problem !== undefined && { warning: failure('kvm_unusable', { problem, detail }) }),
  };
}

async function checkShares({ shareServers }: DoctorPorts): Promise<CheckResult> {
  const server = await shareServers.find();
  if (!server.ok) return server;
  const { executable, mapping, sandbox } = server.value;
  const limits = [
    ...(sandbox.kind === 'none' ? ['no sandbox'] : []),
    ...(mapping.kind === 'none' ? ['no ID mapping'] : []),
    ...(canEnforceReadOnly(server.value) ? [] : ['9p for read-only shares']),
  ];
  const warning = missingSandbox(server.value) ?? (mapping.kind === 'none' ? mapping.failures[0] : undefined);
  return { ...ok([executable, ...limits].join(', ')), ...(warning !== undefined && { warning }) };
}

async function checkNameServer({ hypervisor }: DoctorPorts): Promise<Result<string>> {
  const server = await hypervisor.checkNameServer();
  return server.ok ? ok(server.value === null ? 'no IPv4 name server' : `guests use ${server.value}`) : server;
}

function checkPing({ resources }: DoctorPorts): Result<string> {
  return resources.canPing() ? ok('ping sockets are allowed') : fail(failure('ping_denied', {}));
}

async function checkRoutes({ store, routing }: DoctorPorts): Promise<Result<string>> {
  const read = await store.read();
  const specs = Object.values((read.ok ? read.value?.lab?.applied : null) ?? {}).map(({ spec }) => spec);
  const hidden = findHiddenRoutes(specs, routing.routes());
  return hidden.length === 0 ? ok('no overlap') : fail(...hidden.map((each) => failure('route_hidden', each)));
}

function checkMemory({ resources }: DoctorPorts): Result<string> {
  const { availableBytes, totalBytes } = resources.memory();
  const cpus = String(resources.cpus());
  return ok(`${displaySize(availableBytes)} of ${displaySize(totalBytes)} available, ${cpus} CPUs`);
}

/** `up` refuses to run with less free space than this. */
const minFreeBytes = 2 ** 30;

async function checkDiskSpace({ resources, layout }: DoctorPorts): Promise<Result<string>> {
  const space = await resources.diskSpace(layout.home);
  if (!space.ok) return space;
  const { freeBytes, mountPoint } = space.value;
  if (freeBytes >= minFreeBytes) return ok(`${displaySize(freeBytes)} free at ${mountPoint}`);
  return fail(failure('disk_space_short', { mountPoint, freeBytes, neededBytes: minFreeBytes }));
}

function checkSocketPaths(ports: DoctorPorts): Result<string> {
  const path = longestSocketPath(ports);
  const bytes = Buffer.byteLength(path);
  const { socketPathLimit } = ports.layout;
  if (bytes > socketPathLimit) return fail(failure('path_too_long', { path, bytes, limit: socketPathLimit }));
  return ok(`${bytes} of ${socketPathLimit} bytes`);
}

async function checkState({ store, layout }: DoctorPorts): Promise<Result<string>> {
  const read = await store.read();
  if (!read.ok) return read;
  if (read.value === null) return ok(`${layout.home.replace(`/${noLabName}`, '')}, no lab yet`);
  const nodes = Object.values(read.value.nodes).filter(({ phase }) => phase !== 'destroyed');
  return ok(`${layout.home}, nodes: ${nodes.length}`);
}

async function checkImages({ images, layout, packages, resources }: DoctorPorts): Promise<Result<string>> {
  const listed = await images.list();
  if (!listed.ok) return listed;
  const damaged = listed.value.images.flatMap(({ alias, file, problem }) =>
    problem === null ? [] : [failure('image_damaged', { alias, file, problem, recipe: null })],
  );
  if (damaged.length > 0) return fail(...damaged);
  const names = listed.value.images.map(({ alias, arch }) =>
    arch === resources.arch() ? alias : `${alias} (${arch})`,
  );
  if (names.length > 0) return ok([...new Set(names)].join(', '));
  if (packages.host().manager !== 'apt') return ok(`none in ${layout.cache}; up downloads the images that it needs`);
  return ok(`none in ${layout.cache}; to build a small image, run paddock image build mini`);
}

/** Builds the check that the host programs for one purpose are installed. */
function toolCheck(name: string, purpose: ToolPurpose): HostCheck {
  const { description, required } = toolPurposes[purpose];
  return {
    name,
    needs: `the programs for ${description}`,
    required,
    run: (ports, arch) => checkTools(ports, purpose, arch),
  };
}

function checkTools({ packages, guest }: DoctorPorts, purpose: ToolPurpose, guestArch: Arch): Result<string> {
  const needed = neededTools(packages.host(), packages.user, guestArch).filter(
    (tool) => tool.purpose === purpose && (tool.tool !== 'UEFI firmware' || tool.arch === guestArch),
  );
  const missing = packages.missing(needed);
  // The package check also searches system directories, but the SSH tools must be on PATH.
  const sshTools = purpose === 'machines' ? guest.requireTools() : ok(undefined);
  const sshFailures = (sshTools.ok ? [] : sshTools.failures).filter(
    (problem) => problem.reason !== 'tool_missing' || missing.every(({ tool }) => tool !== problem.tool),
  );
  const failures = [
    ...missing.map(({ tool, packages: names }) => failure('tool_missing', { tool, packages: names.join(' or ') })),
    ...sshFailures,
  ];
  if (failures.length > 0) return fail(...failures);
  return ok(needed.length === 0 ? 'not available on this host' : needed.map(({ tool }) => tool).join(', '));
}
