// Finds the work of a node that the host's checkout lacks.
import { createHash } from 'node:crypto';
import { isAbsolute, join, posix } from 'node:path';
import { shellQuote } from '../../core/base/text.ts';
import { maxNamedFiles, type RepositorySurvey } from '../../core/checkouts/survey.ts';
import { type CheckoutWork, tagNamespace } from '../../core/checkouts/work.ts';
import type { SurveyedCheckout } from '../../ports/checkouts.ts';
import type { Layout } from '../../ports/state.ts';
import { hasGit } from '../git/pointers.ts';
import { findHeldObjects, findLackingFiles, type HeldObjects } from './held.ts';
import { git, type GitHost } from './repository.ts';

type Piece = CheckoutWork['unfetched'][number];

export async function findUnfetched(
  host: GitHost,
  layout: Layout,
  surveyed: SurveyedCheckout,
): Promise<CheckoutWork[]> {
  const { node, uuid, checkout, isDefault, isStopped, repositories } = surveyed;
  const work: CheckoutWork[] = [];
  for (const repository of repositories) {
    const { branch, unknown, damage } = repository;
    const path = posix.resolve(checkout.guest, repository.path);
    const tree = checkout.host === null || isAbsolute(repository.path) ? null : join(checkout.host, repository.path);
    const directory = checkout.host === null ? null : findCounterpart(checkout.host, repository.path);
    // If the checkout has moved or gone, the printed command fetches into the working directory.
    const held = await findHeldObjects(host, directory ?? host.cwd, repository);
    const kept = surveyed.kept.find((each) => each.path === repository.path);
    for (const id of kept ? objectsOf(kept) : []) held.referenced.add(id);
    const unfetched = [
      ...lackingRefs(repository, held),
      ...(await lackingChanges(host, tree, repository, { held, kept })),
    ];
    const name = `${node}.${layout.name ?? ''}`;
    // The suffix keeps a later lab of the same name from replacing these references.
    const suffix = createHash('sha256').update(`${uuid}${path}`).digest('hex').slice(0, 6);
    const remote = await findFreePrefix(host, directory ?? host.cwd, `refs/remotes/${name}-${suffix}`, unfetched);
    const fetchCommand = shellQuote([
      ...(layout.name === undefined ? ['env', `PADDOCK_HOME=${layout.home}`] : []),
      ...['git', ...(directory === null ? [] : ['-C', directory]), 'fetch'],
      ...(repositories.length > 1 ? ['--no-recurse-submodules'] : []),
      `paddock::${name}+work${isDefault && repository.path === '.' ? '' : `:${path}`}`,
      `+refs/*:${remote}/*`,
    ]);
    work.push({ path, branch, unknown, ...(damage !== undefined && { damage }), unfetched, isStopped, fetchCommand });
  }
  return work;
}

/**
 * The host's repository at the longest end of the path, which finds a submodule also from `.git/modules` or a worktree.
 * The work of a repository that only the node has goes into the checkout around it.
 */
function findCounterpart(checkout: string, path: string): string | null {
  const names = path.split('/');
  return [...names.map((_, index) => join(checkout, ...names.slice(index))), checkout].find(hasGit) ?? null;
}

/** Git cannot store the branch `a/b` where an earlier fetch has stored `a`. Such a fetch gets a numbered prefix. */
async function findFreePrefix(
  host: GitHost,
  directory: string | null,
  first: string,
  pieces: readonly Piece[],
): Promise<string> {
  if (directory === null || pieces.length === 0) return first;
  const args = ['for-each-ref', '--format=%(refname)', first, `${first}-*/**`];
  const stored = (await git(host, directory, args).catch(() => '')).split('\n');
  const isBlocked = (name: string): boolean =>
    stored.some((each) => each.startsWith(`${name}/`) || name.startsWith(`${each}/`));
  let prefix = first;
  for (let number = 2; pieces.some(({ ref }) => isBlocked(`${prefix}/${ref}`)); number++) prefix = `${first}-${number}`;
  return prefix;
}

function objectsOf({ refs, parents, changes }: RepositorySurvey): readonly string[] {
  return [
    ...refs.flatMap(({ id, tag = id }) => [id, tag]),
    ...Object.keys(parents),
    ...changes.map(({ commit }) => commit),
  ];
}

function lackingRefs({ refs, parents }: RepositorySurvey, { present, referenced }: HeldObjects): Piece[] {
  const pieces: Piece[] = [];
  const isLacking = (commit: string): boolean => commit in parents && !referenced.has(commit);
  for (const { ref, id, tag, isCopied } of refs) {
    // The user may have deleted a branch that the node has never changed.
    const isHeld = referenced.has(id) || referenced.has(tag ?? id) || (isCopied === true && present.has(id));
    const lacking = new Set(isHeld ? [] : [id]);
    for (const commit of lacking) for (const parent of parents[commit]?.filter(isLacking) ?? []) lacking.add(parent);
    if (lacking.size === 0 && (tag === undefined || referenced.has(tag))) continue;
    const served = ref.replace(/^tags\//u, `${tagNamespace}/`);
    pieces.push({ ref: served, tip: tag ?? id, commits: lacking.size, changedFiles: 0, files: [] });
  }
  return pieces;
}

async function lackingChanges(
  host: GitHost,
  tree: string | null,
  { changes }: RepositorySurvey,
  { held, kept }: { readonly held: HeldObjects; readonly kept: RepositorySurvey | undefined },
): Promise<Piece[]> {
  const pieces: Piece[] = [];
  const keyOf = ({ path, mode, blob }: (typeof changes)[number]['files'][number]): string =>
    [mode, blob, path].join(' ');
  for (const { ref, count, files } of changes.filter(({ commit }) => !held.referenced.has(commit))) {
    const keptFiles = new Set(kept?.changes.find((each) => each.ref === ref)?.files.map(keyOf));
    // The host has an unreferenced version only if it was staged there, or has been fetched.
    const open = files.filter(
      (file) => !keptFiles.has(keyOf(file)) && !(ref.startsWith('staged/') && held.present.has(file.blob)),
    );
    const lacking = tree === null ? open : await findLackingFiles(host, tree, open);
    const changedFiles = count - files.length + lacking.length;
    const named = lacking.slice(0, maxNamedFiles).map(({ path }) => path);
    if (changedFiles > 0) pieces.push({ ref, commits: 0, changedFiles, files: named });
  }
  return pieces;
}
