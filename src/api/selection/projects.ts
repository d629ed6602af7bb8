// Attaches labs to project directories.
import { existsSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { RemoteRecord } from '../../core/remote/record.ts';
import { defaultLabName } from '../../core/state/paths.ts';
import type { RegisteredLab } from '../../ports/labs.ts';
import { composeState, directories, labRegistry } from '../compose.ts';
import type { Environment, SelectedLab } from '../environment.ts';
import { unusedLabName } from './lab-name.ts';
import { isInPlace } from './ownership.ts';
import { forgetServer } from '../remote/registry.ts';
import {
  enclosingDirectories,
  hasMovedTo,
  labOfProject,
  type LabQuery,
  labsBeforeMove,
  labsOfProject,
  ownershipOf,
  readLabs,
  selectByName,
} from './select-lab.ts';

type Location = Pick<LabQuery, 'env' | 'cwd'>;

interface LabRecord {
  readonly name: string;
  readonly project: string;
  readonly identity: string | null;
  readonly priority: number;
}

interface Claim extends LabRecord {
  /** The lab that the directory selects, which differs from the claimed lab if the directory already had a lab. */
  readonly selects: string;
  /** The new main lab of the project that the claim takes the lab from. */
  readonly replacement: LabRecord | null;
}

type ClaimQuery = Pick<LabQuery, 'env' | 'cwd' | 'file'>;

/** Records the result of `findClaim`. Call it before creating nodes. */
export async function claimLab(lab: SelectedLab, query: ClaimQuery): Promise<Result<Claim | null>> {
  const claim = await findClaim(lab, query);
  if (!claim.ok || claim.value === null) return claim;
  const { replacement } = claim.value;
  const replaced = replacement === null ? ok(undefined) : await labRegistry.write(query.env, replacement);
  if (!replaced.ok) return replaced;
  const written = await labRegistry.write(query.env, claim.value);
  if (written.ok) return claim;
  // The default lab needs no record, because its history also names the project.
  return lab.name === defaultLabName ? ok(null) : written;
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
  const directory = query.file === '-' ? query.cwd : manifestDirectory;
  if (lab.selectedBy === 'home' || name === null || directory === null) return ok(null);
  const project = directories.realPath(directory);
  // Another command may have claimed the lab since it was selected.
  const labs = await readLabs(query);
  if (!labs.ok) return labs;
  const own = labsOfProject(labs.value, project).filter((each) => isInPlace(directories, each));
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
export async function recordMove(selected: SelectedLab, query: LabQuery): Promise<SelectedLab> {
  const labs = selected.selectedBy === 'home' ? null : await labRegistry.read(query.env);
  if (labs?.ok !== true) return selected;
  let { identity = null } = selected;
  for (const project of new Set(enclosingDirectories(labs.value, query))) {
    const moved = labsBeforeMove(labs.value, project).filter((lab) => hasMovedTo(labs.value, lab, project));
    const arrived = moved.length > 0 ? moved : await inheritedLabs(labsOfProject(labs.value, project), query);
    for (const { name, priority } of arrived) {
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
    const ownership = await ownershipOf(lab, location, { cwd: lab.project, manifest: null });
    if (ownership.kind !== 'checkout' || ownership.directory !== lab.project) break;
    inherited.push(lab);
  }
  return inherited;
}

/** True if the lab has no nodes and no disks, whether in its state or in its directory. */
async function isVacant({ home }: SelectedLab, { env, cwd }: Location): Promise<boolean> {
  if ((await labRegistry.contents(home)) === 'data') return false;
  // Another project must not inherit the server.
  const remote = await labRegistry.readRemote(home);
  if (!remote.ok || remote.value !== null) return false;
  const ports = composeState({ env, cwd, home });
  const state = ports.ok ? await ports.value.store.read() : ports;
  return state.ok && Object.values(state.value?.nodes ?? {}).every(({ phase }) => phase === 'destroyed');
}

/** Records a project that is known only from the lab's history, before a change deletes that history. Best effort. */
export async function preserveProject({ name, project }: SelectedLab, { env }: Location): Promise<void> {
  if (name === null || project === null) return;
  const labs = await labRegistry.read(env);
  if (labs.ok && labs.value.some((lab) => lab.name === name && lab.project === null))
    await labRegistry.write(env, { name, project, priority: 0 });
}

/** Field names are public JSON keys. */
interface Attachment {
  readonly lab: string;
  readonly project: string;
  /** The lab's earlier project directory. */
  readonly previous: string | null;
  /** The other labs that moved with the project. */
  readonly moved: readonly string[];
  /** The lab that the project selected before, if that is another lab. */
  readonly switchedFrom: string | null;
}

/**
 * Makes `directory` the project of an existing lab, and that lab the one that the directory selects. The other labs of a
 * moved project follow in their order.
 */
export async function attachLab(location: Location, name: string, directory: string): Promise<Result<Attachment>> {
  const labs = await readLabs(location);
  if (!labs.ok) return labs;
  const lab = selectByName(labs.value, name, location);
  if (!lab.ok) return lab;
  if (!existsSync(directory) || !statSync(directory).isDirectory())
    return fail(failure('usage_error', { problem: `${directory}: not a directory` }));
  const project = directories.realPath(directory);
  const present = labsOfProject(labs.value, project);
  const arriving = movedLabs(labs.value, lab.value, project);
  const moved = arriving.map((each) => each.name).filter((other) => other !== name);
  // The named lab comes first, so that an interruption cannot leave another lab selected.
  const records = [
    { name, project, priority: (present[0]?.priority ?? 0) + 1 },
    ...moved.map((other, index) => ({ name: other, project, priority: (present.at(-1)?.priority ?? 0) - 1 - index })),
  ];
  for (const record of records) {
    const written = await labRegistry.write(location.env, record);
    if (!written.ok) return written;
  }
  const before = (present[0] ?? arriving[0])?.name ?? name;
  return ok({ lab: name, project, previous: lab.value.project, moved, switchedFrom: before === name ? null : before });
}

/** After a move to another file system, the only evidence is that the old directory is gone and the new one has no lab. */
function movedLabs(
  labs: readonly RegisteredLab[],
  { project }: RegisteredLab,
  directory: string,
): readonly RegisteredLab[] {
  const renamed = labsBeforeMove(labs, directory);
  if (renamed.length > 0) return renamed;
  const hasMoved = project !== null && !existsSync(project) && labOfProject(labs, directory) === undefined;
  return hasMoved ? labsOfProject(labs, project) : [];
}

/** Releases the name and the project directory of an empty lab. */
export async function forgetLab(
  location: Environment,
  name: string,
  { detach = false } = {},
): Promise<Result<RemoteRecord | null>> {
  const labs = await labRegistry.read(location.env);
  const lab = labs.ok ? selectByName(labs.value, name, location) : labs;
  if (!lab.ok) return lab;
  const released = await forgetServer(location, { ...lab.value, detach });
  if (!released.ok) return released;
  if ((await labRegistry.contents(lab.value.home)) !== 'nothing') return fail(failure('lab_not_empty', { name }));
  const removed = await labRegistry.remove(location.env, name);
  return removed.ok ? released : removed;
}
