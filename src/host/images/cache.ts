// Reads the image cache: verifies image files and loads image records and build recipes.
import { createHash } from 'node:crypto';
import { type BigIntStats, readdirSync, readFileSync } from 'node:fs';
import { open, readdir, readFile, stat } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { ImageInfo } from '../../core/image/facts.ts';
import { cachePaths, type ImageRecord, parseImageRecord } from '../../core/image/records.ts';
import type { Clock, Processes, Programs } from '../../ports/host.ts';
import type { ImageFileRef } from '../../ports/images.ts';
import { replacePrivateFile } from '../files/atomic-write.ts';
import { errorCode, fileFailure, readPrivateFile } from '../files/fs.ts';

/** The locations and dependencies of the image store. */
export interface ImageCache {
  /** PADDOCK_CACHE, absolute. */
  readonly folder: string;
  /** The absolute path of `qemu/images`. */
  readonly recipes: string;
  readonly hostArch: 'amd64' | 'arm64';
  /** Supplies PADDOCK_MIRROR and the proxy variables. */
  readonly env: { readonly [name: string]: string | undefined };
  /** Overrides how long a server may send nothing. */
  readonly stallTimeoutMs?: number;
  readonly programs: Programs;
  readonly clock: Clock;
  readonly processes: Processes;
  /** Reads an image's metadata through the hypervisor backend. */
  readonly inspect: (file: string) => Promise<Result<ImageInfo>>;
}

/** Detects changes to a verified file. It includes ctime because programs cannot set that back. */
const fingerprintSchema = z.object({ inode: z.string(), size: z.string(), mtimeNs: z.string(), ctimeNs: z.string() });

type Fingerprint = z.infer<typeof fingerprintSchema>;

/** Checks an image against its digest. The file is hashed only if it changed since the last successful check. */
export async function verifyImage(cache: ImageCache, image: ImageFileRef): Promise<Result<void>> {
  try {
    const fingerprint = toFingerprint(await stat(image.file, { bigint: true }));
    const fingerprintFile = join(cache.folder, cachePaths.verified(image.digest));
    if (JSON.stringify(await readFingerprint(fingerprintFile)) === JSON.stringify(fingerprint)) return ok(undefined);
    const digest = await digestFile(image.file);
    if (digest !== image.digest)
      return await damagedImageFailure(cache, image, `does not match its recorded digest (found ${digest})`);
    await saveFingerprint(fingerprintFile, fingerprint);
    return ok(undefined);
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return damagedImageFailure(cache, image, 'is missing');
    return fail(fileFailure(error, { path: image.file, doing: 'read it' }));
  }
}

/**
 * Runs `changeLinks`, which adds or removes hard links to a cached image. That updates the image's ctime, which would
 * make the next command hash it again. An image that was verified and is otherwise unchanged stays verified.
 */
export async function keepVerified(
  cacheDirectory: string,
  digest: string,
  changeLinks: () => Promise<void>,
): Promise<void> {
  const fingerprintFile = join(cacheDirectory, cachePaths.verified(digest));
  const inspect = (): Promise<Fingerprint | null> =>
    stat(join(cacheDirectory, cachePaths.image(digest)), { bigint: true }).then(toFingerprint, () => null);
  const verified = await readFingerprint(fingerprintFile);
  const before = await inspect();
  await changeLinks();
  const after = await inspect();
  if (before === null || after === null || !isDeepStrictEqual(before, verified)) return;
  if (after.ctimeNs !== before.ctimeNs && isDeepStrictEqual({ ...after, ctimeNs: before.ctimeNs }, before))
    await saveFingerprint(fingerprintFile, after);
}

async function damagedImageFailure(cache: ImageCache, image: ImageFileRef, problem: string): Promise<Result<never>> {
  const recipes = await listRecipes(cache.recipes);
  const recipe = recipes.find((name) => image.alias === `local-${name}`) ?? null;
  const foreignArch = cache.hostArch === 'amd64' ? 'arm64' : 'amd64';
  const record = await readRecordFile(join(cache.folder, cachePaths.record(image.alias, foreignArch)));
  const isForeign = record.ok && record.value?.digest === image.digest;
  return fail(
    failure('image_damaged', {
      alias: image.alias,
      file: image.file,
      problem,
      recipe,
      ...(isForeign && { foreignArch }),
    }),
  );
}

/** Ignores file system errors, which only cause the image to be hashed again. `errorCode` rethrows other errors. */
async function saveFingerprint(fingerprintFile: string, fingerprint: Fingerprint): Promise<void> {
  try {
    await replacePrivateFile(fingerprintFile, `${JSON.stringify(fingerprint)}\n`);
  } catch (error) {
    errorCode(error);
  }
}

async function readFingerprint(fingerprintFile: string): Promise<Fingerprint | null> {
  try {
    return fingerprintSchema.safeParse(JSON.parse(await readFile(fingerprintFile, 'utf8'))).data ?? null;
  } catch {
    return null;
  }
}

function toFingerprint(stats: BigIntStats): Fingerprint {
  return {
    inode: `${String(stats.dev)}:${String(stats.ino)}`,
    size: String(stats.size),
    mtimeNs: String(stats.mtimeNs),
    ctimeNs: String(stats.ctimeNs),
  };
}

const maxRecordBytes = 64 * 1024;

interface ImageRecords {
  readonly records: readonly ImageRecord[];
  /** Record files that cannot be parsed. */
  readonly damaged: readonly string[];
}

/** Reads all image records, sorted by alias. A missing cache counts as empty. */
export async function readImageRecords(cacheDirectory: string): Promise<Result<ImageRecords>> {
  const folder = join(cacheDirectory, cachePaths.images);
  let names: readonly string[];
  try {
    names = await readdir(folder);
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return ok({ records: [], damaged: [] });
    return fail(fileFailure(error, { path: folder, doing: 'read it' }));
  }
  const files = names
    .filter((name) => /^(?:local-.*|[a-z].*\.(?:amd64|arm64)(?:\.hosted)?)\.json$/.test(name))
    .toSorted();
  const read = await Promise.all(files.map((name) => readRecordFile(join(folder, name))));
  const problems = read.flatMap((each) => (each.ok ? [] : each.failures));
  const others = problems.filter((each) => each.reason !== 'image_record_damaged');
  if (others.length > 0) return fail(...others);
  return ok({
    records: read.flatMap((each) => (each.ok && each.value !== null ? [each.value] : [])),
    damaged: problems.flatMap((each) => (each.reason === 'image_record_damaged' ? [each.file] : [])),
  });
}

/** Returns null if the file does not exist. */
export async function readRecordFile(file: string): Promise<Result<ImageRecord | null>> {
  const text = await readPrivateFile(file, { maxBytes: maxRecordBytes });
  if (!text.ok) return text;
  if (text.value === null) return ok(null);
  const record = parseImageRecord(text.value);
  return record === null ? fail(failure('image_record_damaged', { file })) : ok(record);
}

/** A bundled image recipe: a directory with `recipe.json` and `build.sh`. */
export interface Recipe {
  readonly name: string;
  readonly folder: string;
  readonly boot: 'bios' | 'uefi' | 'both';
  readonly architectures: readonly ImageRecord['arch'][];
  /** Covers the names and contents of all the recipe's files. */
  readonly digest: string;
}

const recipeSchema = z.object({
  summary: z.string(),
  boot: z.enum(['bios', 'uefi', 'both']),
  architectures: z.array(z.enum(['amd64', 'arm64'])).default(['amd64']),
});

/** Lists the recipe names in sorted order. */
export async function listRecipes(folder: string): Promise<readonly string[]> {
  try {
    const entries = await readdir(folder, { withFileTypes: true });
    return entries
      .filter((entry) => entry.isDirectory())
      .map((entry) => entry.name)
      .toSorted();
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return [];
    throw error;
  }
}

/** Throws if the recipe is missing or invalid, since recipes ship with Paddock. */
export async function readRecipe(recipes: string, name: string): Promise<Recipe> {
  const folder = join(recipes, name);
  const { boot, architectures } = recipeSchema.parse(JSON.parse(await readFile(join(folder, 'recipe.json'), 'utf8')));
  return { name, folder, boot, architectures, digest: digestDirectory(folder) };
}

/** Fails if the recipe cannot build images for `arch`. */
export function checkRecipeArch({ name, architectures }: Recipe, arch: ImageRecord['arch']): Result<void> {
  if (architectures.includes(arch)) return ok(undefined);
  const detail = `this recipe builds only ${architectures.join(' and ')} images; for ${arch}, use a downloaded image such as vm_image: d13`;
  return fail(failure('recipe_needs', { recipe: name, detail }));
}

/** Synchronous, because the files are small and `plan` would otherwise wait for four thread pool calls per file. */
function digestDirectory(folder: string): string {
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true });
  const files = entries
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .toSorted();
  const hash = createHash('sha256');
  for (const file of files) {
    const bytes = readFileSync(file);
    hash.update(`${relative(folder, file)}\0${bytes.length}\0`).update(bytes);
  }
  return `sha256:${hash.digest('hex')}`;
}

/** `<algorithm>:<hex>` of a file. One buffer is reused to keep memory flat. Throws the system's error. */
export async function digestFile(file: string, algorithm: 'sha256' | 'sha512' = 'sha256'): Promise<string> {
  const hash = createHash(algorithm);
  const buffer = Buffer.allocUnsafe(1024 * 1024);
  const handle = await open(file);
  try {
    for (;;) {
      const { bytesRead } = await handle.read(buffer, 0, buffer.length, null);
      if (bytesRead === 0) return `${algorithm}:${hash.digest('hex')}`;
      hash.update(buffer.subarray(0, bytesRead));
    }
  } finally {
    await handle.close();
  }
}
