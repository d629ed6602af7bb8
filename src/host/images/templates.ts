// Stores templates in a directory of the image cache that only their user can enter, because they hold guest memory
// and a login key.
import { scryptSync } from 'node:crypto';
import { lstatSync, readdirSync } from 'node:fs';
import { open, rename, rm, utimes } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { parseJson, validate } from '../../core/base/schema.ts';
import { budgetVariable, parseBudget } from '../../core/copy/checkpoints.ts';
import { frozenFiles } from '../../core/copy/model.ts';
import { type Template, type TemplateRecord, templateRecordSchema } from '../../core/copy/templates.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { cachePaths, type ListedTemplate } from '../../core/image/records.ts';
import { templateFormat } from '../../core/migrations/files.ts';
import { migrate } from '../../core/migrations/migrate.ts';
import type { TemplateStore } from '../../ports/templates.ts';
import { createPrivateFile, ensureDirectory } from '../files/atomic-write.ts';
import { catchFileErrors, errorCode, readPrivateFile, syncPath, tryFileOperation } from '../files/fs.ts';
import { isLeftover, newScratchPath, type ScratchLocation } from '../system/scratch-directory.ts';
import type { ImageCache } from './cache.ts';
import { isBaseImageName, unlinkImmutable } from './lab-copies.ts';

type TemplateCache = Pick<ImageCache, 'folder' | 'processes'>;

const recordName = 'template.json';
const maxRecordBytes = 16 * 2 ** 20;
const idPattern = /^[0-9a-f]{16}$/u;

const maxPublishAttempts = 5;

export function createTemplateStore(cache: TemplateCache, env: ImageCache['env'] = {}): TemplateStore {
  const root = rootOf(cache);
  return {
    list: () =>
      catchFileErrors({ path: root, doing: 'read the templates' }, async () => {
        const checked = requirePrivate(root);
        return checked.ok ? ok(await readTemplates(root)) : checked;
      }),
    stage: () =>
      catchFileErrors({ path: root, doing: 'create a template' }, async () => {
        const created = await ensureDirectory(root);
        const checked = requirePrivate(root);
        if (!checked.ok) return checked;
        if (!created.ok) return created;
        for (const directory of findAbandoned(cache)) await removeDirectory(cache, directory);
        return ok(newScratchPath(scratchOf(cache)));
      }),
    publish: (directory, id, contents) =>
      tryFileOperation({ path: directory, doing: 'store the template' }, async () => {
        await writeRecord(directory, contents);
        await replaceDirectory(cache, directory, join(root, id));
      }),
    remove: (directory) =>
      tryFileOperation({ path: directory, doing: 'delete it' }, () => removeDirectory(cache, directory)),
    markUsed: (directory) => utimes(join(directory, recordName), new Date(), new Date()).catch(() => undefined),
    budgetBytes: () => parseBudget(env[budgetVariable]),
    digestSecret: (secret, salt) => scryptSync(secret, salt, 32).toString('hex'),
  };
}

/** The templates for `image list`. */
export function listTemplates(cache: TemplateCache): Promise<Result<readonly ListedTemplate[]>> {
  const root = rootOf(cache);
  return catchFileErrors({ path: root, doing: 'read the templates' }, async () =>
    ok((await readTemplates(root)).map(summarize)),
  );
}

interface PrunedTemplates {
  readonly templates: readonly ListedTemplate[];
  /** The directories of interrupted saves and deletions. */
  readonly abandoned: readonly { readonly file: string; readonly bytes: number }[];
}

/** Deletes all templates, and the directories of dead processes. Throws system errors. */
export async function pruneTemplates(cache: TemplateCache, { dryRun }: { dryRun: boolean }): Promise<PrunedTemplates> {
  const templates = (await readTemplates(rootOf(cache))).map(summarize);
  const abandoned = findAbandoned(cache).map((file) => ({ file, bytes: ownBytes(file) }));
  const directories = [...templates.map(({ directory }) => directory), ...abandoned.map(({ file }) => file)];
  if (!dryRun) for (const directory of directories) await removeDirectory(cache, directory);
  return { templates, abandoned };
}

function rootOf({ folder }: TemplateCache): string {
  return join(folder, cachePaths.templates(userId()));
}

function userId(): number {
  return process.getuid?.() ?? 0;
}

/** An absent directory passes. */
function requirePrivate(directory: string): Result<void> {
  const stats = lstatSync(directory, { throwIfNoEntry: false });
  if (stats === undefined) return ok(undefined);
  if (!stats.isDirectory() || stats.uid !== userId())
    return fail(failure('template_directory_unsafe', { directory, problem: 'owner' }));
  return (stats.mode & 0o077) === 0
    ? ok(undefined)
    : fail(failure('template_directory_unsafe', { directory, problem: 'mode' }));
}

/** Anything but a directory of this user counts as empty, as does a directory that another command has just deleted. */
function listOwnDirectory(directory: string): readonly string[] {
  try {
    const stats = lstatSync(directory);
    return stats.isDirectory() && stats.uid === userId() ? readdirSync(directory).sort() : [];
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return [];
    throw error;
  }
}

function readTemplates(root: string): Promise<readonly Template[]> {
  const ids = listOwnDirectory(root).filter((name) => idPattern.test(name));
  return Promise.all(ids.map((id) => readTemplate(id, join(root, id))));
}

async function readTemplate(id: string, directory: string): Promise<Template> {
  const text = await readPrivateFile(join(directory, recordName), { maxBytes: maxRecordBytes });
  const stored = parseJson((text.ok ? text.value : null) ?? '');
  const parsed = validate(templateRecordSchema, migrate(templateFormat, stored), recordName);
  const usedAtMs = lstatSync(join(directory, recordName), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const found = { id, directory, bytes: ownBytes(directory), usedAtMs };
  if (!parsed.ok) return { ...found, record: null, problem: `${recordName} is damaged or has another format` };
  const record = parsed.value;
  const damaged = record.files.find(({ name, bytes, modifiedAtSeconds }) => {
    const stats = lstatSync(join(directory, name), { throwIfNoEntry: false });
    return stats?.isFile() !== true || stats.size !== bytes || Math.floor(stats.mtimeMs / 1000) !== modifiedAtSeconds;
  });
  return { ...found, record, problem: damaged === undefined ? null : `${damaged.name} is missing or has changed` };
}

function summarize({ id, directory, record, problem, bytes }: Template): ListedTemplate {
  return {
    id,
    directory,
    createdAt: record?.createdAt ?? null,
    bytes,
    checkpoint: record?.checkpoint === true,
    nodes: record?.frozen.nodes.map(({ applied }) => applied.spec.name) ?? [],
    steps: record?.key.steps.map(({ name }) => name) ?? [],
    problem,
  };
}

/** The size without base images, which the cache also has. */
function ownBytes(directory: string): number {
  const names = listOwnDirectory(directory).filter((name) => !isBaseImageName(name));
  return names.reduce((sum, name) => sum + (lstatSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0), 0);
}

/** Makes the record and all files durable. */
async function writeRecord(directory: string, contents: Parameters<TemplateStore['publish']>[2]): Promise<void> {
  const files: TemplateRecord['files'][number][] = [];
  for (const name of frozenFiles(contents.frozen)) {
    const handle = await open(join(directory, name));
    try {
      await handle.sync();
      const { size, mtimeMs } = await handle.stat();
      files.push({ name, bytes: size, modifiedAtSeconds: Math.floor(mtimeMs / 1000) });
    } finally {
      await handle.close();
    }
  }
  const record: TemplateRecord = { schema: templateFormat.current, ...contents, files };
  await createPrivateFile(join(directory, recordName), `${JSON.stringify(record)}\n`);
  await syncPath(directory);
}

async function replaceDirectory(cache: TemplateCache, source: string, target: string): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      await rename(source, target);
      break;
    } catch (error) {
      if (!['ENOTEMPTY', 'EEXIST', 'ENOTDIR'].includes(errorCode(error)) || attempt === maxPublishAttempts) throw error;
      await removeDirectory(cache, target);
    }
  }
  await syncPath(dirname(target));
}

/** The directory loses its name first, so that no command finds a partly deleted template. */
async function removeDirectory(cache: TemplateCache, directory: string): Promise<void> {
  let doomed = newScratchPath(scratchOf(cache));
  try {
    await rename(directory, doomed);
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return;
    // A full file system may have no room for the new name.
    if (errorCode(error) !== 'ENOSPC' && errorCode(error) !== 'EDQUOT') throw error;
    doomed = directory;
  }
  for (const name of listOwnDirectory(doomed).filter(isBaseImageName))
    await unlinkImmutable(cache.folder, join(doomed, name));
  await rm(doomed, { recursive: true, force: true });
}

/** Holds the directories that are being filled or deleted. */
function scratchOf(cache: TemplateCache): ScratchLocation {
  return { parent: rootOf(cache), prefix: '.temporary-', processes: cache.processes };
}

function findAbandoned(cache: TemplateCache): readonly string[] {
  const scratch = scratchOf(cache);
  const names = listOwnDirectory(scratch.parent).filter((name) => isLeftover(scratch, name));
  return names.map((name) => join(scratch.parent, name));
}
