// Converts the options of `init` to settings for the manifest preset.
import { defaultImage } from '../api/default-image.ts';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import { findCatalogImage, nearestImageName } from '../core/image/catalog.ts';
import { miniImage, settingsFor, type PresetSettings } from '../core/manifest/presets.ts';
import { checkAddresses } from '../core/manifest/validate.ts';
import { variables } from '../core/manifest/variables.ts';
import { parseImageSelector } from '../core/image/selector.ts';
import { ipv4Octets } from '../core/spec/units.ts';
import { type Invocation, usageError } from './command.ts';
import { textOption } from './options.ts';

const noPosition = { file: '', line: 1, column: 1 };

/** The preset settings for the options of `init`, with defaults that fit the image. */
export async function initSettings(invocation: Invocation): Promise<Result<PresetSettings>> {
  const requested = textOption(invocation, 'image');
  const selected = requested === null ? await defaultImage(invocation.env, invocation.readOnlyPorts) : ok(requested);
  if (!selected.ok) return selected;
  const image = selected.value.toLowerCase();
  const imageBytes = await imageSize(invocation, image);
  if (!imageBytes.ok) return imageBytes;
  const defaults = settingsFor(image, imageBytes.value);
  const option = <T>(name: string, parse: (text: string) => T | undefined, expected: string): Result<T | null> => {
    const text = textOption(invocation, name);
    const value = text === null ? null : parse(text);
    if (value !== undefined) return ok(value);
    return usageError(`--${name} ${JSON.stringify(text)}: expected ${expected}`);
  };
  const cpus = option('cpu', (text) => parseAs('vm_cpu', text), 'a whole number from 1 to 255');
  if (!cpus.ok) return cpus;
  const memory = option(
    'mem',
    (text) => parseAs('vm_mem', text),
    'a size such as 4GiB, from 128MiB to 16TiB in steps of 2MiB',
  );
  if (!memory.ok) return memory;
  const network = option('cidr', parseNetwork, 'a private /24 network other than 10.0.2.0/24, such as 10.20.30.0/24');
  if (!network.ok) return network;
  return ok({
    ...defaults,
    cpus: cpus.value ?? defaults.cpus,
    memoryBytes: memory.value ?? defaults.memoryBytes,
    network: network.value ?? defaults.network,
  });
}

/** The virtual size of an image. It is 0 for a local image that has yet to be built or imported. */
async function imageSize(invocation: Invocation, image: string): Promise<Result<number>> {
  if (image === miniImage) return ok(0);
  const selector = parseImageSelector(image);
  if (selector?.kind === 'local' || selector?.kind === 'checksum') {
    const ports = invocation.readOnlyPorts();
    if (!ports.ok) return ports;
    const { images, resources } = await ports.value.inspection();
    const stored = await images.resolve(image, resources.arch());
    return ok(stored.ok ? stored.value.virtualSizeBytes : 0);
  }
  const found = selector === null ? null : findCatalogImage(image);
  if (found !== null) return ok(found.family.virtualSizeBytes);
  return fail(
    failure('image_unknown', { selector: image, nearest: nearestImageName(image, [miniImage, 'local-debian']) }),
  );
}

/** Reads an option with the reader of its manifest variable, so that both accept the same values. */
function parseAs(variable: 'vm_cpu' | 'vm_mem', text: string): number | undefined {
  const ignore = (): void => undefined;
  return variables[variable].read(
    { kind: 'scalar', text, style: 'quoted', tag: null, offset: 0, size: 1 },
    { subject: 'init', variable, locate: () => noPosition, report: ignore, notify: ignore },
  );
}

function parseNetwork(cidr: string): string | undefined {
  const network = /^(.+)\.0\/24$/.exec(cidr)?.[1];
  if (network === undefined) return undefined;
  const address = `${network}.10`;
  return ipv4Octets(address) !== null && checkAddresses([{ address, at: noPosition }]).length === 0
    ? network
    : undefined;
}
