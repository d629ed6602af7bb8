// Recognizes an image that was committed from a node.
import type { MachineRecord, NodeImage } from '../../core/state/model.ts';
import type { EnginePorts } from '../runtime/ports.ts';

export const originPrefix = 'committed from node ';

/** True if the image was made from a node, or is a local image that has left the cache and so cannot be checked. */
export async function mayBeCommitted(
  images: EnginePorts['images'],
  { selector }: NodeImage,
  arch: MachineRecord['arch'],
): Promise<boolean> {
  if (!selector.startsWith('local-')) return false;
  const image = await images.resolve(selector, arch);
  return image.ok
    ? image.value.origin.startsWith(originPrefix)
    : image.failures.some(({ reason }) => reason === 'image_unknown');
}
