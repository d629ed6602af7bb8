// Chooses the lab for a command line, and tells the user which lab that is.
import { describeLab, type Environment, type SelectedLab } from '../api/environment.ts';
import {
  claimLab,
  findProjectConflict,
  offerSeparateLab,
  preserveProject,
  type ProjectConflict,
} from '../api/projects.ts';
import { type LabQuery, selectLab } from '../api/select-lab.ts';
import { fail, failure, ok, type Result } from '../core/errors/result.ts';
import type { Event } from '../core/events.ts';
import { warning } from '../core/warnings/catalog.ts';
import { formatCommand } from '../ui/errors.ts';
import type { Command, CommandOutcome, GlobalOptions, Invocation } from './command.ts';
import { fileOption, textOption } from './options.ts';
import type { CommandInput } from './parse.ts';

interface LabRequest extends Pick<Environment, 'env' | 'cwd' | 'signal' | 'streams'> {
  readonly command: Command;
  readonly input: CommandInput;
  readonly global: GlobalOptions;
  /** Shows a warning or a note. */
  readonly notify: (event: Event) => Promise<void>;
}

export interface LabChoice {
  readonly lab: SelectedLab;
  /** The value of `--lab` that suggested commands need to reach the same lab. */
  readonly labOption: string | null;
  /** Set if the command uses another project's lab, with the command that creates a separate lab. */
  readonly conflict: (ProjectConflict & { readonly remedy: string }) | null;
}

/** The first words of the commands that work before their lab exists. */
const newLabCommands: ReadonlySet<string> = new Set([
  'up',
  'plan',
  'validate',
  'doctor',
  'setup',
  'image',
  'update',
  'network',
]);

/** Selects the lab. For `up`, also creates it or offers a separate lab. */
export async function chooseLab(request: LabRequest): Promise<Result<LabChoice>> {
  const { command, global, env, cwd } = request;
  const file = textOption(request.input, 'file');
  const allowNew = newLabCommands.has(command.name.split(' ')[0] ?? '');
  const needsManifest = command.options.some(({ flags }) => flags === fileOption.flags);
  const query = { env, cwd, file, allowNew, needsManifest, home: global.home, lab: global.lab ?? null };
  const selected = await selectLab(query);
  if (!selected.ok) return selected;
  const lab = selected.value;
  if (lab.selectedBy === 'home' && query.lab !== null && query.lab !== lab.name)
    await request.notify({
      kind: 'warning',
      node: null,
      warning: warning('lab_option_ignored', { lab: query.lab, home: lab.home }),
    });
  if (command.changesLab === true) await preserveProject(lab, query);
  return command.name === 'up' ? chooseForUp(lab, query, request) : ok(await completeChoice(lab, query, request));
}

async function chooseForUp(lab: SelectedLab, query: LabQuery, request: LabRequest): Promise<Result<LabChoice>> {
  const conflict = await findProjectConflict(lab, query);
  if (conflict !== null && lab.selectedBy === 'name' && query.file === null && lab.name !== 'default')
    return fail(failure('lab_name_taken', conflict));
  if (conflict !== null && lab.selectedBy === 'directory' && isInteractive(request)) {
    await suggestAttach(conflict, request);
    const accepted = await offerSeparateLab(conflict, request);
    if (accepted === null) return fail(failure('declined', { command: 'up', typed: null, expected: 'y' }));
    const global = { ...request.global, lab: conflict.suggestedName };
    // The project's manifest may be in a parent of the working directory.
    const input = { ...request.input, options: { ...request.input.options, file: lab.manifest ?? undefined } };
    if (accepted) return chooseLab({ ...request, global, input });
  }
  const claimed = await claimLab(lab, query);
  if (!claimed.ok) return claimed;
  if (claimed.value !== null && lab.selectedBy === 'name') {
    const { project, selects } = claimed.value;
    const caveat = selects === lab.name ? '' : `; without --lab, commands there still use lab ${selects}`;
    await request.notify({ kind: 'note', text: `created lab ${lab.name ?? ''} for ${project}${caveat}` });
  }
  return ok(await completeChoice({ ...lab, project: claimed.value?.project ?? lab.project }, query, request));
}

async function completeChoice(lab: SelectedLab, query: LabQuery, request: LabRequest): Promise<LabChoice> {
  const { command } = request;
  const choice = { lab, labOption: await labOption(lab, query), conflict: null };
  const shouldWarn = lab.selectedBy === 'directory' && (command.changesLab === true || command.name === 'plan');
  const conflict = shouldWarn ? await findProjectConflict(lab, query) : null;
  if (conflict === null) return choice;
  await suggestAttach(conflict, request);
  const remedy = formatCommand(['up', '--lab', conflict.suggestedName], { file: query.file, home: null });
  const { name, owner, suggestedName } = conflict;
  await request.notify({
    kind: 'warning',
    node: null,
    warning: warning('lab_of_other_project', { lab: name, owner, suggestedName }),
  });
  return { ...choice, conflict: { ...conflict, remedy } };
}

/** Suggests `attach` if the lab's project may have moved here, because a new lab would not have its nodes. */
async function suggestAttach({ name, owner, movedTo }: ProjectConflict, request: LabRequest): Promise<void> {
  if (movedTo === undefined) return;
  const attach = formatCommand(['attach', name, movedTo], { file: null, home: null });
  await request.notify({
    kind: 'note',
    text: `note: ${owner} no longer exists. If you moved that project here, run: ${attach}`,
  });
}

/** Commands such as `destroy` take no `-f`, so they need `--lab` if the manifest's location selected the lab. */
async function labOption(lab: SelectedLab, query: LabQuery): Promise<string | null> {
  if (lab.selectedBy === 'home') return null;
  if (lab.selectedBy === 'name') return lab.name;
  if (query.file === null) return null;
  const local = await selectLab({ ...query, file: null });
  return local.ok && local.value.name === lab.name ? null : lab.name;
}

function isInteractive({ streams, global, input: { options } }: LabRequest): boolean {
  const isScripted = global.format !== 'text' || options['yes'] === true || options['expectPlan'] !== undefined;
  return streams.stdin.isTTY === true && streams.stderr.isTTY === true && !isScripted;
}

/** Rewrites `ssh NODE.LAB` as `--lab LAB ssh NODE` if that lab exists. Node names contain no dots. */
export async function splitQualifiedNode(request: LabRequest): Promise<LabRequest> {
  const { command, input, global, env, cwd } = request;
  const [first = '', ...rest] = input.arguments;
  const [, node, lab] = /^([\w-]+)\.([\w-]+)$/u.exec(first) ?? [];
  if (command.takesGuestCommand !== true || input.options['all'] === true) return request;
  if (node === undefined || lab === undefined) return request;
  const selected = await selectLab({ env, cwd, home: global.home, lab: global.lab ?? lab, file: null });
  if (!selected.ok || selected.value.name !== lab) return request;
  return { ...request, global: { ...global, lab }, input: { ...input, arguments: [node, ...rest] } };
}

/**
 * Runs `create`, which writes the manifest at `path`, and gives the project a lab if the user named one or the selected
 * lab belongs to another project. Returns the name of the new lab, or null.
 */
export async function initProject(
  { env, cwd, global }: Invocation,
  path: string,
  create: () => Promise<Result<unknown>>,
): Promise<Result<string | null>> {
  const query = { env, cwd, home: global.home, lab: global.lab ?? null, file: path, allowNew: true };
  if (global.home !== null || env['PADDOCK_HOME'] !== undefined) {
    const created = await create();
    return created.ok ? ok(null) : created;
  }
  const selected = await selectLab(query);
  if (!selected.ok) return selected;
  // A new manifest in another directory starts a project, even below an existing project.
  const conflict = await findProjectConflict(selected.value, { ...query, file: null });
  if (conflict !== null && selected.value.selectedBy === 'name') return fail(failure('lab_name_taken', conflict));
  const lab = conflict === null ? selected : await selectLab({ ...query, lab: conflict.suggestedName });
  if (!lab.ok) return lab;
  const created = await create();
  if (!created.ok) return created;
  const claimed = await claimLab(lab.value, query);
  if (!claimed.ok) return claimed;
  return ok(claimed.value !== null && lab.value.selectedBy === 'name' ? lab.value.name : null);
}

/** Names the lab in the output of `status`, `plan` and a deletion preview, and its project in `nodes_removed`. */
export function withLabDetails(
  outcome: CommandOutcome,
  { lab, conflict }: LabChoice,
  { command, input }: Pick<LabRequest, 'command' | 'input'>,
): CommandOutcome {
  if (outcome.kind === 'failed' && conflict !== null) {
    const { owner, remedy } = conflict;
    const failures = outcome.failures.map((each) => (each.reason === 'nodes_removed' ? { ...each, owner } : each));
    return { ...outcome, failures, ...(outcome.report === null && { firstSuggestion: remedy }) };
  }
  if (outcome.kind !== 'result' || lab.name === null) return outcome;
  const text = [describeLab(lab), outcome.text].join('\n\n');
  if (command.name === 'status' || command.name === 'plan')
    return { ...outcome, text, document: Object.assign({ lab: lab.name }, outcome.document) };
  return command.changesLab === true && input.options['dryRun'] === true ? { ...outcome, text } : outcome;
}
