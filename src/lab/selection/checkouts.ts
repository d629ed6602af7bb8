// Finds the labs that other checkouts of a project's repository have.
import { basename, join, relative } from 'node:path';
import { compareText } from '../../core/base/text.ts';
import { composeState, directories, labRegistry } from '../compose-state.ts';
import type { Env, SelectedLab } from '../environment.ts';
import { lastManifest } from '../manifest.ts';
import { findCheckout } from './project.ts';
import { isInPlace, isRemote, type KnownLab, readLabs } from './records.ts';

/**
 * The local labs with data that the same manifest has in other worktrees and clones, also in deleted ones. The best
 * source of a copy is first: a checkout that exists, its main lab, a worktree before a clone, and the latest to have
 * applied its manifest. Labs that cannot be read are left out.
 */
export async function labsOfOtherCheckouts(env: Env, own: SelectedLab): Promise<readonly KnownLab[]> {
  const project = own.project ?? own.newProject ?? null;
  const checkout = findCheckout({ env, cwd: project });
  if (project === null || checkout === null) return [];
  const labs = await readLabs(env, [project]);
  const place = relative(checkout, project);
  const gitDirectory = await commonGitDirectory(checkout);
  let marks: readonly string[] | undefined;
  const found: { readonly lab: KnownLab; readonly rank: string; readonly appliedAt: string }[] = [];
  for (const lab of labs.ok ? labs.value.all : []) {
    const exists = isInPlace(lab);
    if (lab.name === own.name || lab.project === null || (exists && lab.project === project)) continue;
    const root = exists ? findCheckout({ env, cwd: lab.project }) : null;
    // The root of a deleted checkout is unknown.
    const hasPlace = exists ? root !== null && join(root, place) === lab.project : lab.project.endsWith(place);
    if (!hasPlace || (await isRemote(lab)) || (await labRegistry.contents(lab.home)) !== 'data') continue;
    const isWorktree = root !== null && (await commonGitDirectory(root)) === gitDirectory;
    if (!isWorktree) {
      const theirs = exists && !lab.repository?.length ? directories.repositoryMarks(lab.project) : lab.repository;
      marks ??= directories.repositoryMarks(project);
      if (!marks.some((mark) => theirs?.includes(mark))) continue;
    }
    const ports = composeState({ env, cwd: null, home: lab.home });
    const applied = ports.ok ? await lastManifest(ports.value.store) : null;
    if (applied !== null && own.manifest !== null && stemOf(applied.path) !== stemOf(own.manifest)) continue;
    const rank = [exists, !lab.isSecondary, isWorktree].map(Number).join('');
    found.push({ lab, rank, appliedAt: applied?.operation.startedAt ?? '' });
  }
  return found
    .sort((a, b) => compareText(b.rank, a.rank) || compareText(b.appliedAt, a.appliedAt))
    .map(({ lab }) => lab);
}

export async function commonGitDirectory(checkout: string): Promise<string> {
  const link = await directories.gitLink(checkout);
  return link?.kind === 'worktree' ? directories.realPath(link.commonDirectory) : join(checkout, '.git');
}

function stemOf(manifest: string): string {
  return basename(manifest).replace(/\.ya?ml$/u, '');
}
