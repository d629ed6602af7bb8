// `init --from` for an Ansible inventory: merges the options with those of an earlier run, and converts it.
import { dirname, relative, resolve } from 'node:path';
import type { Internet } from '../../convert/inventory/internet.ts';
import type { InventoryConversion, InventoryConversionRequest } from '../../convert/inventory/placement.ts';
import { all, ok, type Result, usageError } from '../../core/errors/result.ts';
import { repeatedImage } from '../../core/manifest/image-override.ts';
import { packagesEntry } from '../../core/network/destinations.ts';
import { canonicalJson } from '../../core/spec/spec.ts';
import type { OperationContext } from '../../lab/context.ts';
import { type ConversionOptions, readStamp, withStamp } from '../../lab/conversion-stamp.ts';
import { convertInventory, loadListing, readCertificateScript } from '../../lab/convert-inventory.ts';
import { pathExists } from '../../lab/convert.ts';
import { downloadedImage } from '../../lab/default-image.ts';
import { resolvePath } from '../../lab/working-directory.ts';
import { internetOption } from './internet.ts';
import type { InitRequest, NewManifest } from './new-manifest.ts';
import { checkImage, sizeOptions } from './settings.ts';
import { givenOptions } from './spec.ts';

export interface InventorySource extends InventoryConversion {
  readonly kind: 'inventory';
  /** An absolute path, or `-`. */
  readonly from: string;
  /** Null if the user has chosen the image. */
  readonly assumedImage: string | null;
  readonly isRehearsal: boolean;
  /** The options that cannot change an existing manifest, because it may have edits. */
  readonly ignored: readonly string[];
}

/** The paths are absolute. */
export async function manifestOfInventory(
  typed: InitRequest,
  context: OperationContext,
  paths: Readonly<Record<'from' | 'manifest', string>>,
): Promise<Result<NewManifest<InventorySource>>> {
  const [misplaced] = givenOptions(typed, ['provider', 'env']);
  if (misplaced !== undefined) return usageError(`--${misplaced} applies only to a Vagrantfile`);
  const listing = await loadListing(context.environment, { from: paths.from, isStdin: typed.from === '-' });
  if (!listing.ok) return listing;
  return convert(typed, context, { ...paths, listing: listing.value });
}

async function convert(
  typed: InitRequest,
  context: OperationContext,
  paths: Pick<InventoryConversionRequest, 'from' | 'manifest' | 'listing'>,
): Promise<Result<NewManifest<InventorySource>>> {
  const stamp = readStamp(paths.manifest);
  const earlier = stamp?.isEdited === false ? stamp.options : null;
  // Overrides are an edit, after which the user repeats the command to check the same hosts.
  const { from = '', limit = [], rehearsal } = stamp?.options ?? {};
  const options = mergeOptions(typed, context, paths, earlier ?? (rehearsal === undefined ? null : { from, limit }));
  if (!options.ok) return options;
  const request = { ...typed, ...requestOf(options.value) };
  const replaces = earlier !== null && canonicalJson(earlier) !== canonicalJson(options.value);
  const isRehearsal = 'rehearsal' in options.value;
  const access = internetOption(request.internet);
  if (!access.ok) return access;
  const [requested = null] = request.image;
  const image = requested ?? downloadedImage;
  const [sizes, imageBytes, ports] = [sizeOptions(request), await checkImage(context, image), context.readOnlyPorts()];
  if (!sizes.ok) return sizes;
  if (!imageBytes.ok) return imageBytes;
  if (!ports.ok) return ports;
  const converted = await convertInventory(
    { env: context.env, cwd: context.cwd ?? dirname(paths.manifest), ports: ports.value },
    {
      ...paths,
      ...sizes.value,
      image,
      imageBytes: imageBytes.value,
      replaces,
      isRehearsal,
      internet: isRehearsal ? withPackages(access.value ?? []) : (access.value ?? undefined),
      playbooks: request.playbook.map((path) => resolve(dirname(paths.manifest), path)),
      limit: request.limit.join(','),
    },
  );
  if (!converted.ok) return converted;
  const { text, run, needsCertificateScript } = converted.value;
  const source: InventorySource = {
    ...converted.value,
    kind: 'inventory',
    from: typed.from === '-' ? '-' : paths.from,
    assumedImage: requested === null ? image : null,
    isRehearsal,
    ignored: earlier === null ? givenOptions(typed, ['image', 'cpu', 'mem']) : [],
  };
  if (run === undefined) return ok({ text: null, source });
  const companions = needsCertificateScript === true ? [readCertificateScript()] : [];
  return ok({ text: withStamp(text, options.value), replaces, companions, source });
}

function requestOf(options: ConversionOptions): Partial<InitRequest> {
  const list = (name: keyof InitRequest): readonly string[] => [options[name] ?? []].flat();
  const lists = { image: list('image'), limit: list('limit'), playbook: list('playbook'), internet: list('internet') };
  return { ...lists, cpu: list('cpu')[0] ?? null, mem: list('mem')[0] ?? null, cidr: list('cidr')[0] ?? null };
}

function withPackages(internet: Internet): Internet {
  return typeof internet === 'boolean' ? internet : [...new Set([packagesEntry, ...internet])];
}

/** An omitted option keeps its earlier value. A limit belongs to its inventory. */
function mergeOptions(
  request: InitRequest,
  context: OperationContext,
  paths: Readonly<Record<'from' | 'manifest', string>>,
  earlier: ConversionOptions | null,
): Result<ConversionOptions> {
  const playbooks = all(request.playbook.map((path) => resolvePath(context, path)));
  if (!playbooks.ok) return playbooks;
  const internet = internetOption(request.internet);
  if (!internet.ok) return internet;
  const locate = (path: string): string => relative(dirname(paths.manifest), path) || '.';
  // An existing manifest changes its kind only on request, because that can change its nodes.
  const rehearsal = request.rehearsal ?? (pathExists(paths.manifest) ? null : true);
  const given = {
    from: locate(paths.from),
    image: request.image.at(-1)?.toLowerCase() ?? earlier?.['image'] ?? repeatedImage(context.env) ?? null,
    cpu: request.cpu,
    mem: request.mem,
    cidr: request.cidr,
    limit: request.limit,
    playbook: playbooks.value.map(locate),
    internet: [internet.value ?? []].flat().map(String),
    rehearsal: rehearsal === true ? 'true' : null,
  };
  const merged = { ...earlier };
  if (merged['from'] !== given.from) delete merged['limit'];
  if (rehearsal === false) delete merged['rehearsal'];
  // Full internet access must not survive a request for a rehearsal unnoticed.
  if (given.rehearsal !== null && String(merged['internet']) === 'true') delete merged['internet'];
  for (const [name, value] of Object.entries(given)) if (value !== null && value.length > 0) merged[name] = value;
  return ok(merged);
}
