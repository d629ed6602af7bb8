// The operations on the image cache, which all labs of a host share.
import {
  defineOperation,
  flag,
  hostChange,
  hostQuery,
  labChange,
  list,
  parsed,
  Problem,
  required,
  text,
  upload,
} from '../define.ts';
import { archOf, dryRunOf, node } from '../fields.ts';

const firmwares = ['bios', 'uefi', 'both'] as const;

const imageHelp = 'Image name, such as u24, debian:13, el9@9.6 or sha256:DIGEST';
const selectors = required(list('image', imageHelp));

/** Null selects the architecture of the host. */
const arch = archOf('amd64 or arm64 (default: the architecture of this host)');
const force = flag('Also delete files whose use is not tracked, which a lab may still need');

const sharedHostChange = { ...hostChange, runsOn: 'both' } as const;

const update = {
  summary: 'Download the latest builds of images',
  details: 'Only new nodes use the new builds. Existing nodes do not change.',
  arguments: { selectors: list('image', 'Images to update (default: all downloaded catalog images)') },
  options: { arch },
  examples: ['paddock image update', 'paddock image update u24'],
  showsProgress: true,
} as const;

export const imageSpecs = {
  'image list': defineOperation(hostQuery, {
    summary: 'List cached images, templates and images that can be pulled',
    examples: ['paddock image list', 'paddock image list --json'],
  }),
  'image info': defineOperation(hostQuery, {
    summary: 'Show the source, digest and size of an image',
    arguments: { selector: required(text('image', imageHelp)) },
    options: { arch },
    examples: ['paddock image info u24'],
  }),
  'image pull': defineOperation(hostChange, {
    summary: 'Download images that are not in the cache',
    arguments: { selectors },
    options: { arch },
    examples: ['paddock image pull u24', 'paddock image pull debian:13 rocky9 --arch arm64'],
    showsProgress: true,
  }),
  'image update': defineOperation(hostChange, update),
  'image build': defineOperation(hostChange, {
    summary: 'Build a base image from distribution packages',
    arguments: { recipe: required(text('recipe', 'mini or debian')) },
    options: { arch, force: flag('Rebuild even if the recipe has not changed') },
    examples: ['paddock image build mini', 'paddock image build mini --arch arm64', 'paddock image build debian'],
  }),
  'image import': defineOperation(sharedHostChange, {
    transfer: upload,
    summary: 'Add a qcow2 or raw disk image to the cache as local-NAME',
    details: 'The file can be compressed with gzip, xz or zstd.',
    arguments: { source: required(text('file', 'Path or URL of a disk image with cloud-init')) },
    options: {
      name: text('name', 'Name after local-, or sha256:DIGEST for a self-hosted image (default: the name of the file)'),
      arch,
      boot: parsed(
        text('firmware', 'bios, uefi or both (default: uefi; both for an amd64 file without an EFI system partition)'),
        undefined,
        (name) =>
          firmwares.find((each) => each === name) ?? new Problem(`--boot must be one of ${firmwares.join(', ')}`),
      ),
      sha256: text('digest', 'Expected SHA-256 of the file before decompression; required for a URL'),
    },
    examples: [
      'paddock image import ./debian-12.qcow2 --name debian-12',
      'paddock image import https://example.com/golden.qcow2 --sha256 DIGEST',
    ],
    showsProgress: true,
  }),
  'image commit': defineOperation(labChange, {
    summary: "Save a node's root disk as the image local-NAME",
    details: 'The node does not change. A node that is made from the image gets its own machine ID and keys.',
    arguments: { node, name: required(text('name', 'Name after local-')) },
    options: { snapshot: text('name', 'Save the disk as it is in this lab snapshot') },
    examples: ['paddock image commit meta postgres', 'paddock image commit meta base --snapshot installed'],
    showsProgress: true,
  }),
  'image rm': defineOperation(hostChange, {
    summary: 'Remove images from the cache; labs keep the images they use',
    arguments: { selectors },
    options: { arch, force, dryRun: dryRunOf('Show what would be deleted and kept') },
    examples: ['paddock image rm u22'],
  }),
  'image prune': defineOperation(hostChange, {
    summary: 'Delete templates, superseded builds and abandoned downloads from the cache',
    options: {
      dryRun: dryRunOf('List the files without deleting them'),
      all: flag('Also delete current downloaded images that no lab uses'),
      templates: flag('Delete only templates and checkpoints'),
      force,
    },
    rules: [({ all, templates }) => all && templates && 'image prune takes --all or --templates, not both'],
    examples: ['paddock image prune --dry-run', 'paddock image prune --templates', 'paddock image prune --all'],
  }),
  update: defineOperation(hostChange, {
    ...update,
    summary: 'Update downloaded images (same as image update)',
    examples: ['paddock update'],
  }),
};
