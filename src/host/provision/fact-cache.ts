// The lab's own cache of Ansible's facts. Each run of a step saves a version for each of its nodes, and a later step gets
// the newest version that belongs to one of the node's recorded results. So no command has to update the cache when it
// restores or recreates a node.
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { type FactOwner, type FactScope, gatheredFact } from '../../core/provision/facts.ts';
import { replacePrivateFile } from '../files/atomic-write.ts';

const maxVersionsPerHost = 100;

/** Ansible's files. It expires them by their age. */
const versionSchema = z.object({
  instance: z.string(),
  files: z.array(z.object({ name: z.string().regex(/^[^./][^/]*$/u), text: z.string(), modifiedMs: z.number() })),
});

type FactFile = z.infer<typeof versionSchema>['files'][number];

interface Directories {
  /** In the lab directory. */
  readonly saved: string;
  /** The directory of Ansible's jsonfile plugin, which exists only if the project caches facts. */
  readonly working: string;
}

/** Fills the working directory. Returns the function that saves it after the step. Both throw file errors. */
export async function loadFacts({ saved, working }: Directories, scope: FactScope): Promise<() => Promise<void>> {
  const versions = existsSync(saved) ? await readdir(saved) : [];
  // localhost and the other hosts without a node follow the lab as a whole.
  const others = { hostKey: '', instance: '', isDue: true, results: scope.nodes.flatMap(({ results }) => results) };
  const owners = [...scope.nodes, others].map((owner) => ({ ...owner, version: currentVersion(owner, versions) }));
  const loaded = new Map<string, string>();
  for (const { version, instance } of owners) {
    for (const { name, text, modifiedMs } of await readVersion(join(saved, version), instance)) {
      await mkdir(working, { recursive: true });
      await writeFile(join(working, name), text);
      await utimes(join(working, name), modifiedMs / 1000, modifiedMs / 1000);
      loaded.set(name, text);
    }
  }
  return async () => {
    if (!existsSync(working)) return;
    const cached = await readFactFiles(working);
    await mkdir(saved, { recursive: true, mode: 0o700 });
    for (const { hostKey, instance, isDue, version } of owners) {
      const files = cached.filter(({ name }) => ownerOf(name, scope) === hostKey);
      if (!isDue && files.every(({ name, text }) => loaded.get(name) === text)) continue;
      const target = isDue ? versionName(hostKey, scope.run.digest, Date.parse(scope.run.at)) : version;
      await replacePrivateFile(join(saved, target), JSON.stringify({ instance, files }));
      const older = newestFirst(versions.filter((name) => name.startsWith(shortHash(hostKey)) && name !== target));
      for (const name of older.slice(maxVersionsPerHost - 1)) await rm(join(saved, name), { force: true });
    }
  };
}

/** A node without a playbook of its own can still have facts, from `delegate_facts`. */
function currentVersion(
  { hostKey, instance, results }: Omit<FactOwner, 'hasPlayed'>,
  versions: readonly string[],
): string {
  const recorded = results.flatMap(({ digest, at }) => {
    const prefix = versionName(hostKey, digest, '');
    return versions.filter((name) => name.startsWith(prefix) && startOf(name) <= Date.parse(at));
  });
  return newestFirst(recorded)[0] ?? versionName(hostKey, instance, 0);
}

function versionName(hostKey: string, digest: string, startMs: number | ''): string {
  return `${shortHash(hostKey)}-${shortHash(digest)}-${startMs}`;
}

function startOf(version: string): number {
  return Number(version.split('-')[2]);
}

function newestFirst(versions: readonly string[]): readonly string[] {
  return versions.toSorted((left, right) => startOf(right) - startOf(left));
}

function shortHash(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

/** A missing or damaged version is empty. */
async function readVersion(path: string, instance: string): Promise<readonly FactFile[]> {
  try {
    const version = versionSchema.parse(JSON.parse(await readFile(path, 'utf8')));
    if (version.instance === instance) return version.files;
    return version.files.map((file) => ({
      ...file,
      text: file.text.replace(gatheredFact.name, gatheredFact.outdated),
    }));
  } catch {
    return [];
  }
}

async function readFactFiles(directory: string): Promise<readonly FactFile[]> {
  const files: FactFile[] = [];
  for (const name of await readdir(directory)) {
    const path = join(directory, name);
    const stats = await stat(path);
    if (stats.isFile() && !name.startsWith('.'))
      files.push({ name, text: await readFile(path, 'utf8'), modifiedMs: stats.mtimeMs });
  }
  return files;
}

/** Since version 2.19, Ansible starts the name of a file with its format. */
function ownerOf(file: string, { nodes }: FactScope): string {
  return [file, file.replace(/^s\d+_/u, '')].find((name) => nodes.some(({ hostKey }) => hostKey === name)) ?? '';
}
