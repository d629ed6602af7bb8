// Finds the work of a node that the host's checkout lacks.
import { createHash } from 'node:crypto';
import { lstatSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../core/base/primitives.ts';
import { shellQuote } from '../../core/base/text.ts';
import { type CheckoutWork, type RepositorySurvey } from '../../core/checkouts/work.ts';
import type { SurveyedCheckout } from '../../ports/checkouts.ts';
import type { Layout } from '../../ports/state.ts';
import { git, type GitHost, hasGit } from './repository.ts';

const maxNamedFiles = 5;

export async function findUnfetched(
  host: GitHost,
  layout: Layout,
  surveyed: SurveyedCheckout,
): Promise<CheckoutWork[]> {
  const { node, uuid, checkout, isDefault, isStopped, repositories } = surveyed;
  const work: CheckoutWork[] = [];
  for (const repository of repositories) {
    const { branch, unknown, refs, changes } = repository;
    const path = join(checkout.guest, repository.path);
    const tree = checkout.host === null ? null : join(checkout.host, repository.path);
    // The work of a repository that only the node has goes into the checkout around it.
    const directory = [tree, checkout.host].find((each) => each !== null && hasGit(each)) ?? null;
    // If the checkout has moved or gone, the printed command fetches into the working directory.
    const held = await findHeld(host, directory ?? host.cwd, repository).catch(() => new Set<string>());
    const unfetched: CheckoutWork['unfetched'][number][] = [];
    for (const { ref, commits } of refs) {
      const lacking = commits.filter((commit) => !held.has(commit)).length;
      if (lacking > 0) unfetched.push({ ref, tip: commits[0], commits: lacking, changedFiles: 0, files: [] });
    }
    for (const { ref, count, files } of changes.filter(({ commit }) => !held.has(commit))) {
      const lacking = files
        .filter((file) => tree === null || !hasBlob(join(tree, file.path), file.blob))
        .map((file) => file.path);
      const changedFiles = count - files.length + lacking.length;
      if (changedFiles > 0) unfetched.push({ ref, commits: 0, changedFiles, files: lacking.slice(0, maxNamedFiles) });
    }
    const name = `${node}.${layout.name ?? ''}`;
    // The suffix keeps a later lab of the same name from replacing these references.
    const remote = `${name}-${createHash('sha256').update(`${uuid}${path}`).digest('hex').slice(0, 6)}`;
    const fetch = shellQuote([
      ...(layout.name === undefined ? ['env', `PADDOCK_HOME=${layout.home}`] : []),
      ...['git', ...(directory === null ? [] : ['-C', directory]), 'fetch'],
      ...(repositories.length > 1 ? ['--no-recurse-submodules'] : []),
      `paddock::${name}+work${isDefault && repository.path === '.' ? '' : `:${path}`}`,
      `+refs/*:refs/remotes/${remote}/*`,
    ]);
    work.push({ path, branch, unknown, unfetched, isStopped, fetchCommand: fetch });
  }
  return work;
}

/** A commit that no reference or reflog reaches is not held, because Git deletes it in time. */
async function findHeld(
  host: GitHost,
  directory: string | null,
  { refs, changes }: RepositorySurvey,
): Promise<Set<string>> {
  const wanted = [...refs.flatMap(({ commits }) => commits), ...changes.map(({ commit }) => commit)];
  if (directory === null) return new Set();
  const listed = await git(host, directory, ['cat-file', '--batch-check=%(objectname)'], {
    stdin: `${wanted.join('\n')}\n`,
  });
  const present = listed.split('\n').filter((line) => /^[\da-f]+$/u.test(line));
  const stdin = present.map((id) => `${id}\n`).join('');
  const unreached = new Set(
    (await git(host, directory, ['rev-list', '--stdin', '--not', '--all', '--reflog'], { stdin })).split('\n'),
  );
  return new Set(present.filter((id) => !unreached.has(id)));
}

/** An ID of zeros stands for a deleted file. Git would run the repository's filters to compute the ID. */
function hasBlob(path: string, blob: string): boolean {
  const stats = attempt(() => lstatSync(path));
  if (stats === null) return /^0+$/u.test(blob);
  const bytes = attempt(() => (stats.isFile() ? readFileSync(path) : readlinkSync(path, 'buffer')));
  const hash = createHash(blob.length === 40 ? 'sha1' : 'sha256');
  return bytes !== null && hash.update(`blob ${bytes.length}\0`).update(bytes).digest('hex') === blob;
}
