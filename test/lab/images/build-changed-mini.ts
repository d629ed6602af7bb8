import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { checkout } from '../checkout.ts';
import { imageCache } from './mini-image.ts';
import type { Lab } from '../open-lab.ts';

/** A text replacement in a recipe file under `lib`. */
export interface RecipeChange {
  readonly file: string;
  readonly from: string;
  readonly to: string;
}

/** Uses the full kernel instead of the cloud kernel. */
export const fullKernel: readonly RecipeChange[] = [
  { file: 'packages.sh', from: 'for meta in ', to: 'for meta in linux-image-amd64 linux-image-generic ' },
  { file: 'root.sh', from: "root_modules='", to: "root_modules='9p 9pnet_virtio " },
  // The full kernel needs modules for file systems that the cloud kernel has built in.
  { file: 'root.sh', from: "virtio_pci virtio_blk'", to: "virtio_pci virtio_blk crc32c_generic ext4'" },
];

/** Adds the tools that create and check XFS. */
export const xfsTools: readonly RecipeChange[] = [
  { file: 'packages.sh', from: ' e2fsprogs util-linux sudo', to: ' e2fsprogs xfsprogs util-linux sudo' },
  {
    file: 'root.sh',
    from: ' resizepart; do',
    to: ' resizepart mkfs.xfs xfs_repair; do',
  },
];

interface ChangedMini {
  readonly name: string;
  readonly changes: readonly RecipeChange[];
  /** The Debian release that provides the packages and the kernel, instead of the host's. */
  readonly suite?: 'bookworm' | 'trixie';
}

const originalRecipe = join(checkout, 'qemu', 'images', 'mini');

function recipeVersion(changes: readonly RecipeChange[]): string {
  const hash = createHash('sha256').update(JSON.stringify(changes));
  for (const file of readdirSync(originalRecipe, { recursive: true, encoding: 'utf8' }).sort()) {
    const path = join(originalRecipe, file);
    if (statSync(path).isFile()) hash.update(file).update(readFileSync(path));
  }
  return hash.digest('hex').slice(0, 12);
}

/** Returns the path of a mini image from a modified recipe. Building a missing or outdated image takes about a minute. */
function changedMiniImage(changes: readonly RecipeChange[], suite?: ChangedMini['suite']): string {
  const image = join(dirname(imageCache), 'stock', `${suite ?? 'mini'}-${recipeVersion(changes)}.qcow2`);
  if (existsSync(image)) return image;
  mkdirSync(dirname(image), { recursive: true });
  const recipe = mkdtempSync(join(tmpdir(), 'paddock-recipe-'));
  try {
    cpSync(originalRecipe, recipe, { recursive: true });
    for (const { file, from, to } of changes) {
      const path = join(recipe, 'lib', file);
      const text = readFileSync(path, 'utf8');
      if (!text.includes(from)) throw new Error(`${file} of the recipe has no ${from}`);
      writeFileSync(path, text.replace(from, to));
    }
    // Shares the package cache of the original recipe. Each package is verified again against the signed lists.
    const packages = join(imageCache, 'recipes', 'mini');
    const build =
      suite === undefined
        ? [join(recipe, 'build.sh'), `${image}.new`, packages]
        : [join(import.meta.dirname, 'build-debian-mini.sh'), suite, `${image}.new`, recipe];
    const script = '[ -e "$0" ] || { sh "$@" && mv "$0.new" "$0"; }';
    const args = [`${image}.lock`, 'sh', '-c', script, image, ...build];
    execFileSync('flock', args, { stdio: ['ignore', 'ignore', 'pipe'], timeout: 10 * 60_000 });
  } finally {
    rmSync(recipe, { recursive: true, force: true });
  }
  return image;
}

/** Imports a modified mini image as `local-NAME` into the lab's own cache, and returns the environment that selects it. */
export async function buildChangedMini(
  lab: Lab,
  { name, changes, suite }: ChangedMini,
): Promise<{ readonly PADDOCK_CACHE: string }> {
  // An ordinary user may be unable to read the checkout.
  const image = join(lab.folder, `${name}.qcow2`);
  writeFileSync(image, readFileSync(changedMiniImage(changes, suite)), { mode: 0o644 });
  const env = { PADDOCK_CACHE: join(lab.folder, 'cache') };
  const args = ['image', 'import', image, '--name', name, '--boot', 'both'];
  const imported = await lab.run(args, { env, timeoutMs: 10 * 60_000 });
  if (imported.exit !== 0) throw new Error(imported.stderr);
  return env;
}
