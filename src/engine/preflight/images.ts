// Checks that the images for new nodes and the base images of existing nodes are available and intact.
import type { NodeName } from '../../core/base/primitives.ts';
import { groupBy } from '../../core/base/primitives.ts';
import { fail, failure, type Failure, type FailureOf, ok, type Result } from '../../core/errors/result.ts';
import { findCatalogImage } from '../../core/image/catalog.ts';
import type { StoredImage } from '../../core/image/records.ts';
import type { MissingImage } from '../../core/report/schemas.ts';
import type { Envelope, NodeSpec } from '../../core/spec/spec.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { findBaseImage } from '../steps/base-images.ts';
import type { Check, PlanCheckPorts, PreflightResult, PreflightRequest } from './findings.ts';

export const checkImageChoice: Check = {
  name: 'image choice',
  needs: 'a known image that fits every new root disk',
  inPlan: true,
  run: async ({ images }, { creates, arch }) => {
    const failures: Failure[] = [];
    for (const [selector, specs] of groupBy(creates, ({ image }) => image)) {
      const found = await images.availability(selector, arch);
      if (!found.ok) failures.push(...found.failures);
      else if (found.value.kind === 'cached') failures.push(...checkRootDiskSizes(specs, found.value.image));
      else if (found.value.kind === 'unknown')
        failures.push(failure('image_unknown', { selector, nearest: found.value.nearest }));
    }
    return failures;
  },
};

/** Verifies the cached image of every node to create, and lists the images to download or build. */
export async function findImages(
  ports: EnginePorts,
  needs: PreflightRequest,
): Promise<Result<Pick<PreflightResult, 'images' | 'missingImages'>>> {
  const { creates, arch } = needs;
  const images = new Map<NodeName, StoredImage>();
  const missingImages: PreflightResult['missingImages'][number][] = [];
  const failures: Failure[] = [];
  for (const [selector, specs] of groupBy(creates, ({ image }) => image)) {
    const found = await ports.images.availability(selector, arch);
    // `checkImageChoice` reports an image that cannot be obtained.
    if (!found.ok || found.value.kind !== 'cached') {
      missingImages.push({ selector, arch });
      continue;
    }
    const image = await ports.images.resolve(selector, arch);
    if (!image.ok) return image;
    const verified = await ports.images.verify(image.value);
    if (!verified.ok) failures.push(...verified.failures);
    for (const { name } of specs) images.set(name, image.value);
  }
  failures.push(...(await checkPageSize(ports, needs)));
  return failures.length === 0 ? ok({ images, missingImages }) : fail(...failures);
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

function checkRootDiskSizes(specs: readonly NodeSpec[], stored: StoredImage): readonly Failure[] {
  const { alias: image, virtualSizeBytes: imageBytes } = stored;
  return specs
    .filter(({ rootDiskBytes }) => rootDiskBytes < imageBytes)
    .map((spec) => failure('image_too_large', { node: spec.name, image, imageBytes, diskBytes: spec.rootDiskBytes }));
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

/** Finds the images of these nodes that are not in the cache. */
export async function findMissingImages(
  { images, resources }: Pick<PlanCheckPorts, 'images' | 'resources'>,
  specs: readonly Pick<NodeSpec, 'name' | 'image'>[],
  arch: Envelope['arch'],
): Promise<readonly MissingImage[]> {
  const missing: MissingImage[] = [];
  for (const [image, users] of groupBy(specs, (spec) => spec.image)) {
    const found = await images.availability(image, arch === 'native' ? resources.arch() : arch);
    if (!found.ok || found.value.kind === 'cached') continue;
    const nearest = found.value.kind === 'unknown' ? found.value.nearest : null;
    missing.push({ image, nodes: users.map(({ name }) => name), status: found.value.kind, nearest });
  }
  return missing;
}
