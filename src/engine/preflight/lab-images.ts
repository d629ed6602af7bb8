// An imported lab has base images that the image cache never had. They stand in for an image that cannot be obtained.
// An archive is untrusted and a converted image has lost its checksum, so such a copy comes last, and stays in its lab.
import { type Failure, ok } from '../../core/errors/result.ts';
import type { StoredImage } from '../../core/image/records.ts';
import type { LabState } from '../../core/state/model.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { ImageStore } from '../../ports/images.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { baseImagePath } from '../steps/base-images.ts';
import type { PlanCheckPorts } from './findings.ts';

type LabImagePorts = Pick<PlanCheckPorts, 'layout' | 'nodeFiles' | 'images'>;
type Arch = StoredImage['arch'];
type LabImage = Omit<StoredImage, 'virtualSizeBytes'>;

/** The image store for one command. It answers with the lab's copy once an image is unknown or could not be fetched. */
export function withLabImages(ports: EnginePorts, state: LabState | null): ImageStore {
  const { images, hypervisor, events } = ports;
  const copies = new Map<string, StoredImage>();
  const substitute = async (selector: string, arch: Arch, causes: readonly Failure[]): Promise<StoredImage | null> => {
    const copy = await findLabImage(ports, state, selector, arch);
    if (copy === null || !(await images.verify(copy)).ok) return null;
    const info = await hypervisor.inspectImage(copy.file);
    if (!info.ok) return null;
    // Preflight checks run in parallel.
    if (!copies.has(selector))
      events.emit({ kind: 'warning', node: null, warning: warning('lab_image_used', { image: selector, causes }) });
    const image = { ...copy, virtualSizeBytes: info.value.virtualSizeBytes };
    copies.set(selector, image);
    return image;
  };
  const availability: ImageStore['availability'] = async (selector, arch) => {
    const found = await images.availability(selector, arch);
    const isUnknown = found.ok && found.value.kind === 'unknown';
    const image = copies.get(selector) ?? (isUnknown ? await substitute(selector, arch, []) : null);
    return image === null ? found : ok({ kind: 'cached', image });
  };
  return {
    ...images,
    availability,
    async resolve(selector, arch) {
      const found = await images.resolve(selector, arch);
      if (found.ok) return found;
      await availability(selector, arch);
      const image = copies.get(selector);
      return image === undefined ? found : ok(image);
    },
    async ensure(selector, arch, request) {
      const fetched = await images.ensure(selector, arch, request);
      if (fetched.ok || request.signal.aborted) return fetched;
      const image = await substitute(selector, arch, fetched.failures);
      return image === null ? fetched : ok(image);
    },
  };
}

/** The image store for a plan. Only qemu-img knows the size of the lab's copy, so the copy fits every root disk. */
export function withUnverifiedLabImages(ports: LabImagePorts, state: LabState | null): PlanCheckPorts['images'] {
  const availability: ImageStore['availability'] = async (selector, arch) => {
    const found = await ports.images.availability(selector, arch);
    const copy = found.ok && found.value.kind === 'unknown' ? await findLabImage(ports, state, selector, arch) : null;
    return copy === null ? found : ok({ kind: 'cached', image: { ...copy, virtualSizeBytes: 0 } });
  };
  return { ...ports.images, availability };
}

/** Finds the base image of a node that was made from an image of this name. Does not read the file. */
export async function findLabImage(
  ports: LabImagePorts,
  state: LabState | null,
  selector: string,
  arch: Arch,
): Promise<LabImage | null> {
  for (const { name, spec, image, machine, createdAt } of Object.values(state?.nodes ?? {})) {
    if (spec.image !== selector || image === null || machine?.arch !== arch) continue;
    const file = baseImagePath(ports, image.digest);
    const missing = await ports.nodeFiles.missing([file]);
    if (!missing.ok || missing.value.length > 0) continue;
    const description = { origin: `the base image of ${name}`, addedAt: createdAt, shareTransports: null };
    return { alias: selector, arch, file, digest: image.digest, boot: machine.firmware, ...description };
  }
  return null;
}
