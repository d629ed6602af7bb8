// Builds the manifest of `init dev` and `init --share`, which `up` also offers to write.
import { availableParallelism, userInfo } from 'node:os';
import { dirname, relative } from 'node:path';
import { directories } from '../api/compose.ts';
import { downloadedImage } from '../api/default-image.ts';
import { noServer, requestedServer } from '../api/remote/locate.ts';
import { findCheckout } from '../api/selection/project.ts';
import { ok, type Result } from '../core/errors/result.ts';
import { readImageOverride, repeatedImage } from '../core/manifest/image-override.ts';
import { type PresetSettings, projectManifest, sizesForHost } from '../core/manifest/presets.ts';
import { type Invocation, usageError } from './command.ts';
import { type NewManifest, readSettings } from './init-settings.ts';

const unsharedNote =
  'note: the node shares no directory. That needs a local lab, and a Git checkout that does not hold your home directory';

export async function manifestOfProject(invocation: Invocation, path: string): Promise<Result<NewManifest>> {
  const isDev = invocation.arguments[0] === 'dev';
  if ((invocation.arguments.length > 0 && !isDev) || invocation.options['from'] !== undefined)
    return usageError(
      `${isDev ? 'the preset dev' : '--share'} writes its own manifest, so it takes no other preset and no --from`,
    );
  const settings = await readSettings(invocation, () => projectImage(invocation), await fittingSizes(invocation));
  if (!settings.ok) return settings;
  const shared = sharedCheckout(invocation);
  const sharedDirectory = shared === null ? null : relative(directories.realPath(dirname(path)), shared) || '.';
  return ok({
    text: projectManifest({ ...settings.value, user: userName(), sharedDirectory, loginShell: isDev }),
    origin: 'one node',
    exit: 0,
    json: { template: isDev ? 'dev' : 'single' },
    lines: shared === null ? [unsharedNote] : [],
  });
}

export function projectImage({ env }: Invocation): Result<string> {
  const override = readImageOverride(env);
  return override.ok ? ok(repeatedImage(env) ?? downloadedImage) : override;
}

/** A server cannot mount a directory of this machine. */
export function sharedCheckout(invocation: Invocation): string | null {
  return isForServer(invocation) ? null : findCheckout(invocation);
}

/** The selected lab does not decide this, because it may be that of another project. */
function isForServer({ global, env }: Invocation): boolean {
  const server = requestedServer(global.remote ?? null, env);
  return server.ok && (server.value ?? noServer) !== noServer;
}

async function fittingSizes(invocation: Invocation): Promise<Partial<PresetSettings>> {
  const ports = invocation.readOnlyPorts();
  if (!ports.ok || isForServer(invocation)) return {};
  const { resources } = await ports.value.inspection();
  const { totalBytes, belowLimitBytes = totalBytes } = resources.memory();
  return sizesForHost(availableParallelism(), Math.min(totalBytes, belowLimitBytes));
}

/** Empty without a passwd entry. */
function userName(): string {
  try {
    return userInfo().username;
  } catch {
    return '';
  }
}
