// The composition root: builds the ports that each kind of command needs.
import { join, relative } from 'node:path';
import { listVms } from '../backends/qemu/process/process-table.ts';
import type { Checkout } from '../core/checkouts/model.ts';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import { readImageOverride } from '../core/manifest/image-override.ts';
import type { ShareServer } from '../core/shares/model.ts';
import type { SshConfigPorts } from '../engine/guests/guest-access.ts';
import type { PlanCheckPorts } from '../engine/preflight/findings.ts';
import { realPath } from '../host/files/fs.ts';
import { createNewFiles } from '../host/files/inputs.ts';
import { createManifestFiles } from '../host/project/manifest-files.ts';
import { createSshConfigFiles } from '../host/ssh/config.ts';
import { directories, labRegistry } from '../host/state/lab-registry.ts';
import { userHome } from '../host/state/layout.ts';
import { createPrograms, isInstalled, searchPath } from '../host/system/exec.ts';
import { system } from '../host/system/platform.ts';
import type { Checkouts } from '../ports/checkouts.ts';
import type { Approver, ManifestFiles } from '../ports/host.ts';
import type { OtherLabs } from '../ports/labs.ts';
import type { Layout } from '../ports/state.ts';
import type { HostInfo } from './adapters.ts';
import { composeState } from './compose-state.ts';
import {
  describeLab,
  type Environment,
  type LabLocation,
  type LabPorts,
  packageRoot,
  type ReadOnlyPorts,
} from './environment.ts';
import { version } from './version.ts';

export { findDependencyDirectories, findProjectFiles, readProjectFiles } from '../host/project/project-files.ts';
export { listDirectory } from '../host/git/directories.ts';
export { findTrackedFiles } from '../host/git/tracked-files.ts';
export { addJobListener, handleSignals, signalJobs } from '../host/system/signals.ts';
export { readGitIdentity } from '../host/git/repository.ts';
export { readPipedInput } from '../host/files/piped-input.ts';
export { inspectShare } from '../host/project/shared-directory.ts';
export { type AccessRecord, accessRecords } from '../host/state/access-records.ts';
export { acceptedAccess, rehearsalMarker } from '../host/state/lab-file.ts';

export { composeState, directories, isInstalled, labRegistry, userHome };

/** Builds every port. The adapters are loaded on demand to keep them out of the start-up of read-only commands. */
export async function compose(environment: Environment): Promise<Result<LabPorts>> {
  const state = composeState(environment);
  if (!state.ok) return state;
  const remote = await labRegistry.readRemote(state.value.layout.home);
  if (!remote.ok) return remote;
  // No path may lead to a second, local lab.
  const server = (remote.value ?? environment.selected?.remote)?.server;
  if (server !== undefined) return fail(failure('remote_unsupported', { server }));
  const [{ createAdapters }, events] = await Promise.all([import('./adapters.ts'), environment.openEvents()]);
  const adapters = createAdapters(environment, state.value, hostInfo(environment));
  const manifests = withProjectManifest(adapters.manifests, environment);
  const approver = withLabName(adapters.approver, environment);
  return ok({
    version,
    events,
    ...state.value,
    ...adapters,
    manifests,
    approver,
    otherLabs: otherLabs(environment),
  });
}

function otherLabs({ env, cwd, selected }: LabLocation): OtherLabs {
  const read: OtherLabs['read'] = async (home) => {
    const ports = composeState({ env, cwd, home });
    if (!ports.ok) return null;
    const state = await ports.value.store.read();
    return state.ok && state.value !== null ? { name: ports.value.layout.name ?? null, state: state.value } : null;
  };
  return {
    read,
    async ofOtherCheckouts() {
      const { labsOfOtherCheckouts } = await import('./selection/selection.ts');
      const found = [];
      for (const { name, home } of selected ? await labsOfOtherCheckouts(env, { ...selected, manifest: null }) : []) {
        const lab = await read(home);
        if (lab !== null) found.push({ name, state: lab.state });
      }
      return found;
    },
  };
}

/** `storesDigests` is for the client of a remote lab, which reads the project for a command that changes the lab. */
export function composeReadOnly(environment: Environment, { storesDigests = false } = {}): Result<ReadOnlyPorts> {
  const state = composeState(environment);
  if (!state.ok) return state;
  const { layout, processes } = state.value;
  const digests = { directory: layout.cache, isWritable: storesDigests };
  const inspectNetwork = async () => {
    const { createHostNetwork } = await import('../host/network/devices.ts');
    return createHostNetwork({ ...hostInfo(environment), programs: createPrograms(), home: layout.home }).inspect();
  };
  return ok({
    ...state.value,
    manifests: withProjectManifest(createManifestFiles(environment.streams.stdin, digests), environment),
    async inspection() {
      const { createLabDirectory } = await import('../host/state/lab-directory.ts');
      const { findMissingFiles, inspectShareAsCurrentUser } = await import('../host/state/node-files.ts');
      const { createHostResources } = await import('../host/system/resources.ts');
      return {
        ...state.value,
        images: imageLookup(environment, layout),
        resources: createHostResources(),
        otherLabs: otherLabs(environment),
        hostNetwork: { inspect: once(inspectNetwork) },
        home: createLabDirectory(layout),
        nodeFiles: { missing: findMissingFiles, probeShare: inspectShareAsCurrentUser },
        checkouts: { check: (checkout) => checkCheckout(environment, checkout, [layout.home, layout.cache]) },
        hypervisor: lazyHypervisor(environment, layout),
        shareServers: { find: once(() => probeShareServer(environment)) },
      };
    },
    async cachedAccelerator(arch) {
      const { readCachedAccelerator } = await import('../backends/qemu/host/capabilities.ts');
      const host = { ...hostInfo(environment), processes, cache: layout.cache };
      return readCachedAccelerator(arch === 'native' ? host.arch : arch, host);
    },
  });
}

/** `Checkouts.check`, loaded on demand because most manifests have no private checkout. */
export async function checkCheckout(
  { env, cwd }: Pick<LabLocation, 'env' | 'cwd'>,
  checkout: Checkout,
  excluded: readonly string[] = [],
): ReturnType<Checkouts['check']> {
  const { check } = await import('../host/checkouts/checkouts.ts');
  return check({ programs: createPrograms(), env, cwd, excluded, signal: new AbortController().signal }, checkout);
}

export function composeSshConfig(location: LabLocation): Result<SshConfigPorts> {
  const state = composeState(location);
  return state.ok ? ok({ ...state.value, sshConfig: createSshConfigFiles(state.value.layout) }) : state;
}

/** The names of the cached images. Empty if the cache cannot be read. */
export async function readImageAliases(location: LabLocation): Promise<readonly string[]> {
  const state = composeState(location);
  const { readImageRecords } = await import('../host/images/cache.ts');
  const read = state.ok ? await readImageRecords(state.value.layout.cache) : state;
  return read.ok ? read.value.records.map(({ alias }) => alias) : [];
}

/** Loaded on demand, because most sessions forward no agent. */
export async function composeSshAgent() {
  const { probeAgent, readIdentityAgent } = await import('../host/network/ssh-agent.ts');
  return { probeAgent, readIdentityAgent: readIdentityAgent.bind(null, createPrograms()) };
}

/** Asks a yes-or-no question on the terminal. Returns null if the input ends or the prompt is interrupted. */
export async function askUser(
  { streams, signal }: Pick<Environment, 'streams' | 'signal'>,
  question: string,
  third?: string,
): Promise<boolean | 'third' | null> {
  const { askYesOrNo } = await import('../host/system/prompt.ts');
  return askYesOrNo({ input: streams.stdin, output: streams.stderr, signal }, question, third);
}

export { createNewFiles };

/** The undecoded arguments of this process. Empty if the system does not provide them. */
export function readRawCommandLine(): Buffer {
  return system.rawCommandLine();
}

/** Falls back to the project's manifest if the working directory has none. */
function withProjectManifest(files: ManifestFiles, { selected, env }: LabLocation): ManifestFiles {
  // `chooseLab` reports an invalid override to the commands that need a manifest. It must not hinder the others.
  const override = readImageOverride(env);
  const manifest = selected?.manifest ?? null;
  return {
    ...files,
    ...(override.ok && override.value !== null && { imageOverride: override.value }),
    async read({ file, cwd }) {
      const read = await files.read({ file, cwd });
      if (read.ok || file !== null || manifest === null) return read;
      if (cwd === null) return files.read({ file: manifest, cwd });
      if (read.failures.some(({ reason }) => reason !== 'manifest_not_found')) return read;
      return files.read({ file: relative(realPath(cwd), manifest), cwd: realPath(cwd) });
    },
  };
}

/** Starts every prompt with the lab's name, except for the commands that act on a machine. */
export function withLabName(approver: Approver, { selected }: LabLocation): Approver {
  if (selected === undefined) return approver;
  return {
    confirm(question) {
      const host = selected.remote === undefined ? [] : [`server: ${selected.remote.server}`];
      const heading = ['setup', 'purge --missing'].includes(question.command) ? host : [describeLab(selected)];
      return approver.confirm({ ...question, lines: [...heading, ...question.lines] });
    },
  };
}

function imageLookup(environment: Environment, layout: Layout): PlanCheckPorts['images'] {
  const hostArch = hostInfo(environment).arch;
  const cache = { folder: layout.cache, recipes: join(packageRoot(), 'qemu', 'images'), hostArch };
  return {
    async availability(selector, arch) {
      const { imageAvailability } = await import('../host/images/lookup.ts');
      return imageAvailability(cache, selector, arch);
    },
    async resolve(selector, arch) {
      const { resolveImage, toStoredImage } = await import('../host/images/lookup.ts');
      const record = await resolveImage(cache, selector, arch);
      return record.ok ? ok(toStoredImage(cache, record.value)) : record;
    },
  };
}

/** Loads the QEMU driver only when a VM or an image has to be inspected. */
function lazyHypervisor(
  environment: Environment,
  { cache }: Layout,
): Awaited<ReturnType<ReadOnlyPorts['inspection']>>['hypervisor'] {
  const load = async () => {
    const { qemuHypervisor } = await import('../backends/qemu/backend.ts');
    return qemuHypervisor({
      ...hostInfo(environment),
      programs: createPrograms(),
      processes: system.createProcesses(),
      cache,
    });
  };
  return {
    async isTruncated(file) {
      const { isTruncatedImage } = await import('../backends/qemu/storage/volumes.ts');
      return isTruncatedImage(file);
    },
    listVms: () => listVms(system.createProcesses()),
    // Asking QEMU would write to the cache, so assume a build with 9p.
    features: () => Promise.resolve(ok({ nineP: true })),
    observe: async (target) => (await load()).observe(target),
    inspectImage: async (file) => (await load()).inspectImage(file),
  };
}

/** For a probe that runs a program, and that several checks need. */
function once<T>(probe: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | undefined;
  return () => (result ??= probe());
}

/** Finds virtiofsd without loading the adapters that change a lab. */
export async function probeShareServer(environment: Pick<Environment, 'env'>): Promise<Result<ShareServer>> {
  const { findShareServer } = await import('../backends/shares/virtiofsd-probe.ts');
  return findShareServer({ ...hostInfo(environment), programs: createPrograms() });
}

function hostInfo({ env }: Pick<Environment, 'env'>): HostInfo {
  return {
    searchPath: searchPath(env['PATH']),
    bundles: join(packageRoot(), 'dist'),
    platform: process.platform === 'darwin' ? 'darwin' : 'linux',
    arch: process.arch === 'arm64' ? 'arm64' : 'amd64',
  };
}
