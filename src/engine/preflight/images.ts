// Checks that the images for new nodes and the base images of existing nodes are available and intact.
import type { NextCommand } from '../../core/errors/classes.ts';
import type { NodeName } from '../../core/base/primitives.ts';
import { fail, failure, type Failure, type FailureOf, ok, type Result } from '../../core/errors/result.ts';
import { findCatalogImage } from '../../core/image/catalog.ts';
import type { StoredImage } from '../../core/image/records.ts';
import type { Plan } from '../../core/plan/model.ts';
import { blockedBy } from '../../core/plan/planner.ts';
import type { MissingImage } from '../../core/report/schemas.ts';
import type { NodeSpec } from '../../core/spec/spec.ts';
import type { LabState } from '../../core/state/model.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { findBaseImage } from '../steps/base-images.ts';
import type { PreflightResult, PreflightRequest } from './findings.ts';
import { findLabImage, type LabImagePorts } from './lab-images.ts';

/** Verifies the cached image of every node to create, and lists the images to download or build. */
export async function findImages(
  ports: EnginePorts,
  needs: PreflightRequest,
): Promise<Result<Pick<PreflightResult, 'images' | 'missingImages'>>> {
  const bySelector = new Map<string, Result<StoredImage | null>>();
  for (const selector of new Set(needs.creates.map((spec) => spec.image))) {
    bySelector.set(selector, await findImage(ports, selector, needs.arch));
  }
  const failures = [...bySelector.values()].flatMap((each) => (each.ok ? [] : each.failures));
  failures.push(...(await checkPageSize(ports, needs)));
  const images = new Map<NodeName, StoredImage>();
  for (const spec of needs.creates) {
    const found = bySelector.get(spec.image);
    if (found?.ok !== true || found.value === null) continue;
    images.set(spec.name, found.value);
    failures.push(...checkRootDiskSize(spec, found.value));
  }
  const missingImages = [...bySelector]
    .filter(([, found]) => found.ok && found.value === null)
    .map(([selector]) => ({ selector, arch: needs.arch }));
  return failures.length === 0 ? ok({ images, missingImages }) : fail(...failures);
}

/** Returns null for an image that must first be downloaded or built. */
async function findImage(
  ports: EnginePorts,
  selector: string,
  arch: PreflightRequest['arch'],
): Promise<Result<StoredImage | null>> {
  const available = await ports.images.availability(selector, arch);
  if (!available.ok) return available;
  if (available.value.kind === 'download' || available.value.kind === 'build') return ok(null);
  const found = await ports.images.resolve(selector, arch);
  if (!found.ok) return found;
  const verified = await ports.images.verify(found.value);
  return verified.ok ? found : verified;
}

/** The arm64 kernel of EL8 uses 64 KiB pages. HVF runs it on the host's CPU, which has only 4 KiB and 16 KiB pages. */
async function checkPageSize({ hypervisor }: EnginePorts, needs: PreflightRequest): Promise<readonly Failure[]> {
  const { arch, creates, runtime } = needs;
  const image = 'el8';
  const nodes = creates.filter((spec) => findCatalogImage(spec.image)?.family.name === image).map(({ name }) => name);
  if (arch !== 'arm64' || nodes.length === 0) return [];
  // The host check reports a missing QEMU or accelerator.
  const features = await hypervisor.features(arch);
  if (!features.ok) return [];
  const selected = await hypervisor.probeAccelerator({ arch, requested: runtime.accel, features: features.value });
  return selected.ok && selected.value.accelerator === 'hvf'
    ? [failure('image_needs_emulation', { image, nodes })]
    : [];
}

function checkRootDiskSize({ name: node, rootDiskBytes: diskBytes }: NodeSpec, image: StoredImage): readonly Failure[] {
  const imageBytes = image.virtualSizeBytes;
  return diskBytes >= imageBytes
    ? []
    : [failure('image_too_large', { node, image: image.alias, imageBytes, diskBytes })];
}

/** Finds and verifies the base image of every existing node that will start. */
export async function findBaseImages(
  ports: EnginePorts,
  needs: PreflightRequest,
): Promise<Result<PreflightResult['bases']>> {
  const bases = new Map<string, string>();
  const searched = new Map<string, Result<string>>();
  const failures: Failure[] = [];
  for (const { name: node, image } of [...needs.starts, ...needs.restarts]) {
    if (image === null || bases.has(image.digest)) continue;
    const found = searched.get(image.path) ?? (await findBaseImage(ports, image));
    searched.set(image.path, found);
    if (found.ok) {
      bases.set(image.digest, found.value);
      continue;
    }
    const current = await ports.images.resolve(image.selector, needs.arch);
    const isSuperseded = current.ok && current.value.digest !== image.digest;
    const toChainFailure = (damaged: FailureOf<'image_damaged'>) =>
      failure('image_chain_broken', {
        node,
        problem: `is backed by ${damaged.file}, which ${damaged.problem}`,
        remedy: isSuperseded ? { kind: 'recreate' } : restoreRemedy(damaged),
        ...(needs.arch !== ports.resources.arch() && { foreignArch: needs.arch }),
      });
    failures.push(...found.failures.map((each) => (each.reason === 'image_damaged' ? toChainFailure(each) : each)));
  }
  return failures.length === 0 ? ok(bases) : fail(...failures);
}

function restoreRemedy({ alias, recipe }: FailureOf<'image_damaged'>): FailureOf<'image_chain_broken'>['remedy'] {
  if (recipe !== null) return { kind: 'build', recipe };
  return { kind: alias.startsWith('local-') ? 'import' : 'pull', alias };
}

/** Looks up an image offline, without writing. */
export interface ImageLookup {
  readonly images: Pick<EnginePorts['images'], 'availability'>;
  readonly resources: Pick<EnginePorts['resources'], 'arch'>;
}

/** Checks the images of the nodes that need a new root disk, and adds any blockers to the plan. */
export async function checkPlanImages(
  lookup: ImageLookup & LabImagePorts,
  plan: Plan,
  state: LabState | null,
): Promise<{ readonly plan: Plan; readonly missingImages: readonly MissingImage[] }> {
  const specs = plan.nodes
    .filter(({ action, committed }) => committed === null || action === 'recreate')
    .flatMap(({ desired }) => desired?.spec ?? []);
  const arch = plan.envelope.arch === 'native' ? lookup.resources.arch() : plan.envelope.arch;
  const missing = await findMissingImages(lookup, specs, arch);
  const inLab = new Set<string>();
  for (const { image, status } of missing.missingImages)
    if (status === 'unknown' && (await findLabImage(lookup, state, image, arch)) !== null) inLab.add(image);
  const missingImages = missing.missingImages.filter(({ image }) => !inLab.has(image));
  const refusals = missing.refusals.filter(
    ({ cause }) => cause.reason !== 'image_unknown' || !inLab.has(cause.selector),
  );
  const refused = new Set(refusals.flatMap(({ nodes }) => nodes));
  const blocked = plan.blocked.map((block): Plan['blocked'][number] => ({
    ...block,
    next: block.next.filter((next) => !recreatesAny(next, refused)),
  }));
  for (const { nodes, cause } of refusals) blocked.push({ ...blockedBy(cause), nodes });
  const nodes = plan.nodes.map((node) => (refused.has(node.name) ? { ...node, next: null } : node));
  return { plan: { ...plan, nodes, blocked }, missingImages };
}

/** A `recreate` without node names covers the whole lab. */
function recreatesAny([verb, ...names]: NextCommand, nodes: ReadonlySet<string>): boolean {
  return verb === 'recreate' && (names.length === 0 ? nodes.size > 0 : names.some((name) => nodes.has(name)));
}

interface ImageCheckResult {
  readonly missingImages: readonly MissingImage[];
  /** Why nodes cannot be created: an unknown image or an unreadable cache record. */
  readonly refusals: readonly { readonly nodes: readonly string[]; readonly cause: Failure }[];
}

/** Finds the images of these nodes that are not in the cache. */
export async function findMissingImages(
  lookup: ImageLookup,
  specs: readonly Pick<NodeSpec, 'name' | 'image'>[],
  arch: Plan['envelope']['arch'],
): Promise<ImageCheckResult> {
  const missingImages: MissingImage[] = [];
  const refusals: ImageCheckResult['refusals'][number][] = [];
  for (const image of new Set(specs.map((spec) => spec.image))) {
    const nodes = specs.filter((spec) => spec.image === image).map(({ name }) => name);
    const found = await lookup.images.availability(image, arch === 'native' ? lookup.resources.arch() : arch);
    if (!found.ok) {
      refusals.push(...found.failures.map((cause) => ({ nodes, cause })));
    } else if (found.value.kind === 'unknown') {
      const { nearest } = found.value;
      missingImages.push({ image, nodes, status: 'unknown', nearest });
      refusals.push({ nodes, cause: failure('image_unknown', { selector: image, nearest }) });
    } else if (found.value.kind !== 'cached') {
      missingImages.push({ image, nodes, status: found.value.kind, nearest: null });
    }
  }
  return { missingImages, refusals };
}
