// Builds a local image by running a recipe from qemu/images.
import { join } from 'node:path';
import { lastLine } from '../../core/base/text.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { cachePaths, type ImageRecord } from '../../core/image/records.ts';
import type { BuildRequest } from '../../ports/images.ts';
import { ensureDirectory } from '../files/atomic-write.ts';
import {
  checkRecipeArch,
  type ImageCache,
  readRecipe,
  readRecordFile,
  type Recipe,
  listRecipes,
  verifyImage,
} from './cache.ts';
import { registerImage, withStagingDirectory } from './import.ts';

const buildTimeoutMs = 30 * 60_000;
/** The exit status of build.sh when the host is missing a tool, package or permission. */
const missingPrerequisiteStatus = 3;
/** How build.sh begins its list of missing programs. */
const missingToolsPrefix = 'missing host tools:';

/** Builds `local-<recipe>`. Unless forced, reuses an intact image that was built from the same recipe files. */
export async function buildImage(
  cache: ImageCache,
  request: BuildRequest & { readonly recipe: string },
): Promise<Result<ImageRecord>> {
  const known = await listRecipes(cache.recipes);
  if (!known.includes(request.recipe)) return fail(failure('recipe_unknown', { name: request.recipe, known }));
  const recipe = await readRecipe(cache.recipes, request.recipe);
  const arch = request.arch ?? cache.hostArch;
  const supported = checkRecipeArch(recipe, arch);
  if (!supported.ok) return supported;
  const alias = `local-${recipe.name}`;
  const existing = await readRecordFile(join(cache.folder, cachePaths.record(alias, arch)));
  if (!existing.ok && !request.force) return existing;
  const built = existing.ok && existing.value?.recipe?.digest === recipe.digest ? existing.value : null;
  if (built !== null && !request.force && (await isIntact(cache, built))) return ok(built);
  const buildCache = join(cache.folder, cachePaths.recipe(recipe.name));
  const created = await ensureDirectory(buildCache);
  if (!created.ok) return created;
  return withStagingDirectory(cache, async (directory) => {
    const incoming = join(directory, 'built.qcow2');
    const result = await runRecipe(cache, recipe, { ...request, args: [incoming, buildCache, arch] });
    if (!result.ok) return result;
    return registerImage(cache, {
      stagedFile: incoming,
      alias,
      arch,
      // Only amd64 has a BIOS, and only an amd64 host can install its boot loader.
      boot: arch === 'amd64' && cache.hostArch === 'amd64' ? recipe.boot : 'uefi',
      origin: `built from the recipe ${recipe.name}`,
      recipe: { name: recipe.name, digest: recipe.digest },
      onConflict: 'replace',
    });
  });
}

async function isIntact(cache: ImageCache, { alias, digest }: ImageRecord): Promise<boolean> {
  const file = join(cache.folder, cachePaths.image(digest));
  return (await verifyImage(cache, { alias, digest, file })).ok;
}

async function runRecipe(
  cache: ImageCache,
  recipe: Recipe,
  run: BuildRequest & { readonly args: readonly string[] },
): Promise<Result<void>> {
  const result = await cache.programs.run({
    executable: '/bin/sh',
    arguments: [join(recipe.folder, 'build.sh'), ...run.args],
    timeoutMs: buildTimeoutMs,
    signal: run.signal,
    onLine: run.onLine,
  });
  return result.ok ? ok(undefined) : fail(...result.failures.map((each) => toRecipeFailure(recipe, each)));
}

function toRecipeFailure(recipe: Recipe, problem: Failure): Failure {
  if (problem.reason !== 'command_failed') return problem;
  const { command } = problem;
  const detail = lastLine(command.stderr);
  if (command.exitStatus !== missingPrerequisiteStatus)
    return failure('recipe_failed', { recipe: recipe.name, command });
  return failure('recipe_needs', { recipe: recipe.name, detail, lacksTools: detail.startsWith(missingToolsPrefix) });
}
