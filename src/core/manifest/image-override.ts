// `--image` and PADDOCK_IMAGE, which replace the default image of a manifest.
import { ok, type Result, usageError } from '../errors/result.ts';
import { boxAdvice } from '../image/boxes.ts';
import { type ImageSelector, normalizeImage, parseImageSelector } from '../image/selector.ts';
import type { Notify } from './diagnostics.ts';
import type { Host } from './hosts.ts';
import type { ResolvedNode } from './model.ts';

export const imageVariable = 'PADDOCK_IMAGE';

/** Returns null if there is no override. An empty value is an error, because a matrix would test the wrong system. */
export function readImageOverride(env: { readonly [name: string]: string | undefined }): Result<ImageSelector | null> {
  const text = env[imageVariable]?.trim();
  if (text === undefined) return ok(null);
  if (text === '') return usageError(`${imageVariable} is set but empty; unset it, or name an image`);
  // The message leaves out a URL, which can hold credentials.
  if (text.includes('://'))
    return usageError(`--image and ${imageVariable} take no URL; add the image with image import`);
  const selector = parseImageSelector(text) ?? parseImageSelector(text.toLowerCase());
  const advice = boxAdvice(text);
  if (selector !== null && advice === null) return ok(selector);
  const rule = advice ?? 'expected an image name such as u24, ubuntu:24.04, el9@9.6 or local-mini';
  return usageError(`--image or ${imageVariable} is ${JSON.stringify(text)}: ${rule}`);
}

/** A node that inherits the default image also loses its `vm_version`, which numbers the builds of that image. */
export function overrideImage(node: ResolvedNode, { vars }: Host, image: string | undefined): ResolvedNode {
  if (image === undefined || vars.depthOf('vm_image') > 0) return node;
  return { ...node, spec: { ...node.spec, image }, ownImage: false };
}

export function checkOverrideUsed(nodes: readonly ResolvedNode[], image: string | undefined, notify: Notify): void {
  const [first] = nodes;
  if (image === undefined || first === undefined || nodes.some(({ ownImage }) => !ownImage)) return;
  const message = `--image ${imageArgument(image)} has no effect, because every node gets vm_image from its host or group. Move vm_image to all.vars`;
  notify({ level: 'warning', reason: 'image_override_unused', at: first.at, message });
}

/** The value of `--image` that suggested commands repeat, because the variable may be set for one command only. */
export function repeatedImage(env: Parameters<typeof readImageOverride>[0]): string | undefined {
  const read = readImageOverride(env);
  return read.ok && read.value !== null ? imageArgument(normalizeImage(read.value, null)) : undefined;
}

/** The shortest value of `--image` that gives a normalized selector. */
export function imageArgument(image: string): string {
  return image.replace(/:stable$/u, '');
}
