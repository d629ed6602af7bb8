// The `image` subcommands, which manage the image cache.
import { basename, isAbsolute, resolve } from 'node:path';
import { operations } from '../../api/operations.ts';
import type { CachedImage } from '../../api/operations/images.ts';
import { fail, failure, type Failure, type Result, usageError } from '../../core/errors/result.ts';
import { boxFileRefusal, isBoxFile } from '../../core/image/boxes.ts';
import type { StoredImage } from '../../core/image/records.ts';
import { parseChecksum } from '../../core/image/selector.ts';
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
import type { Command, CommandResult, Invocation } from '../command.ts';
import { dryRunOption } from '../dry-run.ts';
import { flag, nodeArgument, requestedArch, textOption } from '../options.ts';

type Arch = StoredImage['arch'] | null;

const imageArgument = {
  name: 'image',
  required: true,
  variadic: true,
  description: 'Image name, such as u24, debian:13, el9@9.6 or sha256:DIGEST',
};

const archOption = { flags: '--arch <arch>', description: 'amd64 or arm64 (default: the architecture of this host)' };

const forceOption = {
  flags: '--force',
  description: 'Also delete files whose use is not tracked, which a lab may still need',
};

const list: Command = {
  name: 'image list',
  summary: 'List cached images, templates and images that can be pulled',
  arguments: [],
  options: [],
  examples: ['paddock image list', 'paddock image list --json'],
  run: async (invocation) =>
    outcome(await operations['image list']({}, invocation), (listing) => ({
      json: {
        images: listing.images.map((image) => ({ ...imageJson(image), problem: image.problem })),
        damagedRecords: listing.damagedRecords,
        templates: listing.templates,
        catalog: catalogJson(),
      },
      text: imageListText(listing, invocation.commandOptions),
    })),
};

const info: Command = {
  name: 'image info',
  summary: 'Show the source, digest and size of an image',
  arguments: [{ ...imageArgument, variadic: false }],
  options: [archOption],
  examples: ['paddock image info u24'],
  run: withArch(async (invocation, arch) => {
    const described = await operations['image info']({ selector: invocation.arguments[0] ?? '', arch }, invocation);
    if (!described.ok) return described;
    const image = imageInfoJson(described.value.found, described.value.arch);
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
  run: withArch(async (invocation, arch) => {
    const results = await operations['image pull']({ selectors: invocation.arguments, arch }, invocation);
    return batchOutcome(results, (pulled) => ({
      json: { images: pulled.map(({ image }) => imageJson(image)) },
      text: pulled.map(({ image, hostArch }) => imageCachedText(image, hostArch)).join('\n'),
    }));
  }),
};

const update: Command = {
  name: 'image update',
  summary: 'Download the latest builds of images',
  details: 'Only new nodes use the new builds. Existing nodes do not change.',
  arguments: [
    { ...imageArgument, required: false, description: 'Images to update (default: all downloaded catalog images)' },
  ],
  options: [archOption],
  examples: ['paddock image update', 'paddock image update u24'],
  showsProgress: true,
  run: withArch(async (invocation, arch) => {
    const results = await operations['image update']({ selectors: invocation.arguments, arch }, invocation);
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
  run: withArch(async (invocation, arch) => {
    const request = { recipe: invocation.arguments[0] ?? '', arch, force: flag(invocation, 'force') };
    return imageOutcome(await operations['image build'](request, invocation));
  }),
};

const importCommand: Command = {
  name: 'image import',
  summary: 'Add a qcow2 or raw disk image to the cache as local-NAME',
  details: 'The file can be compressed with gzip, xz or zstd.',
  arguments: [
    { name: 'file', required: true, variadic: false, description: 'Path or URL of a disk image with cloud-init' },
  ],
  options: [
    {
      flags: '--name <name>',
      description: 'Name after local-, or sha256:DIGEST for a self-hosted image (default: the name of the file)',
    },
    archOption,
    {
      flags: '--boot <firmware>',
      description: 'bios, uefi or both (default: uefi; both for an amd64 file without an EFI system partition)',
    },
    {
      flags: '--sha256 <digest>',
      description: 'Expected SHA-256 of the file before decompression; required for a URL',
    },
  ],
  examples: [
    'paddock image import ./debian-12.qcow2 --name debian-12',
    'paddock image import https://example.com/golden.qcow2 --sha256 DIGEST',
  ],
  showsProgress: true,
  run: withArch(async (invocation, arch) => imageOutcome(await importImage(invocation, arch))),
};

const commit: Command = {
  name: 'image commit',
  summary: "Save a node's root disk as the image local-NAME",
  details: 'The node does not change. A node that is made from the image gets its own machine ID and keys.',
  arguments: [nodeArgument, { name: 'name', required: true, variadic: false, description: 'Name after local-' }],
  options: [{ flags: '--snapshot <name>', description: 'Save the disk as it is in this lab snapshot' }],
  examples: ['paddock image commit meta postgres', 'paddock image commit meta base --snapshot installed'],
  showsProgress: true,
  async run(invocation) {
    const [node = '', name = ''] = invocation.arguments;
    const request = { node, name, snapshot: textOption(invocation, 'snapshot') };
    return imageOutcome(await operations['image commit'](request, invocation));
  },
};

const remove: Command = {
  name: 'image rm',
  summary: 'Remove images from the cache; labs keep the images they use',
  arguments: [imageArgument],
  options: [archOption, forceOption, dryRunOption],
  examples: ['paddock image rm u22'],
  run: withArch(async (invocation, arch) => {
    const dryRun = flag(invocation, 'dryRun');
    const request = { selectors: invocation.arguments, arch, dryRun, force: flag(invocation, 'force') };
    return outcome(await operations['image rm'](request, invocation), (cleanup) => ({
      json: { dryRun, ...cleanup },
      text: cleanupText(cleanup, { dryRun }),
    }));
  }),
};

const prune: Command = {
  name: 'image prune',
  summary: 'Delete templates, superseded builds and abandoned downloads from the cache',
  arguments: [],
  options: [
    { flags: '--dry-run', description: 'List the files without deleting them' },
    { flags: '--all', description: 'Also delete current downloaded images that no lab uses' },
    { flags: '--templates', description: 'Delete only templates and checkpoints' },
    forceOption,
  ],
  examples: ['paddock image prune --dry-run', 'paddock image prune --templates', 'paddock image prune --all'],
  async run(invocation) {
    const dryRun = flag(invocation, 'dryRun');
    const [all, templates] = [flag(invocation, 'all'), flag(invocation, 'templates')];
    if (all && templates) return usageError('image prune takes --all or --templates, not both');
    const request = { dryRun, all, templates, force: flag(invocation, 'force') };
    return outcome(await operations['image prune'](request, invocation), (cleanup) => ({
      json: { dryRun, templates: [], ...cleanup },
      text: cleanupText(cleanup, { dryRun }),
    }));
  },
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

async function importImage(invocation: Invocation, arch: Arch): Promise<Result<CachedImage>> {
  const { options, cwd } = invocation;
  const [source = ''] = invocation.arguments;
  const isUrl = /^[a-z][a-z0-9+]*:\/\//i.test(source);
  if (isBoxFile(source)) {
    // The rest of a URL can hold credentials.
    const file = isUrl ? basename(source.replace(/[?#].*/su, '')) : source;
    return fail(failure('image_refused', { file, problem: boxFileRefusal }));
  }
  const { boot, sha256, name } = options;
  if (boot !== undefined && boot !== 'bios' && boot !== 'uefi' && boot !== 'both')
    return usageError('--boot must be one of bios, uefi, both');
  const checksum = typeof sha256 === 'string' ? parseChecksum(sha256) : undefined;
  if (checksum === null) return usageError('--sha256 must be 64 hexadecimal digits');
  const nameFor = (path: string): string =>
    typeof name === 'string'
      ? name
      : basename(path)
          .replace(/\.(gz|xz|zstd?)$/i, '')
          .replace(/\.(qcow2|img|raw)$/i, '')
          .toLowerCase();

  if (isUrl) {
    if (!/^https?:/i.test(source) || !URL.canParse(source))
      return usageError('the URL must be a valid https:// or http:// URL');
    if (checksum === undefined) return usageError('importing from a URL requires --sha256 with the digest of the file');
    const request = { url: source, checksum, name: nameFor(new URL(source).pathname), arch, boot } as const;
    return operations['image import'](request, invocation);
  }
  if (!isAbsolute(source) && cwd === null)
    return usageError('the working directory has been deleted; use an absolute path');
  const file = isAbsolute(source) ? source : resolve(cwd ?? '/', source);
  return operations['image import']({ file, checksum, name: nameFor(file), arch, boot }, invocation);
}

function withArch(run: (invocation: Invocation, arch: Arch) => Promise<CommandResult>): Command['run'] {
  return (invocation) => {
    const arch = requestedArch(invocation);
    return arch.ok ? run(invocation, arch.value) : arch;
  };
}

function outcome<T>(result: Result<T>, render: (value: T) => Output): CommandResult {
  return result.ok ? success(render(result.value)) : result;
}

/** Reports both the images that succeeded and the failures of the others. */
function batchOutcome<T>(batch: Result<readonly Result<T>[]>, render: (values: readonly T[]) => Output): CommandResult {
  if (!batch.ok) return batch;
  const results = batch.value;
  const values = results.flatMap((each) => (each.ok ? [each.value] : []));
  const failures: readonly Failure[] = results.flatMap((each) => (each.ok ? [] : each.failures));
  if (failures.length === 0) return success(render(values));
  const status = failures.some(({ reason }) => reason === 'interrupted') ? 'cancelled' : 'partial';
  return { kind: 'failed', failures, report: values.length === 0 ? null : { status, ...render(values) } };
}

function imageOutcome(result: Result<CachedImage>): CommandResult {
  return outcome(result, ({ image, hostArch }) => ({
    json: { image: imageJson(image) },
    text: imageCachedText(image, hostArch),
  }));
}
