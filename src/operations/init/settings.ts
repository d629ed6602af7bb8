// Reads the options of `init`, and gives them their defaults.
import { fail, failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import { findCatalogImage, nearestImageName } from '../../core/image/catalog.ts';
import { parseImageSelector } from '../../core/image/selector.ts';
import { readImageOverride, repeatedImage } from '../../core/manifest/image-override.ts';
import { miniImage, type PresetSettings, settingsFor } from '../../core/manifest/presets.ts';
import { checkAddresses } from '../../core/manifest/validate.ts';
import { variables } from '../../core/manifest/variables.ts';
import { overlaps } from '../../core/network/bridge.ts';
import { ipv4Octets } from '../../core/spec/units.ts';
import type { OperationContext } from '../../lab/context.ts';
import { downloadedImage } from '../../lab/default-image.ts';
import type { InitRequest } from './new-manifest.ts';

const noPosition = { file: '', line: 1, column: 1 };

/** For a host that routes the default subnet. A VPN may route a whole private range, so each range has an entry. */
const spareNetworks = ['10.210.10', '172.30.30', '192.168.156'];

/** The default image of every preset. */
export function projectImage({ env }: OperationContext, preferred = downloadedImage): Result<string> {
  const override = readImageOverride(env);
  return override.ok ? ok(repeatedImage(env) ?? preferred) : override;
}

/** The options outrank `preferred`, which outranks the defaults of every image except the mini image. */
export async function readSettings(
  request: InitRequest,
  context: OperationContext,
  chooseImage: () => Result<string>,
  preferred: Partial<PresetSettings> = {},
): Promise<Result<PresetSettings>> {
  const requested = request.image.at(-1) ?? null;
  const selected = requested === null ? chooseImage() : ok(requested);
  if (!selected.ok) return selected;
  const image = selected.value.toLowerCase();
  const imageBytes = await checkImage(context, image);
  if (!imageBytes.ok) return imageBytes;
  const sizes = sizeOptions(request);
  if (!sizes.ok) return sizes;
  const ports = context.readOnlyPorts();
  const routes = ports.ok ? ports.value.routing.routes() : [];
  const isFree = (network: string): boolean => !routes.some((route) => overlaps(route, `${network}.0/24`));
  const defaults = { ...settingsFor(image, imageBytes.value), ...(image !== miniImage && preferred) };
  return ok({
    ...defaults,
    cpus: sizes.value.cpus ?? defaults.cpus,
    memoryBytes: sizes.value.memoryBytes ?? defaults.memoryBytes,
    network: sizes.value.network ?? [defaults.network, ...spareNetworks].find(isFree) ?? defaults.network,
  });
}

export function sizeOptions(
  request: InitRequest,
): Result<{ cpus: number | null; memoryBytes: number | null; network: string | null }> {
  const option = <T>(
    name: 'cpu' | 'mem' | 'cidr',
    parse: (text: string) => T | undefined,
    expected: string,
  ): Result<T | null> => {
    const text = request[name];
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
  return ok({ cpus: cpus.value, memoryBytes: memory.value, network: network.value });
}

/** Returns the virtual size of a known image. It is 0 for a local image that has yet to be built or imported. */
export async function checkImage(context: OperationContext, image: string): Promise<Result<number>> {
  if (image === miniImage) return ok(0);
  const selector = parseImageSelector(image);
  if (selector?.kind === 'local' || selector?.kind === 'checksum') {
    const ports = context.readOnlyPorts();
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
