// Manages the base images that back root disks. A publisher may delete an image and a user may delete the cache, so
// each lab keeps its own link or copy.
import { posix } from 'node:path';
import { neededFrozenFiles } from '../../core/copy/records.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import { cachePaths } from '../../core/image/records.ts';
import { type ActionOf, type Action } from '../../core/plan/actions.ts';
import type { NodeImage, NodeRecord, LabState } from '../../core/state/model.ts';
import { labDirectories, labPaths } from '../../core/state/paths.ts';
import type { Running } from '../../core/state/permits.ts';
import { allInstances } from '../../core/state/queries.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { PreflightResult } from '../preflight/findings.ts';
import { type NodeContext, getNodeRecord } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

/** Stores the base images of the nodes that are about to be created or started. Precondition: the lock is held. */
export async function storeBaseImages(ports: EnginePorts, findings: PreflightResult | null): Promise<Result<void>> {
  if (findings === null) return ok(undefined);
  const sources = new Map(findings.bases);
  for (const { alias, digest, file } of findings.images.values()) {
    if (sources.has(digest)) continue;
    const found = await findBaseImage(ports, { selector: alias, digest, path: file });
    if (!found.ok) return found;
    sources.set(digest, found.value);
  }
  for (const [digest, source] of sources) {
    const stored = await storeBaseImage(ports, digest, source);
    if (!stored.ok) return stored;
  }
  return ok(undefined);
}

/** Stores the base images of nodes that depend on the cache alone, running nodes included. A failure only warns. */
export async function storeMissingBaseImages(ports: EnginePorts, state: LabState): Promise<void> {
  for (const image of usedImages(allInstances(state))) {
    if ((await ports.nodeFiles.probe(baseImagePath(ports, image.digest))).kind !== 'absent') continue;
    const found = await findBaseImage(ports, image);
    const stored = found.ok ? await storeBaseImage(ports, image.digest, found.value) : found;
    for (const each of stored.ok ? [] : stored.failures) {
      ports.events.emit({
        kind: 'warning',
        node: null,
        warning: warning('base_image_not_stored', { image: image.selector, causes: [each] }),
      });
    }
  }
}

async function storeBaseImage(ports: EnginePorts, digest: string, source: string): Promise<Result<void>> {
  return source === baseImagePath(ports, digest) ? ok(undefined) : ports.home.storeBase(digest, source);
}

/** Returns a file that has the image's digest: in the lab, at the recorded path or in the current cache. */
export async function findBaseImage(ports: EnginePorts, image: NodeImage): Promise<Result<string>> {
  const { selector: alias, digest, path } = image;
  const verify = (file: string) => ports.images.verify({ alias, file, digest });
  const labCopy = baseImagePath(ports, digest);
  const inLab = await verify(labCopy);
  if (inLab.ok) return ok(labCopy);
  const recorded = await verify(path);
  if (recorded.ok) return ok(path);
  const cached = `${ports.layout.cache}/${cachePaths.image(digest)}`;
  if (cached !== path && (await verify(cached)).ok) return ok(cached);
  return (await ports.nodeFiles.probe(labCopy)).kind === 'absent' ? recorded : inLab;
}

/** Points the root disk of a stopped node at the lab's base image or layer. Precondition: the root disk passed inspection. */
export async function attachBaseImage(
  context: NodeContext,
  permit: Running<ActionOf<'start_vm' | 'grow_root_disk'>>,
): Promise<Result<void>> {
  const { ports } = context;
  const record = getNodeRecord(context);
  const { folder, image } = record;
  if (image === null) return ok(undefined);
  const file = ports.layout.absolute(labPaths.rootDisk(folder));
  const base = rootBackingPath(ports, record, image);
  const info = await ports.hypervisor.inspectImage(file);
  if (!info.ok) return info;
  return info.value.backingFile === base ? ok(undefined) : ports.hypervisor.setBackingFile(permit, { file, base });
}

/** Deletes the base images and frozen files that no other node instance uses. */
export async function releaseBaseImages(
  context: NodeContext,
  permit: Running<ActionOf<'remove_node_record' | 'remove_other_life'>>,
): Promise<Result<void>> {
  if (await mayHaveOrphans(context)) return ok(undefined);
  const released = await releaseFrozenFiles(context, permit);
  if (!released.ok) return released;
  const others = allInstances(context.session.state).filter(({ uuid }) => uuid !== permit.uuid);
  return context.ports.home.pruneBases(
    permit,
    usedImages(others).map(({ digest }) => digest),
  );
}

/** A node that is missing from the state can still be adopted, and may need any of the files. */
async function mayHaveOrphans({ ports, session }: NodeContext): Promise<boolean> {
  const recorded = new Set(allInstances(session.state).map(({ folder }) => folder));
  const directories = await ports.home.listNodeDirectories();
  return !directories.ok || directories.value.some(({ name }) => !recorded.has(`${labDirectories.nodes}/${name}`));
}

/** Deletes the lab's links to the frozen files that it no longer needs. Keeps all of them if a disk cannot be read. */
export async function releaseFrozenFiles(context: NodeContext, permit: Running<Action>): Promise<Result<void>> {
  const { frozen, home, hypervisor, layout, nodeFiles } = context.ports;
  const listed = await frozen.list();
  const needed = new Set(allInstances(context.session.state).flatMap(neededFrozenFiles));
  if (!listed.ok || listed.value.every((name) => needed.has(name))) return ok(undefined);
  const disks = await home.diskFiles();
  if (!disks.ok || (await mayHaveOrphans(context))) return ok(undefined);
  // A data disk can pass to another instance or be missing from the state, so the disk itself names its layer.
  for (const file of disks.value.map((disk) => layout.absolute(disk))) {
    const image = await hypervisor.inspectImage(file);
    if (image.ok) needed.add(posix.basename(image.value.backingFile ?? ''));
    else if ((await nodeFiles.probe(file)).kind !== 'absent') return ok(undefined);
  }
  return frozen.remove(
    permit,
    listed.value.filter((name) => !needed.has(name)),
  );
}

export function frozenPath({ layout }: Pick<EnginePorts, 'layout'>, name: string): string {
  return layout.absolute(labPaths.frozenFile(name));
}

/** The file on which a node's root disk is an overlay. */
export function rootBackingPath(ports: Pick<EnginePorts, 'layout'>, { origin }: NodeRecord, image: NodeImage): string {
  return origin === undefined ? baseImagePath(ports, image.digest) : frozenPath(ports, origin.rootLayer);
}

export function baseImagePath({ layout }: Pick<EnginePorts, 'layout'>, digest: string): string {
  return layout.absolute(labPaths.baseImage(digest));
}

function usedImages(records: readonly NodeRecord[]): readonly NodeImage[] {
  const images = records.filter(needsBase).flatMap(({ image }) => image ?? []);
  return [...new Map(images.map((image) => [image.digest, image])).values()];
}

/** Decided by the root disk, so that nodes destroyed in parallel do not each leave the image for the other. */
function needsBase({ phase, rootDisk }: NodeRecord): boolean {
  const root = rootDisk.state;
  return phase !== 'destroyed' && root !== 'destroyed' && !(phase === 'destroying' && root === 'pending');
}
