// Chooses the image for a manifest or a boot check that names none.
import { ok, type Result } from '../core/errors/result.ts';
import { miniImage } from '../core/manifest/presets.ts';
import { isInstalled } from './compose.ts';
import type { LabLocation, ReadOnlyPorts } from './environment.ts';

export const downloadedImage = 'u24';

/** A boot check prefers mini if the host can build it or has it cached. */
export async function bootCheckImage(
  env: LabLocation['env'],
  openPorts: () => Result<ReadOnlyPorts>,
): Promise<Result<string>> {
  if (canBuildMini(env)) return ok(miniImage);
  const ports = openPorts();
  if (!ports.ok) return ports;
  const { images, resources } = await ports.value.inspection();
  const found = await images.availability(miniImage, resources.arch());
  return ok(found.ok && found.value.kind === 'cached' ? miniImage : downloadedImage);
}

/** Checks only for apt, because `paddock setup` can then install the recipe's other tools. */
function canBuildMini(env: LabLocation['env']): boolean {
  return process.platform === 'linux' && ['apt-get', 'apt-cache', 'dpkg-deb'].every((tool) => isInstalled(env, tool));
}
