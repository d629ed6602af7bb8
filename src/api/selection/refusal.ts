// Words the verdicts of `decideLabUse`, with the command that gives the caller's project its own lab.
import { dirname, join } from 'node:path';
import { shellQuote } from '../../core/base/text.ts';
import type { NextCommand } from '../../core/errors/classes.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { decideLabUse, type LabWork } from '../../core/plan/lab-use.ts';
import { directories, labRegistry } from '../compose-state.ts';
import type { SelectedLab } from '../environment.ts';
import { conversionSourceIn } from './conversion-hint.ts';
import { type Caller, type Evidence, type Facts, gatherFacts } from './facts.ts';
import { unusedLabName } from './lab-name.ts';
import { findCheckout, isInPlace, type Project } from './project.ts';

/** A lab, and a caller from another project. */
export interface ProjectConflict {
  readonly name: string;
  readonly owner: string;
  /** The caller's project. It has the path of `owner` if it has replaced that directory. */
  readonly directory: string;
  readonly isOwnerGone: boolean;
  /** The caller may not discard the lab's data. */
  readonly isForeign: boolean;
  /** Set if the project may have moved to `directory`. Attaching `selectedLab` keeps the order of its labs. */
  readonly move?: { readonly selectedLab: string };
  /** An unused name for a separate lab, and the command that creates such a lab. */
  readonly suggestedName: string;
  readonly separateLab: NextCommand;
}

export async function requireLabUse(
  lab: SelectedLab,
  caller: Caller,
  work: LabWork,
  given?: Evidence,
): Promise<Result<void>> {
  const facts = await gatherFacts(lab, caller, given);
  if (decideLabUse(facts, [work]) !== 'refuse') return ok(undefined);
  return fail(refusalOf(lab, [work], await describeConflict(lab, caller, facts)));
}

/** Accepts a playbook if the manifest's directory or the working directory may run it. */
export async function requireOwnPlaybooks(
  lab: SelectedLab,
  { env, cwd, file, remote }: Pick<Caller, 'env' | 'cwd'> & { file: string | null; remote?: Evidence['store'] },
): Promise<Result<void>> {
  const from = (start: string | null) =>
    requireLabUse(lab, { env, cwd: start, manifest: null }, 'ansible', { store: remote });
  return file !== null && (await from(dirname(file))).ok ? ok(undefined) : from(cwd);
}

export function refusalOf(lab: SelectedLab, works: readonly LabWork[], conflict: ProjectConflict | null): Failure {
  if (lab.ignored !== undefined) return failure('lab_ambiguous', lab.ignored);
  const name = lab.name ?? '';
  const usage = (advice: string): Failure =>
    failure('usage_error', { problem: `lab ${name} belongs to ${lab.project ?? ''}. ${advice}` });
  if (works.includes('ansible') || conflict === null)
    return usage(
      `To create a lab for this project, run "paddock up --lab .". To use lab ${name} from here, set PADDOCK_LAB=${name}`,
    );
  if (works.includes('bare'))
    return usage(
      `To use that lab, add --lab ${name}. To give this project its own lab, run: paddock ${shellQuote(conflict.separateLab)}`,
    );
  if (works.includes('claim')) return failure('lab_name_taken', conflict);
  const isApplied = works.includes('apply') && !works.includes('erase');
  return failure('lab_of_other_project', { ...conflict, ...(isApplied && { isApplied }) });
}

/** Null unless the caller is in another project. */
export async function describeConflict(
  lab: SelectedLab,
  caller: Caller,
  facts: Facts,
): Promise<ProjectConflict | null> {
  const { name, project: owner, manifest, identity = null } = lab;
  const { project } = facts;
  if (name === null || owner === null || project === undefined) return null;
  const read = await labRegistry.read(caller.env);
  const labs = read.ok ? read.value : [];
  const file = caller.hasFile === true && facts.usesOwnersManifest !== true ? manifest : null;
  const suggestedName = unusedLabName(file === null ? project.directory : directories.realPath(dirname(file)), labs);
  const server = lab.remote === undefined ? [] : ['--remote', lab.remote.server];
  const separateLab = [
    ...(await separateLabCommand({ ...project, manifest: file ?? project.manifest }, suggestedName, caller)),
    ...server,
  ];
  const isOwnerGone = !isInPlace({ project: owner, identity });
  const isForeign = decideLabUse(facts, ['discard']) === 'refuse';
  const conflict = { name, owner, directory: project.directory, isOwnerGone, isForeign, suggestedName, separateLab };
  if (facts.isOwnerDeleted !== true || project.manifest === null) return conflict;
  const [main] = labs
    .filter((each) => each.project === owner && !isInPlace(each))
    .sort((a, b) => b.priority - a.priority);
  return { ...conflict, move: { selectedLab: main?.name ?? name } };
}

/** With `-f`, `up` accepts the lab of any project, so that form has no name that another project could take first. */
async function separateLabCommand(
  { directory, manifest }: Project,
  name: string,
  caller: Caller,
): Promise<NextCommand> {
  const { cwd } = caller;
  const local =
    cwd === null || caller.hasFile === true
      ? null
      : join(directories.realPath(cwd), (await directories.findManifest(cwd)) ?? '');
  if (manifest !== null) return manifest === local ? ['up', '--lab', name] : ['up', '-f', manifest, '--lab', '.'];
  const convertFrom = conversionSourceIn(directory);
  if (convertFrom === undefined && findCheckout(caller) === directory) return ['init', 'dev'];
  const source = convertFrom === undefined ? [] : ['--from', join(directory, convertFrom)];
  return ['init', ...source, '-f', join(directory, 'paddock.yml'), '--lab', name];
}
