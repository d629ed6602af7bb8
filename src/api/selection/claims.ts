// Records the project of a lab when the lab is created, and when the project has moved.
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { ok, type Result } from '../../core/errors/result.ts';
import { standingOf } from '../../core/plan/lab-use.ts';
import { defaultLabName } from '../../core/state/paths.ts';
import type { LabRecord, RegisteredLab } from '../../ports/labs.ts';
import { directories, labRegistry } from '../compose.ts';
import type { SelectedLab } from '../environment.ts';
import { gatherFacts, readState } from './facts.ts';
import { unusedLabName } from './lab-name.ts';
import { findCheckout, isInPlace } from './project.ts';
import {
  enclosingDirectories,
  hasMovedTo,
  type LabQuery,
  labsBeforeMove,
  labsOfProject,
  readLabs,
} from './select-lab.ts';

type Location = Pick<LabQuery, 'env' | 'cwd'>;

interface Claim extends LabRecord {
  /** The lab that the directory selects, which differs from the claimed lab if the directory already had a lab. */
  readonly selects: string;
  /** The new main lab of the project that the claim takes the lab from. */
  readonly replacement: LabRecord | null;
}

type ClaimQuery = Pick<LabQuery, 'env' | 'cwd' | 'file'>;

/** Records the result of `findClaim`. Call it before creating nodes. Null if another command was first. */
export async function claimLab(lab: SelectedLab, query: ClaimQuery): Promise<Result<Claim | null>> {
  const claim = await findClaim(lab, query);
  if (!claim.ok || claim.value === null) return claim;
  const { replacement } = claim.value;
  const replaced = replacement === null ? ok(undefined) : await labRegistry.write(query.env, replacement);
  if (!replaced.ok) return replaced;
  if (lab.name !== defaultLabName) {
    const added = await labRegistry.add(query.env, claim.value);
    return added.ok ? ok(added.value ? claim.value : null) : added;
  }
  // The default lab needs no record, because its history also names the project.
  return (await labRegistry.write(query.env, claim.value)).ok ? claim : ok(null);
}

/** The project that loses this main lab gets an empty lab instead. Its commands would otherwise act on a clone. */
function replacementFor(name: string, labs: readonly RegisteredLab[]): LabRecord | null {
  const lost = labs.find((lab) => lab.name === name);
  if (lost === undefined || lost.project === null) return null;
  const { project, identity, priority } = lost;
  const [main, next] = labsOfProject(labs, project);
  if (main !== lost || next === undefined) return null;
  return { name: unusedLabName(project, labs), project, identity, priority: priority + 1 };
}

/**
 * The manifest's directory becomes the project of a new lab, or of a default lab that holds no data. Returns null if
 * there is nothing to record.
 */
export async function findClaim(lab: SelectedLab, query: ClaimQuery): Promise<Result<Claim | null>> {
  const { name, manifest } = lab;
  const manifestDirectory = manifest !== null && existsSync(manifest) ? dirname(manifest) : null;
  const directory = lab.newProject ?? (query.file === '-' ? query.cwd : manifestDirectory);
  if (lab.selectedBy === 'home' || name === null || directory === null) return ok(null);
  const project = directories.realPath(directory);
  // Another command may have claimed the lab since it was selected.
  const labs = await readLabs(query);
  if (!labs.ok) return labs;
  const own = labsOfProject(labs.value, project).filter((each) => isInPlace(each));
  if (own.some((each) => each.name === name)) return ok(null);
  const isClaimed = labs.value.some((each) => each.name === name && each.project !== null);
  if (isClaimed && (name !== defaultLabName || !(await isVacant(lab, query)))) return ok(null);
  const [current] = own;
  const keepsCurrent = current !== undefined && (await labRegistry.contents(current.home)) !== 'nothing';
  const priority = (current?.priority ?? 0) + (keepsCurrent ? -1 : 1);
  const identity = directories.identity(project);
  const selects = keepsCurrent ? current.name : name;
  return ok({ name, project, identity, priority, selects, replacement: replacementFor(name, labs.value) });
}

/**
 * Records that the caller's project has moved, or that it is a new checkout of the project that was at the same path.
 * Best effort. Returns the lab as it is now recorded.
 */
export async function recordMove(
  selected: SelectedLab,
  query: LabQuery,
  { isSession = false } = {},
): Promise<SelectedLab> {
  const labs = selected.selectedBy === 'home' ? null : await labRegistry.read(query.env);
  if (labs?.ok !== true) return selected;
  let { identity = null } = selected;
  for (const project of new Set(enclosingDirectories(labs.value, query))) {
    const moved = labsBeforeMove(labs.value, project).filter((lab) => hasMovedTo(labs.value, lab, project));
    const arrived = moved.length > 0 ? moved : await inheritedLabs(labsOfProject(labs.value, project), query);
    for (const { name, priority } of [...arrived, ...(await unmarkedLabs(labs.value, project, query, isSession))]) {
      const written = await labRegistry.write(query.env, { name, project, priority });
      if (written.ok && name === selected.name) identity = directories.identity(project);
    }
  }
  return { ...selected, identity };
}

/** Stops at the first lab in doubt, because the directory would otherwise select a later lab. */
async function inheritedLabs(labs: readonly RegisteredLab[], location: Location): Promise<readonly RegisteredLab[]> {
  const inherited: RegisteredLab[] = [];
  for (const lab of labs) {
    const caller = { env: location.env, cwd: lab.project, manifest: null };
    if (isInPlace(lab) || standingOf(await gatherFacts(lab, caller)) !== 'owner') break;
    inherited.push(lab);
  }
  return inherited;
}

/** The labs whose record does not identify the repository yet. A session does not ask Git again about an empty one. */
async function unmarkedLabs(
  labs: readonly RegisteredLab[],
  project: string,
  { env }: Location,
  isSession: boolean,
): Promise<readonly RegisteredLab[]> {
  const unmarked: RegisteredLab[] = [];
  for (const lab of labsOfProject(labs, project)) {
    const isMarked = lab.repository !== undefined && (isSession || lab.repository.length > 0);
    if (isMarked || !isInPlace(lab) || findCheckout({ env, cwd: project }) === null) continue;
    // Another project may be claiming an empty lab.
    if ((await labRegistry.contents(lab.home)) === 'data') unmarked.push(lab);
  }
  return unmarked;
}

/** True if the lab has no nodes and no disks, whether in its state or in its directory. */
async function isVacant({ home }: SelectedLab, { env }: Location): Promise<boolean> {
  if ((await labRegistry.contents(home)) === 'data') return false;
  // Another project must not inherit the server.
  const remote = await labRegistry.readRemote(home);
  if (!remote.ok || remote.value !== null) return false;
  const state = await readState(home, env);
  return state !== undefined && Object.values(state?.nodes ?? {}).every(({ phase }) => phase === 'destroyed');
}

/** Records a project that is known only from the lab's history, before a change deletes that history. Best effort. */
export async function preserveProject({ name, project }: SelectedLab, { env }: Location): Promise<void> {
  if (name === null || project === null) return;
  const labs = await labRegistry.read(env);
  if (labs.ok && labs.value.some((lab) => lab.name === name && lab.project === null))
    await labRegistry.write(env, { name, project, priority: 0 });
}
