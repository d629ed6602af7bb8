// The lab's own cache of Ansible's facts. Each run of a step saves a version for each of its nodes, and a later step gets
// the newest version that belongs to one of the node's recorded results. So no command has to update the cache when it
// restores or recreates a node.
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { type FactOwner, type FactScope, gatheredFact } from '../../core/ansible/facts.ts';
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

/** Owns the facts of localhost and the other hosts without a node. Stored file names hash these values. */
const otherHosts = { hostKey: '', instance: '', isDue: true };

type Owner = Omit<FactOwner, 'hasPlayed'>;

/** The facts of one run of Ansible. Both methods throw file errors. */
export class FactCache {
  readonly #directories: Directories;
  readonly #scope: FactScope;
  readonly #owners: readonly Owner[];
  readonly #loadedTexts = new Map<string, string>();
  #versions: readonly string[] = [];

  constructor(directories: Directories, scope: FactScope) {
    this.#directories = directories;
    this.#scope = scope;
    this.#owners = [...scope.nodes, { ...otherHosts, results: scope.nodes.flatMap(({ results }) => results) }];
  }

  /** Fills the working directory with the current version of each owner. */
  async load(): Promise<void> {
    const { saved, working } = this.#directories;
    this.#versions = existsSync(saved) ? await readdir(saved) : [];
    for (const owner of this.#owners) {
      const files = await readVersion(join(saved, this.#currentVersion(owner)), owner.instance);
      for (const { name, text, modifiedMs } of files) {
        await mkdir(working, { recursive: true });
        await writeFile(join(working, name), text);
        await utimes(join(working, name), modifiedMs / 1000, modifiedMs / 1000);
        this.#loadedTexts.set(name, text);
      }
    }
  }

  /** A node of the run gets a new version. Any other node keeps its version, which `delegate_facts` may have changed. */
  async save(): Promise<void> {
    const { saved, working } = this.#directories;
    const { run } = this.#scope;
    if (!existsSync(working)) return;
    const cached = await readFactFiles(working);
    await mkdir(saved, { recursive: true, mode: 0o700 });
    for (const owner of this.#owners) {
      const { hostKey, instance, isDue } = owner;
      const files = cached.filter(({ name }) => ownerOf(name, this.#scope) === hostKey);
      if (!isDue && files.every(({ name, text }) => this.#loadedTexts.get(name) === text)) continue;
      const target = isDue ? `${seriesOf(hostKey, run.digest)}-${Date.parse(run.at)}` : this.#currentVersion(owner);
      await replacePrivateFile(join(saved, target), JSON.stringify({ instance, files }));
      const older = newestFirst(
        this.#versions.filter((name) => name.startsWith(shortHash(hostKey)) && name !== target),
      );
      for (const name of older.slice(maxVersionsPerHost - 1)) await rm(join(saved, name), { force: true });
    }
  }

  /** A node without a recorded result has one version for its instance. */
  #currentVersion({ hostKey, instance, results }: Owner): string {
    const runs = results.map(({ digest, at }) => ({ series: seriesOf(hostKey, digest), endMs: Date.parse(at) }));
    const isRecorded = (name: string): boolean =>
      runs.some(({ series, endMs }) => name.startsWith(series) && startOf(name) <= endMs);
    return newestFirst(this.#versions.filter(isRecorded))[0] ?? `${seriesOf(hostKey, instance)}-0`;
  }
}

/** The name of a version is its series, a hyphen, and the start of its run in milliseconds. */
function seriesOf(hostKey: string, digest: string): string {
  return `${shortHash(hostKey)}-${shortHash(digest)}`;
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
  const names = [file, file.replace(/^s\d+_/u, '')];
  return names.find((name) => nodes.some(({ hostKey }) => hostKey === name)) ?? otherHosts.hostKey;
}
