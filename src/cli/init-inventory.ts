// `init --from` for an Ansible inventory: reads the options, converts it and describes the result.
import { dirname } from 'node:path';
import { convertInventory } from '../api/convert-inventory.ts';
import { downloadedImage } from '../api/default-image.ts';
import { findingLines, findingsJson } from '../convert/findings.ts';
import type { InventoryConversion } from '../convert/inventory/translate.ts';
import { exitCodes } from '../core/errors/classes.ts';
import { ok, type Result } from '../core/errors/result.ts';
import { type Invocation, usageError } from './command.ts';
import { checkImage, type NewManifest, sizeOptions } from './init-settings.ts';
import { listOption, resolvePath, textOption } from './options.ts';
import { repeatedImage } from '../core/manifest/image-override.ts';

/** The paths are absolute. */
export async function manifestOfInventory(
  invocation: Invocation,
  paths: Readonly<Record<'from' | 'manifest', string>>,
): Promise<Result<NewManifest>> {
  const misplaced = ['provider', 'env'].find((option) => invocation.options[option] !== undefined);
  if (misplaced !== undefined) return usageError(`--${misplaced} applies only to a Vagrantfile`);
  const requested = listOption(invocation, 'image').at(-1)?.toLowerCase() ?? repeatedImage(invocation.env);
  const image = requested ?? downloadedImage;
  const named = textOption(invocation, 'playbook');
  const playbook = named === null ? ok(undefined) : resolvePath(invocation, named);
  const [sizes, imageBytes, ports] = [
    sizeOptions(invocation),
    await checkImage(invocation, image),
    invocation.readOnlyPorts(),
  ];
  if (!playbook.ok) return playbook;
  if (!sizes.ok) return sizes;
  if (!imageBytes.ok) return imageBytes;
  if (!ports.ok) return ports;
  const converted = await convertInventory(
    { env: invocation.env, cwd: invocation.cwd ?? dirname(paths.manifest), ports: ports.value },
    {
      ...paths,
      ...sizes.value,
      image,
      imageBytes: imageBytes.value,
      playbook: playbook.value,
      limit: listOption(invocation, 'limit').join(','),
    },
  );
  if (!converted.ok) return converted;
  const notes =
    requested === undefined
      ? [`note: an inventory names no system, so the nodes use ${image}. To change that, edit vm_image`]
      : [];
  return ok(describe(converted.value, paths.from, notes));
}

function describe(
  { exists, text, machines, step, findings }: InventoryConversion,
  from: string,
  notes: readonly string[],
): NewManifest {
  const differences = findingLines(findings, 'behavior');
  const complete = differences.length === 0 && !(exists && text !== '');
  const nodes = `${machines.length} ${machines.length === 1 ? 'node' : 'nodes'}`;
  const exit = complete ? 0 : exitCodes.partial;
  const json = { from, complete, written: !exists, machines, findings: findingsJson(findings) };
  const lines = [
    ...findingLines(findings, 'note'),
    ...differences,
    ...(differences.length === 0 ? [] : ['Review the lines that start with "differs" before you run a playbook.']),
  ];
  if (!exists) {
    const afterUp = step === undefined ? [] : [['provision', '--step', step]];
    return { text, origin: `${nodes}, from the inventory`, exit, json, lines: [...notes, ...lines], afterUp };
  }
  if (text !== '') lines.push('Add these lines to the same sections of the manifest:', ...text.trimEnd().split('\n'));
  return {
    text: null,
    origin: machines.length === 0 ? 'no new hosts' : `it lacks ${nodes}`,
    exit,
    json: { ...json, additions: text },
    lines,
  };
}
