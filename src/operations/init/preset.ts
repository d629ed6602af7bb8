// Builds the manifest of a fixed preset, with defaults that fit the image.
import { ok, type Result } from '../../core/errors/result.ts';
import { presetManifest } from '../../core/manifest/presets.ts';
import type { OperationContext } from '../../lab/context.ts';
import type { InitRequest, NewManifest } from './new-manifest.ts';
import { projectImage, readSettings } from './settings.ts';
import { presetNames } from './spec.ts';

export interface PresetSource {
  readonly kind: 'preset';
  readonly name: string;
  readonly image: string;
}

export async function manifestOfPreset(
  request: InitRequest,
  context: OperationContext,
): Promise<Result<NewManifest<PresetSource>>> {
  const name = presetNames.find((each) => each === request.preset) ?? 'single';
  const settings = await readSettings(request, context, () => projectImage(context));
  if (!settings.ok) return settings;
  return ok({
    text: presetManifest(name, settings.value),
    source: { kind: 'preset', name, image: settings.value.image },
  });
}
