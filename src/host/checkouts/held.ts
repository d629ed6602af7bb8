// Checks which of a node's objects and files the host's repository has. One that cannot be read has none.
import { createReadStream } from 'node:fs';
import { lstat, readlink } from 'node:fs/promises';
import { join } from 'node:path';
import type { RepositorySurvey } from '../../core/checkouts/survey.ts';
import { errorCode } from '../files/fs.ts';
import { hasGit } from '../git/pointers.ts';
import { git, type GitHost } from './repository.ts';
import { gitFileMode, startBlobHash } from './working-files.ts';

type ChangedFile = RepositorySurvey['changes'][number]['files'][number];

export interface HeldObjects {
  readonly present: ReadonlySet<string>;
  /** Git deletes the other objects in time. A commit needs a reference or a reflog that reaches it, and any other object a reference. */
  readonly referenced: Set<string>;
}

export async function findHeldObjects(
  host: GitHost,
  directory: string | null,
  { refs, parents, changes }: RepositorySurvey,
): Promise<HeldObjects> {
  const held = { present: new Set<string>(), referenced: new Set<string>() };
  const staged = changes.flatMap(({ ref, files }) => (ref.startsWith('staged/') ? files.map(({ blob }) => blob) : []));
  const added = [
    ...refs.flatMap(({ id, isCopied }) => (isCopied === true ? [] : id)),
    ...Object.keys(parents),
    ...changes.map(({ commit }) => commit),
  ];
  const tags = refs.flatMap(({ tag }) => tag ?? []);
  const wanted = [...refs.map(({ id }) => id), ...added, ...tags, ...staged];
  if (directory === null || wanted.length === 0) return held;
  const lines = async (args: readonly string[], ids: readonly string[] = []): Promise<string[]> =>
    (await git(host, directory, args, { stdin: ids.map((id) => `${id}\n`).join('') })).split('\n');
  try {
    const listed = new Set(await lines(['cat-file', '--batch-check=%(objectname) %(objecttype)'], wanted));
    for (const id of wanted) if (!listed.has(`${id} missing`)) held.present.add(id);
    const commits = added.filter((id) => listed.has(`${id} commit`));
    const unreached = new Set(
      commits.length > 0 ? await lines(['rev-list', '--stdin', '--not', '--all', '--reflog'], commits) : [],
    );
    for (const id of commits) if (!unreached.has(id)) held.referenced.add(id);
    if ([...tags, ...added].some((id) => held.present.has(id) && !listed.has(`${id} commit`)))
      for (const id of await lines(['for-each-ref', '--format=%(objectname)'])) held.referenced.add(id);
  } catch {
    // The objects that have not been confirmed count as unfetched.
  }
  return held;
}

/** The files that are neither in the host's HEAD nor in its working tree, with these contents and this mode. */
export async function findLackingFiles(
  host: GitHost,
  tree: string,
  files: readonly ChangedFile[],
): Promise<ChangedFile[]> {
  const args = ['--literal-pathspecs', 'ls-tree', '-z', 'HEAD', '--', ...files.map(({ path }) => path)];
  const committed = new Set(
    (files.length > 0 && hasGit(tree) ? await git(host, tree, args).catch(() => '') : '').split('\0'),
  );
  const lacking: ChangedFile[] = [];
  for (const file of files) {
    if (committed.has(`${file.mode ?? ''} blob ${file.blob}\t${file.path}`)) continue;
    const isSame = await hasFile(join(tree, file.path), file, host.signal).catch(
      (error: unknown) => /^0+$/u.test(file.blob) && ['ENOENT', 'ENOTDIR'].includes(errorCode(error)),
    );
    if (!isSame) lacking.push(file);
  }
  return lacking;
}

/** Git would run the repository's filters to compute the ID. */
async function hasFile(path: string, { blob, mode }: ChangedFile, signal: AbortSignal): Promise<boolean> {
  const stats = await lstat(path);
  const isLink = stats.isSymbolicLink();
  const ownMode = isLink ? '120000' : gitFileMode(stats.mode);
  if ((!isLink && !stats.isFile()) || (mode ?? ownMode) !== ownMode) return false;
  const hash = startBlobHash(blob.length === 40 ? 'sha1' : 'sha256', stats.size);
  const chunks: AsyncIterable<Buffer> | Buffer[] = isLink
    ? [await readlink(path, 'buffer')]
    : createReadStream(path, { signal });
  for await (const chunk of chunks) hash.update(chunk);
  return hash.digest('hex') === blob;
}
