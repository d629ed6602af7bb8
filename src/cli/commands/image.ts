// The `image` subcommands, which manage the image cache.
import { basename, isAbsolute, resolve } from 'node:path';
import { operations } from '../../api/operations.ts';
import { fail, failure, type Failure, type Result } from '../../core/errors/result.ts';
import type { StoredImage } from '../../core/image/records.ts';
import type { FetchRequest, ImageStore, ImageUpdate } from '../../ports/images.ts';
import {
  imageCachedText,
  catalogJson,
  cleanupText,
  imageJson,
  imageInfoJson,
  imageInfoText,
  imageListText,
  imageUpdateText,
} from '../../ui/images.ts';
import { type Output, success } from '../../ui/outcomes.ts';
import { type Command, type CommandResult, type Invocation, usageError } from '../command.ts';
import { nodeArgument, requestedArch, textOption } from '../options.ts';

interface ImageInvocation extends Invocation {
  readonly images: ImageStore;
  readonly arch: StoredImage['arch'];
  readonly hostArch: StoredImage['arch'];
  readonly fetchRequest: FetchRequest;
}

const imageArgument = {
  name: 'image',
  required: true,
  variadic: true,
  description: 'Image name, such as u24, debian:13 or el9@9.6',
};

const archOption = { flags: '--arch <arch>', description: 'amd64 or arm64 (default: the architecture of this host)' };

const forceOption = {
  flags: '--force',
  description: 'Also delete files cached by Paddock 0.1, which its labs may still need',
};

const list: Command = {
  name: 'image list',
  summary: 'List cached images, templates and images that can be pulled',
  arguments: [],
  options: [],
  examples: ['paddock image list', 'paddock image list --json'],
  run: withImages(async ({ images }) =>
    outcome(await images.list(), (listing) => ({
      json: {
        images: listing.images.map((image) => ({ ...imageJson(image), problem: image.problem })),
        damagedRecords: listing.damagedRecords,
        templates: listing.templates,
        catalog: catalogJson(),
      },
      text: imageListText(listing),
    })),
  ),
};

const info: Command = {
  name: 'image info',
  summary: 'Show the source, digest and size of an image',
  arguments: [{ ...imageArgument, variadic: false }],
  options: [archOption],
  examples: ['paddock image info u24'],
  run: withImages(async ({ images, arch, arguments: [selector = ''] }) => {
    const found = await images.availability(selector, arch);
    if (!found.ok) return found;
    if (found.value.kind === 'unknown')
      return fail(failure('image_unknown', { selector, nearest: found.value.nearest }));
    const image = imageInfoJson(found.value, arch);
    return success({ json: { image }, text: imageInfoText(image) });
  }),
};

const pull: Command = {
  name: 'image pull',
  summary: 'Download images that are not in the cache',
  arguments: [imageArgument],
  options: [archOption],
  examples: ['paddock image pull u24', 'paddock image pull debian:13 rocky9 --arch arm64'],
  showsProgress: true,
  run: withImages(async ({ images, arch, hostArch, fetchRequest, signal, arguments: selectors }) => {
    const results: Result<StoredImage>[] = [];
    for (const selector of selectors) {
      results.push(await images.ensure(selector, arch, fetchRequest));
      if (signal.aborted) break;
    }
    return batchOutcome(results, (pulled) => ({
      json: { images: pulled.map(imageJson) },
      text: pulled.map((image) => imageCachedText(image, hostArch)).join('\n'),
    }));
  }),
};

const update: Command = {
  name: 'image update',
  summary: 'Download the latest builds of images',
  details: 'Only new nodes use the new builds. Existing nodes do not change.',
  arguments: [{ ...imageArgument, required: false, description: 'Images to update (default: all downloaded images)' }],
  options: [archOption],
  examples: ['paddock image update', 'paddock image update u24'],
  showsProgress: true,
  run: withImages(async ({ images, arch, fetchRequest, signal, options, arguments: selectors }) => {
    let targets = selectors.map((alias) => ({ alias, arch }));
    if (targets.length === 0) {
      const listing = await images.list();
      if (!listing.ok) return listing;
      targets = listing.value.images.filter(
        (image) => !image.alias.startsWith('local-') && (options['arch'] === undefined || image.arch === arch),
      );
    }
    const results: Result<ImageUpdate>[] = [];
    for (const target of targets) {
      results.push(await images.update(target.alias, target.arch, fetchRequest));
      if (signal.aborted) break;
    }
    return batchOutcome(results, (updates) => ({
      json: {
        images: updates.map(({ image, previousDigest }) => ({
          ...imageJson(image),
          previousDigest,
          updated: previousDigest !== image.digest,
        })),
      },
      text:
        updates.map(({ image, previousDigest }) => imageUpdateText(image, previousDigest)).join('\n') ||
        'no downloaded images to update',
    }));
  }),
};

const build: Command = {
  name: 'image build',
  summary: 'Build a base image from distribution packages',
  arguments: [{ name: 'recipe', required: true, variadic: false, description: 'mini or debian' }],
  options: [archOption, { flags: '--force', description: 'Rebuild even if the recipe has not changed' }],
  examples: ['paddock image build mini', 'paddock image build mini --arch arm64', 'paddock image build debian'],
  run: withImages(async ({ images, arch, hostArch, fetchRequest, signal, options, arguments: [recipe = ''] }) => {
    const onLine = (line: string): void => {
      fetchRequest.onLine(`${recipe}: ${line}`);
    };
    return imageOutcome(
      await images.build(recipe, { arch, onLine, signal, force: options['force'] === true }),
      hostArch,
    );
  }),
};

const importCommand: Command = {
  name: 'image import',
  summary: 'Add a qcow2 or raw disk image to the cache as local-NAME',
  arguments: [
    { name: 'file', required: true, variadic: false, description: 'Path or URL of a disk image with cloud-init' },
  ],
  options: [
    { flags: '--name <name>', description: 'Name after local- (default: the name of the file)' },
    archOption,
    {
      flags: '--boot <firmware>',
      description: 'bios, uefi or both (default: uefi; both for an amd64 file without an EFI system partition)',
    },
    { flags: '--sha256 <digest>', description: 'Expected SHA-256 of the file; required for a URL' },
  ],
  examples: [
    'paddock image import ./debian-12.qcow2 --name debian-12',
    'paddock image import https://example.com/golden.qcow2 --sha256 DIGEST',
  ],
  showsProgress: true,
  run: withImages(async (invocation) => imageOutcome(await importImage(invocation), invocation.hostArch)),
};

const commit: Command = {
  name: 'image commit',
  summary: "Save a node's root disk as the image local-NAME",
  details: 'The node does not change. A node that is made from the image gets its own machine ID and keys.',
  arguments: [nodeArgument, { name: 'name', required: true, variadic: false, description: 'Name after local-' }],
  options: [{ flags: '--snapshot <name>', description: 'Save the disk as it is in this lab snapshot' }],
  examples: ['paddock image commit meta postgres', 'paddock image commit meta base --snapshot installed'],
  showsProgress: true,
  run: withImages(async (invocation) => {
    const [node = '', name = ''] = invocation.arguments;
    const request = { node, name, snapshot: textOption(invocation, 'snapshot') };
    return imageOutcome(await operations['image commit'](request, invocation), invocation.hostArch);
  }),
};

const remove: Command = {
  name: 'image rm',
  summary: 'Remove images from the cache; labs keep the images they use',
  arguments: [imageArgument],
  options: [archOption, forceOption],
  examples: ['paddock image rm u22'],
  run: withImages(async ({ images, arch, options, arguments: selectors }) =>
    outcome(await images.remove({ selectors, arch, force: options['force'] === true }), (cleanup) => ({
      json: cleanup,
      text: cleanupText(cleanup, { dryRun: false }),
    })),
  ),
};

const prune: Command = {
  name: 'image prune',
  summary: 'Delete templates, superseded builds and abandoned downloads from the cache',
  arguments: [],
  options: [
    { flags: '--dry-run', description: 'List the files without deleting them' },
    { flags: '--all', description: 'Also delete current downloaded images that no lab uses' },
    forceOption,
  ],
  examples: ['paddock image prune --dry-run', 'paddock image prune --all'],
  run: withImages(async ({ images, options }) => {
    const dryRun = options['dryRun'] === true;
    const pruned = await images.prune({ dryRun, all: options['all'] === true, force: options['force'] === true });
    return outcome(pruned, (cleanup) => ({
      json: { dryRun, templates: [], ...cleanup },
      text: cleanupText(cleanup, { dryRun }),
    }));
  }),
};

export const imageCommands: readonly Command[] = [
  list,
  info,
  pull,
  update,
  build,
  importCommand,
  commit,
  remove,
  prune,
  {
    ...update,
    name: 'update',
    summary: 'Update downloaded images (same as image update)',
    examples: ['paddock update'],
  },
];

async function importImage({
  images,
  arch,
  fetchRequest,
  options,
  cwd,
  arguments: [source = ''],
}: ImageInvocation): Promise<Result<StoredImage>> {
  const isUrl = /^[a-z][a-z0-9+]*:\/\//i.test(source);
  const boot = options['boot'] ?? (isUrl || arch === 'arm64' ? 'uefi' : undefined);
  if (boot !== undefined && boot !== 'bios' && boot !== 'uefi' && boot !== 'both')
    return usageError('--boot must be one of bios, uefi, both');
  const { sha256, name } = options;
  const checksum = typeof sha256 === 'string' ? sha256.toLowerCase().replace(/^(sha256:)?/, 'sha256:') : undefined;
  if (checksum !== undefined && !/^sha256:[0-9a-f]{64}$/.test(checksum))
    return usageError('--sha256 must be 64 hexadecimal digits');
  const nameFor = (path: string): string =>
    typeof name === 'string'
      ? name
      : basename(path)
          .replace(/\.(qcow2|img|raw)$/i, '')
          .toLowerCase();

  if (isUrl) {
    if (!/^https?:/i.test(source) || !URL.canParse(source))
      return usageError('the URL must be a valid https:// or http:// URL');
    if (checksum === undefined) return usageError('importing from a URL requires --sha256 with the digest of the file');
    return images.importUrl({
      ...fetchRequest,
      url: source,
      checksum,
      name: nameFor(new URL(source).pathname),
      arch,
      boot,
    });
  }
  if (!isAbsolute(source) && cwd === null)
    return usageError('the working directory has been deleted; use an absolute path');
  const file = isAbsolute(source) ? source : resolve(cwd ?? '/', source);
  return images.importFile({ file, checksum, name: nameFor(file), arch, boot });
}

function withImages(run: (invocation: ImageInvocation) => Promise<CommandResult>): Command['run'] {
  return async (invocation) => {
    const ports = await invocation.ports();
    if (!ports.ok) return ports;
    const { images, events, resources } = ports.value;
    const requested = requestedArch(invocation);
    if (!requested.ok) return requested;
    const arch = requested.value ?? resources.arch();
    const fetchRequest: FetchRequest = {
      signal: invocation.signal,
      onLine: (text) => {
        events.emit({ kind: 'note', text });
      },
      onProgress: (progress) => {
        events.emit({ kind: 'download', progress });
      },
    };
    return run({ ...invocation, images, arch, hostArch: resources.arch(), fetchRequest });
  };
}

function outcome<T>(result: Result<T>, render: (value: T) => Output): CommandResult {
  return result.ok ? success(render(result.value)) : result;
}

/** Reports both the images that succeeded and the failures of the others. */
function batchOutcome<T>(results: readonly Result<T>[], render: (values: readonly T[]) => Output): CommandResult {
  const values = results.flatMap((each) => (each.ok ? [each.value] : []));
  const failures: readonly Failure[] = results.flatMap((each) => (each.ok ? [] : each.failures));
  if (failures.length === 0) return success(render(values));
  const status = failures.some(({ reason }) => reason === 'interrupted') ? 'cancelled' : 'partial';
  return { kind: 'failed', failures, report: values.length === 0 ? null : { status, ...render(values) } };
}

function imageOutcome(result: Result<StoredImage>, hostArch: StoredImage['arch']): CommandResult {
  return outcome(result, (image) => ({
    json: { image: imageJson(image) },
    text: imageCachedText(image, hostArch),
  }));
}
