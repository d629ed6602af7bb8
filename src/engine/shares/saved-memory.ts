// Decides whether memory can be saved and loaded together with a node's shares. With virtiofs, the memory includes the
// state of the share servers: the path and the file handle of each file that the guest knows, but no file data. 9p shares
// are unmounted for the save, so the memory has nothing of them.
import type { Miss } from '../../core/copy/templates.ts';
import { describeFailures } from '../../core/errors/catalog.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { compactScript } from '../../core/guest/scripts.ts';
import type { ResolvedNode } from '../../core/manifest/model.ts';
import { hasWritableShare } from '../../core/shares/access.ts';
import { has9pShares, loginIds, nodeServers, recordedServer, shareSocket, twinSlot } from '../../core/shares/model.ts';
import type { SharingNode } from '../../core/shares/semantics.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { SavedMemory, SavedShares } from '../../core/state/saved-vm.ts';
import type { OpenFile } from '../../ports/host.ts';
import { askGuest } from '../inspect/ask-guest.ts';
import { guestTarget, vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { imageHas9p, replacedSourceWarnings, twinTag, selectShareTransport, shareServerWarnings } from './inspect.ts';
import { runShareScript } from './unmount-script.ts';

/** The exit status of a guest's check that has printed a finding. */
const foundStatus = 3;

/** Returns why this host cannot save the memory of new nodes with these shares, or null. */
export async function findShareObstacle(ports: EnginePorts, nodes: readonly ResolvedNode[]): Promise<Miss | null> {
  for (const { spec } of nodes) {
    if (spec.shares.length === 0 || (await willUse9p(ports, spec))) continue;
    const obstacle = (problem: string): Miss => ({ reason: 'shares', message: `${spec.name} ${problem}` });
    const server = await ports.shareServers.find();
    if (!server.ok || !server.value.supportsMigration) {
      const problem = 'has a share, and this host lacks QEMU 10 with a working virtiofsd 1.13 to save its memory';
      return obstacle(`${problem}${await suggest9p(ports, spec, 'on the share')}`);
    }
    for (const { host } of spec.shares) {
      // Preflight reports a directory that cannot be shared.
      const probed = await ports.nodeFiles.probeShare(host);
      if (probed.problem === null && probed.durableIdentity === null)
        return obstacle(`${describeUnstableHandles(host)}${await suggest9p(ports, spec, 'on the share')}`);
    }
  }
  return null;
}

/** Assumes a QEMU with 9p, because a plan cannot ask it. Preflight refuses a node without a transport. */
async function willUse9p({ shareServers }: EnginePorts, spec: SharingNode['spec']): Promise<boolean> {
  const transport = selectShareTransport(await shareServers.find(), { nineP: true }, { spec, record: null });
  return transport.ok && transport.value.kind === '9p';
}

/** Returns a sentence to append, or nothing if the image is known to lack 9p. */
async function suggest9p(ports: EnginePorts, { image }: SharingNode['spec'], how: string): Promise<string> {
  const has9p = await imageHas9p(ports, image, ports.resources.arch());
  if (has9p === false) return '';
  return `. ${has9p === true ? 'Set' : "If the guest's kernel has 9p, set"} transport: 9p ${how}`;
}

/** By host path, what the memory of these new nodes would depend on. */
export async function identifyShares(
  ports: EnginePorts,
  nodes: readonly Pick<SharingNode, 'spec'>[],
): Promise<ReadonlyMap<string, string>> {
  const identities = new Map<string, string>();
  for (const { spec } of nodes.filter((node) => node.spec.shares.length > 0)) {
    const uses9p = await willUse9p(ports, spec);
    for (const { host } of spec.shares)
      identities.set(host, uses9p ? (identities.get(host) ?? '9p') : ((await durableIdentity(ports, host)) ?? ''));
  }
  return identities;
}

function describeUnstableHandles(source: string): string {
  return `shares ${source}, whose file system is not known to have stable file handles`;
}

/** Returns the reason why the shares of a running node prevent saving its memory, or null. */
export async function findShareBlocker(ports: EnginePorts, record: NodeRecord): Promise<string | null> {
  const sources = record.spec.shares.map(({ host }) => host);
  if (sources.length === 0) return null;
  const uses9p = has9pShares(record);
  const or9p = () => suggest9p(ports, record.spec, describeChangeTo9p(ports, record));
  if (!uses9p && record.shareServers?.outputs.savable !== true) {
    const remedy = (await canSaveShares(ports, record))
      ? 'it needs a restart before that can be saved'
      : `saving that needs QEMU 10 and virtiofsd 1.13${await or9p()}`;
    return `it shares ${sources.join(', ')} with the host, and ${remedy}`;
  }
  if (shareServerWarnings(ports, record).length > 0) return 'the server of a share has exited, so it needs a restart';
  if ((await replacedSourceWarnings(ports, record)).length > 0)
    return 'a shared directory was deleted or replaced, so it needs a restart';
  for (const source of uses9p ? [] : sources) {
    if ((await durableIdentity(ports, source)) === null) return `it ${describeUnstableHandles(source)}${await or9p()}`;
  }
  // An interrupted save leaves a paused guest, which cannot be asked.
  const vm = await ports.hypervisor.observe(vmTarget(ports.layout, record));
  if (vm.kind === 'running' && vm.paused) return findLateWriter(ports, record, []);
  return uses9p ? findUnmountBlocker(ports, record) : findWriterBlocker(ports, record);
}

/** Only a new node takes the uid that writing through 9p needs. */
function describeChangeTo9p({ resources }: EnginePorts, record: NodeRecord): string {
  const change = 'on the share, and apply that with reload --shares in this lab';
  const { uid } = loginIds(record);
  if (!hasWritableShare(record.spec) || uid === resources.uid()) return change;
  return `${change}. The share then becomes read-only, unless uid ${uid} may write to the directory or you recreate the node`;
}

async function findUnmountBlocker(ports: EnginePorts, record: NodeRecord): Promise<string | null> {
  const checked = await runShareScript(ports, record, 'check');
  if (checked.ok) return checked.value;
  const detail = describeFailures(checked.failures);
  return `the guest could not be asked to unmount its shares (${detail})`;
}

async function findWriterBlocker(ports: EnginePorts, record: NodeRecord): Promise<string | null> {
  const target = guestTarget(record);
  if (!target.ok || record.spec.shares.every(({ readonly }) => readonly)) return null;
  const { status, detail } = await askGuest(ports, target.value, { command: await asRoot(ports, 'find-writer') });
  if (status === 0) return null;
  return status === foundStatus
    ? `${detail} for writing, and could overwrite newer data of the host after a load. Stop that program, or let it append, as >> does`
    : `the guest could not be checked for open files on its shares (${detail})`;
}

/** Call this just before the pause, and the result after it. The guest vouches only for descriptors that predate its check. */
export async function watchWriters(
  ports: EnginePorts,
  record: NodeRecord,
  purpose: 'snapshot' | 'suspend',
): Promise<() => Result<null>> {
  const files = listWrittenFiles(ports, record);
  const appended = files.length > 0 && (await findWriterBlocker(ports, record)) === null ? files : [];
  return () => {
    const problem = findLateWriter(ports, record, appended);
    return problem === null ? ok(null) : fail(failure('memory_not_savable', { node: record.name, problem, purpose }));
  };
}

function findLateWriter(ports: EnginePorts, record: NodeRecord, appended: readonly OpenFile[]): string | null {
  const file = listWrittenFiles(ports, record).find(
    ({ writer, ino }) => !appended.some((known) => known.writer === writer && known.ino === ino),
  );
  if (file === undefined) return null;
  return `a program had the shared file ${JSON.stringify(file.path.split('/').at(-1))} open for writing when the guest was paused, and could overwrite newer data of the host after a load. Try again while the node runs`;
}

function listWrittenFiles({ shareServers, layout }: EnginePorts, record: NodeRecord): readonly OpenFile[] {
  return nodeServers(record).flatMap(({ slot }) =>
    shareServers.writtenFiles(shareSocket(layout.sockets(record.uuid), slot)),
  );
}

/** Makes a guest finish its writes to its shares. Returns why a template of it could differ from a fresh node, or null. */
export async function settleShares(ports: EnginePorts, record: NodeRecord): Promise<string | null> {
  // Unmounting does both for 9p.
  if (has9pShares(record)) return null;
  const target = guestTarget(record);
  if (!target.ok) return 'it has no SSH address';
  const isCached = record.spec.shares.some((_share, index) => twinTag(record, index) !== null);
  const command = [...(await asRoot(ports, 'settle-shares')), isCached ? '1' : '0'];
  const { status, detail } = await askGuest(ports, target.value, { command });
  if (status === 0) return null;
  return status === foundStatus
    ? `a program or a bind mount uses ${detail}, and would fail once the host has replaced it`
    : `its shares could not be flushed (${detail})`;
}

async function asRoot({ guest }: EnginePorts, script: 'find-writer' | 'settle-shares'): Promise<readonly string[]> {
  return ['sudo', '-n', 'sh', '-c', compactScript(await guest.readScript(script)), 'sh'];
}

/** Describes the shares of a running node for its saved memory. Undefined if it has none. */
export async function describeShares(ports: EnginePorts, record: NodeRecord): Promise<SavedShares | undefined> {
  const { shares: specs } = record.spec;
  if (specs.length === 0) return undefined;
  const firstTag = record.firstShareTag ?? 0;
  if (has9pShares(record)) return { specs, firstTag, transport: '9p', directories: [], login: null };
  const { loginUid: uid = null, loginGid: gid = null } = record.shareServers?.outputs ?? {};
  const directories = await Promise.all(specs.map(({ host }) => durableIdentity(ports, host)));
  const twins = directories.map((identity, index) => recordedServer(record, twinSlot(index)) && identity);
  const mountPoints = listGuestDirs(specs).map(({ host, path }) => ports.shareWatchers.identifyMountPoint(host, path));
  return {
    specs,
    firstTag,
    directories: [...directories, ...twins, ...mountPoints],
    login: uid === null || gid === null ? null : { uid, gid },
  };
}

/** Returns the reason why memory cannot be loaded with the shares that it was saved with, or null. */
export async function findShareLoadProblem(
  ports: EnginePorts,
  record: NodeRecord,
  { tag, shares }: SavedMemory & { readonly tag: string },
): Promise<string | null> {
  if (shares === undefined || shares.transport === '9p') return null;
  if (!(await canSaveShares(ports, record))) return 'its shares need a working virtiofsd 1.13 or newer';
  for (const [index, { host }] of shares.specs.entries()) {
    const current = await durableIdentity(ports, host);
    if (current === null || current !== shares.directories[index])
      return `the shared directory ${host} was deleted or replaced since the memory was saved`;
  }
  // The guest would lose its mount there, and its programs would use the host's files until the next upkeep.
  const file = labPaths.savedMemory(ports.layout.absolute(record.folder), tag);
  for (const [index, { host, path }] of listGuestDirs(shares.specs).entries()) {
    const saved = shares.directories[2 * shares.specs.length + index];
    const current = ports.shareWatchers.identifyMountPoint(host, path, saved === undefined ? file : undefined);
    if (saved === undefined ? current === null : saved !== null && current !== saved)
      return `${host}/${path} was deleted or replaced since the memory was saved, so running programs would lose the node's own directory of guest_dirs and use the host's`;
  }
  return null;
}

function listGuestDirs(specs: SavedShares['specs']): readonly { readonly host: string; readonly path: string }[] {
  return specs.flatMap(({ host, guestDirs = [] }) => guestDirs.map((path) => ({ host, path })));
}

/**
 * Saved memory pins the paths of its shares, so `reload --shares` cannot replace a missing directory. Gives that
 * failure the advice for the memory of a suspended node, or of a snapshot.
 */
export function asMemoryFailure(cause: Failure, memory: 'suspended' | 'snapshot'): Failure {
  return cause.reason === 'share_source' ? { ...cause, memory } : cause;
}

/** True if the servers that a start would launch can save and load their state. */
async function canSaveShares({ shareServers }: EnginePorts, record: NodeRecord): Promise<boolean> {
  const transport = selectShareTransport(await shareServers.find(), null, { spec: record.spec, record });
  return transport.ok && transport.value.kind === 'virtiofs' && transport.value.server.supportsMigration;
}

async function durableIdentity({ nodeFiles }: EnginePorts, source: string): Promise<string | null> {
  const probed = await nodeFiles.probeShare(source);
  return probed.problem === null ? probed.durableIdentity : null;
}
