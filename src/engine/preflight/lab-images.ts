// An imported lab has base images that the image cache never had.
import type { Failure } from '../../core/errors/result.ts';
import { isChecksum } from '../../core/image/selector.ts';
import type { LabState } from '../../core/state/model.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { EnginePorts } from '../runtime/ports.ts';

export interface LabImagePorts extends Pick<EnginePorts, 'layout'> {
  readonly nodeFiles: Pick<EnginePorts['nodeFiles'], 'missing'>;
}

/** Adds the lab's own copy of an unknown image to the failure, so that it can suggest an import. */
export async function withLabCopy(
  ports: LabImagePorts,
  state: LabState | null,
  arch: 'amd64' | 'arm64',
  cause: Failure,
): Promise<Failure> {
  if (cause.reason !== 'image_unknown' || !(cause.selector.startsWith('local-') || isChecksum(cause.selector)))
    return cause;
  for (const { spec, image, machine } of Object.values(state?.nodes ?? {})) {
    if (spec.image !== cause.selector || image === null || machine?.arch !== arch) continue;
    // The copy of a raw image was converted, so it no longer has the checksum.
    if (isChecksum(spec.image) && image.digest !== spec.image) continue;
    const file = ports.layout.absolute(labPaths.baseImage(image.digest));
    const missing = await ports.nodeFiles.missing([file]);
    if (missing.ok && missing.value.length === 0) return { ...cause, labCopy: { file, arch, boot: machine.firmware } };
  }
  return cause;
}
