import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from './checkout.ts';
import type { Lab } from './open-lab.ts';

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

/** Adds mdadm and LVM, whose subcommands run as `lvm SUBCOMMAND`. */
export const raidTools: readonly RecipeChange[] = [
  { file: 'packages.sh', from: ' e2fsprogs util-linux sudo', to: ' e2fsprogs mdadm lvm2 util-linux sudo' },
  { file: 'root.sh', from: ' resizepart; do', to: ' resizepart mdadm lvm; do' },
  { file: 'root.sh', from: "root_modules='", to: "root_modules='raid1 " },
];

/** Builds the mini image from a modified recipe and imports it into the lab's own cache. Takes about a minute. */
export async function buildChangedMini(
  lab: Lab,
  { name, changes }: { readonly name: string; readonly changes: readonly RecipeChange[] },
): Promise<{ readonly PADDOCK_CACHE: string }> {
  const recipe = join(lab.folder, `recipe-${name}`);
  cpSync(join(checkout, 'qemu', 'images', 'mini'), recipe, { recursive: true });
  for (const { file, from, to } of changes) {
    const path = join(recipe, 'lib', file);
    const text = readFileSync(path, 'utf8');
    if (!text.includes(from)) throw new Error(`${file} of the recipe has no ${from}`);
    writeFileSync(path, text.replace(from, to));
  }
  const image = join(lab.folder, `${name}.qcow2`);
  // Shares the package cache of the original recipe. Each package is verified again against the signed lists.
  const words = [join(recipe, 'build.sh'), image, join(lab.cache, 'recipes', 'mini')];
  execFileSync('sh', words, { stdio: ['ignore', 'ignore', 'pipe'], timeout: 10 * 60_000 });
  const env = { PADDOCK_CACHE: join(lab.folder, 'cache') };
  const args = ['image', 'import', image, '--name', name, '--boot', 'both'];
  const imported = await lab.run(args, { env, timeoutMs: 10 * 60_000 });
  if (imported.exit !== 0) throw new Error(imported.stderr);
  return env;
}
