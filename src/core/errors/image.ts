// Errors from finding, downloading, importing and building base images.
import { displaySize } from '../base/text.ts';
import { boxAdvice } from '../image/boxes.ts';
import type { FailedCommand } from '../state/step-status.ts';
import { defineError } from './classes.ts';
import { didYouMean } from './hints.ts';

/** The architecture of an image, if it differs from that of the host. */
export interface ForeignArch {
  readonly foreignArch?: 'amd64' | 'arm64';
}

export const imageTexts = {
  image_unknown: defineError<{ selector: string; nearest: string | null }>({
    class: 'usage',
    message: (f) =>
      f.selector.startsWith('sha256:')
        ? `${f.selector}: no single cached image has this checksum, and no manifest gives its URL. Set vm_image: { url: URL, sha256: DIGEST }`
        : `${f.selector.replace(/:stable$/, '').replace(':stable~', '@')}: ${boxAdvice(f.selector) ?? `no such image${didYouMean(f.nearest)}`}`,
    next: () => [['image', 'list']],
    explanation: 'No catalog, local or self-hosted image matches the name.',
    details: [
      'An Ubuntu or Debian image can be named by its release or codename, such as ubuntu:24.04, noble, debian:13 or trixie. ubuntu alone is u24, and debian is d13.',
      'The other families also accept rocky9, rockylinux:9, almalinux:9, centos:9, centos-stream-9 and c9s.',
      'The separator before the release is optional, and the channels :stable and :latest both mean the plain name.',
      'vm_image: sha256:DIGEST needs the image in the cache, and image pull sha256:DIGEST takes the URL from the manifest. Image commands also accept the start of a digest.',
    ],
    commands: ['image list'],
  }),
  image_absent: defineError<ForeignArch & { selector: string; recipe: string | null }>({
    class: 'capability',
    message: (f) =>
      `vm_image = ${f.selector}: not in the image cache yet. ${f.recipe === null ? 'Add it with image import' : 'Build it first'}`,
    next: (f) => (f.recipe === null ? [] : [['image', 'build', f.recipe, ...archOption(f)]]),
    explanation: 'The image is not in the cache. Build or import it first.',
    commands: ['image build <recipe>'],
  }),
  /** A catalog image that has not been pulled. */
  image_not_local: defineError<ForeignArch & { selector: string }>({
    class: 'usage',
    message: (f) => `image ${f.selector} has not been downloaded`,
    next: (f) => [['image', 'pull', f.selector, ...archOption(f)]],
    explanation: 'The catalog image has not been downloaded.',
    commands: ['image pull <image>'],
  }),
  /** The checksum file or index at `url` has no entry for the image. */
  image_not_published: defineError<{ alias: string; arch: string; url: string }>({
    class: 'runtime',
    message: (f) =>
      `image ${f.alias} (${f.arch}): found no matching build or checksum in ${f.url}; check the version and that the URL serves the publisher's list`,
    explanation: 'The publisher lists no matching build or checksum. Check the version, architecture and mirror.',
    details: [
      'In the path of a specific Ubuntu build, release/ becomes release-BUILD/. For Debian, latest/ becomes BUILD/, and the file ends in -BUILD.qcow2.',
      'For Rocky Linux, .latest becomes -BUILD. For AlmaLinux and CentOS Stream, latest becomes BUILD.',
      'A partial Ubuntu or Debian version also needs the directory listing of CODENAME/.',
      'Paddock also looks in dl.rockylinux.org/vault/rocky/, vault.almalinux.org/ and, for Fedora 41 and later, archives.fedoraproject.org/pub/archive/.',
      'For an exact Ubuntu build, it also looks in s3.us-east-1.amazonaws.com/cloud-images-archive.ubuntu.com/releases/.',
    ],
  }),
  image_pin_unavailable: defineError<{ alias: string; arch: string }>({
    class: 'integrity',
    message: (f) =>
      `image ${f.alias}: the cached file is missing or damaged, and the pinned build is no longer published`,
    next: (f) => [['image', 'update', f.alias, '--arch', f.arch]],
    explanation:
      'The pinned build is neither intact in the cache nor still published. Restore the file, or update to a current build.',
    details: [
      'Each architecture and version selector has its own pin. If a cached file is missing or damaged, Paddock downloads the pinned build again.',
    ],
    commands: ['image update <image>'],
  }),
  /** The image's kernel needs a page size that Apple silicon lacks. */
  image_needs_emulation: defineError<{ image: string; nodes: readonly string[] }>({
    class: 'capability',
    message: (f) =>
      `${f.nodes.join(', ')}: image ${f.image} does not boot with HVF on Apple silicon, because its kernel needs 64 KiB pages. Set vm_image: el9, or vm_accel: tcg for slow software emulation`,
    explanation:
      "The image's arm64 kernel needs 64 KiB pages, which Apple silicon lacks. Use a newer release, or set vm_accel: tcg.",
  }),
  download_failed: defineError<{
    url: string;
    problem: string;
    httpStatus: number | null;
    attempts: number;
    /** The variable that names the proxy, or null for a direct connection. */
    proxyVariable: string | null;
  }>({
    class: 'runtime',
    message: (f) => {
      const route = f.proxyVariable === null ? '' : ` through the proxy in ${f.proxyVariable}`;
      const remedy = f.proxyVariable === null ? 'set PADDOCK_MIRROR to another server' : 'check the proxy';
      const retries = ` (${f.attempts} attempts); run the command again to resume, or ${remedy}`;
      return `cannot download ${f.url}${route}: ${f.problem}${f.attempts > 1 ? retries : ''}`;
    },
    explanation:
      'A download failed. Retry to resume it, check the proxy variable if the error names one, or set PADDOCK_MIRROR to another server.',
    details: [
      'After a connection error, HTTP 408, 429 or 5xx, or 30 s without data, Paddock makes up to 4 attempts without progress and 30 in total.',
      'An address of the server or proxy has 3 s to answer before the next is tried.',
      'Up to 10 redirects are followed. A checksum is never redirected from HTTPS to HTTP.',
      'An HTTPS download uses the first of HTTPS_PROXY, ALL_PROXY and HTTP_PROXY that is set, and an HTTP download uses HTTP_PROXY or ALL_PROXY. Lower-case names take precedence.',
      'A proxy URL starts with http://, https://, socks5:// or socks5h://, and may contain a percent-encoded user:password@.',
      'The proxy resolves host names. Loopback addresses and the domains in NO_PROXY are reached directly.',
      "If one of the lab's nodes has an image of the same name, up and recreate only warn and use that copy.",
    ],
  }),
  checksum_mismatch: defineError<{ url: string; expected: string; actual: string }>({
    class: 'integrity',
    message: (f) =>
      `${f.url}: checksum mismatch: expected ${f.expected}, got ${f.actual}; the file was not added to the cache`,
    explanation: 'The file does not match its expected checksum and was not cached. Check the source and retry.',
    details: ['The checksum of a compressed image is that of the compressed file.'],
  }),
  /** `other` is the digest of the new image, or null if it has not been written. */
  image_exists: defineError<{ alias: string; digest: string; other: string | null }>({
    class: 'conflict',
    message: (f) =>
      f.other === null
        ? `image ${f.alias} already exists. Choose another name, or remove it first with image rm`
        : `image ${f.alias}: a different image already has this name (existing ${f.digest}, new ${f.other}). Import it under another name`,
    next: () => [['image', 'list']],
    explanation: 'A different image already has that name. Import under another name.',
    commands: ['image list'],
  }),
  guest_never_set_up: defineError<{ node: string }>({
    class: 'conflict',
    message: (f, run) =>
      `node ${f.node}: its guest has never been set up, so it cannot become an image yet. First run ${run(['up'])}`,
    next: (f) => [['up', f.node]],
    explanation: 'A node can be committed as an image only after its first complete start.',
    commands: ['up <node>'],
  }),
  image_damaged: defineError<ForeignArch & { alias: string; file: string; problem: string; recipe: string | null }>({
    class: 'integrity',
    message: (f) =>
      `image ${f.alias}: ${f.file} ${f.problem}. ${f.recipe === null ? 'Pull or import' : 'Build'} the image again`,
    next: (f) => (f.recipe === null ? [] : [['image', 'build', f.recipe, ...archOption(f), '--force']]),
    explanation: 'A cached image is missing or has changed. Pull, build or import it again.',
    commands: ['image build <recipe> --force'],
  }),
  image_record_damaged: defineError<{ file: string }>({
    class: 'integrity',
    message: (f) =>
      `${f.file}: the image metadata is damaged or has an unsupported format. Move the file elsewhere, then pull, build or import the image again`,
    explanation:
      "An image's metadata file is unreadable. Move it elsewhere, then pull, build or import the image again.",
  }),
  image_refused: defineError<{ file: string; problem: string }>({
    class: 'usage',
    message: (f) => `${f.file}: cannot be a base image: ${f.problem}`,
    explanation: 'The file cannot be a base image. The error names the requirement that it fails.',
    details: [
      'An image cannot have a backing file, an external data file or encryption.',
      'A compressed file cannot be truncated or corrupt, or hold a tar archive or a Vagrant box. A refused download is deleted.',
    ],
  }),
  /** `freeBytes` includes the space that the unfinished decompression had taken. */
  image_space_short: defineError<{ file: string; mountPoint: string; freeBytes: number }>({
    class: 'resource',
    message: (f) =>
      `${f.file}: decompressing the image needs more than the ${displaySize(f.freeBytes)} free at ${f.mountPoint}. Free some space, or set PADDOCK_CACHE to a directory on another file system`,
    explanation:
      'The cache has no room for the decompressed image. A raw disk needs twice the size of its data while it is converted.',
    details: [
      'Downloads and decompression leave at least 64 MiB free. After this error, the output and the download are deleted.',
    ],
  }),
  image_name_wrong: defineError<{ name: string }>({
    class: 'usage',
    message: (f) =>
      `image name ${JSON.stringify(f.name)}: must start with a letter or digit and contain only a-z, 0-9, dot, dash and underscore, for example debian-12`,
    explanation: 'An image name must start with a letter or digit and contain only a-z, 0-9, dot, dash and underscore.',
  }),
  template_directory_unsafe: defineError<{ directory: string; problem: 'owner' | 'mode' }>({
    class: 'integrity',
    message: ({ directory, problem }) =>
      problem === 'mode'
        ? `${directory}: other users have access to it. Set its mode to 700, or delete it`
        : `${directory}: is not a directory that belongs to you. Move it elsewhere, or set PADDOCK_CACHE`,
    explanation: 'Templates hold guest memory and a login key, so their directory must be private to the user.',
  }),
  recipe_unknown: defineError<{ name: string; known: readonly string[] }>({
    class: 'usage',
    message: (f) => `unknown recipe ${JSON.stringify(f.name)}. Available recipes: ${f.known.join(', ')}`,
    explanation: 'No build recipe has that name. The error lists the recipes.',
  }),
  /** The host lacks a build dependency. `detail` is the recipe's own explanation. */
  recipe_needs: defineError<{ recipe: string; detail: string; lacksTools?: boolean }>({
    class: 'capability',
    message: (f) => `image build ${f.recipe}: ${f.detail}`,
    next: (f) => (f.lacksTools === true ? [f.recipe === 'debian' ? ['setup', '--all'] : ['setup']] : []),
    explanation: 'The host lacks a dependency of the image recipe. Install it and build again.',
    details: [
      "An apt source must offer the architecture. A build for another architecture needs no root, and does not change the host's apt configuration.",
    ],
  }),
  recipe_failed: defineError<{ recipe: string; command: FailedCommand }>({
    class: 'runtime',
    message: (f) =>
      `image build ${f.recipe}: the recipe failed. A downloaded image, such as vm_image: u24, needs no build`,
    explanation: "The image build failed. Check the recipe's output in the error.",
  }),
};

/** The arguments that make a suggested `image` command select the right architecture. */
export function archOption({ foreignArch }: ForeignArch): readonly string[] {
  return foreignArch === undefined ? [] : ['--arch', foreignArch];
}
