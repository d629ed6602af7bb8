// Chooses the lab for a call, and tells the user which lab that is.
import { dirname } from 'node:path';
import { plainCommand } from '../../core/errors/catalog.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import type { Event } from '../../core/events.ts';
import { readImageOverride } from '../../core/manifest/image-override.ts';
import { defaultLabName } from '../../core/state/paths.ts';
import { type CallName, traits } from '../../core/traits.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { directories, labRegistry } from '../compose.ts';
import type { OperationContext } from '../context.ts';
import type { Environment, SelectedLab } from '../environment.ts';
import { requireOneLab } from './ambiguity.ts';
import { isInOtherProject } from './checkout.ts';
import { currentDirectory } from './ownership.ts';
import {
  findManifestConflict,
  findProjectConflict,
  offerSeparateLab,
  type ProjectConflict,
} from './project-conflict.ts';
import { claimLab, findClaim, preserveProject, recordMove } from './projects.ts';
import { locateLab, requestedServer, noServer } from '../remote/locate.ts';
import { type LabQuery, nearestLab, ownershipOf, selectLab } from './select-lab.ts';
import { conversionSourceIn } from './conversion-hint.ts';

/** Their only purpose is to run steps, a script or Ansible. */
const stepCommands: readonly CallName[] = [
  'provision',
  'provision --script',
  'ansible',
  'ansible-playbook',
  'run ansible',
];

interface LabRequest extends Pick<Environment, 'env' | 'cwd' | 'signal' | 'streams' | 'home'> {
  readonly command: CallName;
  readonly lab: string | null;
  /** The working directory selected `lab` in an earlier call, so the user has not named it. */
  readonly labInferred?: boolean;
  /** The value of `--remote`. */
  readonly remote: string | null;
  readonly file: string | null;
  readonly needsManifest: boolean;
  readonly dryRun?: boolean;
  /** The user can answer a question on the terminal. */
  readonly interactive: boolean;
  /** The caller can offer to write a manifest. */
  readonly mayStartProject?: boolean;
  /** Shows a warning or a note. */
  readonly notify: (event: Event) => Promise<void>;
}

export interface LabChoice {
  readonly lab: SelectedLab;
  /** The value of `--lab` that suggested commands need to reach the same lab. */
  readonly labOption: string | null;
  /** Set if the command uses another project's lab. */
  readonly conflict: ProjectConflict | null;
}

/** Selects the lab. For `up`, also creates it or offers a separate lab. */
export async function chooseLab(request: LabRequest): Promise<Result<LabChoice>> {
  const { command, env, cwd, file, needsManifest, home } = request;
  const server = requestedServer(request.remote, env);
  if (!server.ok) return server;
  const override = readImageOverride(env);
  if (needsManifest && !override.ok) return override;
  // The server may have a lab that this machine does not know.
  const allowNew = traits[command].lab !== 'required' || (server.value ?? noServer) !== noServer;
  const query = { env, cwd, file, allowNew, needsManifest, home, lab: request.lab };
  const selected = await selectLab(query);
  if (!selected.ok) return selected;
  const mayWrite = (traits[command].changes !== 'nothing' || command === 'status') && request.dryRun !== true;
  // `attach` records and reports a move itself.
  const lab = mayWrite && command !== 'attach' ? await recordMove(selected.value, query) : selected.value;
  // The discard guard and the write guard cover the commands that discard data or run steps only in some states.
  if (traits[command].discards || stepCommands.includes(command)) {
    const clear = requireOneLab(lab, traits[command].discards ? 'discard' : 'steps');
    if (!clear.ok) return clear;
  }
  if (lab.ignored !== undefined)
    await request.notify({ kind: 'warning', node: null, warning: warning('lab_option_ignored', lab.ignored) });
  if (traits[command].changes === 'nodes' && request.dryRun !== true) await preserveProject(lab, query);
  if (['up', 'status', 'destroy', 'purge'].includes(command)) await noteEarlierLabs(lab, request);
  const locate = (): Promise<Result<SelectedLab>> =>
    locateLab(lab, { server: server.value, env, cwd, ignoresLab: traits[command].lab === 'unused' });
  if (command === 'up') return chooseForUp(lab, query, request, locate);
  const located = await locate();
  return located.ok ? ok(await completeChoice(located.value, query, request)) : located;
}

/** A command that accepts an unused name fails only when it finds no lab. The name is then probably mistyped. */
export async function withUnknownLab(
  failures: readonly Failure[],
  { selected, env }: Pick<OperationContext, 'selected' | 'env'>,
): Promise<readonly Failure[]> {
  const name = selected?.selectedBy === 'name' && selected.remote === undefined ? selected.name : null;
  if (name === null || selected?.isNearest === true || failures.every(({ reason }) => reason !== 'no_deployment'))
    return failures;
  const labs = await labRegistry.read(env);
  if (!labs.ok || labs.value.some((lab) => lab.name === name)) return failures;
  return failures.map((each) => (each.reason === 'no_deployment' ? { ...each, unknownLab: name } : each));
}

async function chooseForUp(
  lab: SelectedLab,
  query: LabQuery,
  request: LabRequest,
  locate: () => Promise<Result<SelectedLab>>,
): Promise<Result<LabChoice>> {
  // The CLI answers this failure with the offer of a manifest.
  if (await startsProject(lab, request)) {
    const text = `note: if you answer no, up uses lab ${lab.name ?? ''}, which belongs to ${lab.project ?? ''}`;
    await request.notify({ kind: 'note', text });
    return fail(failure('nothing_desired', { command: 'up' }));
  }
  const conflict = await findManifestConflict(lab, query);
  const isNamed = lab.selectedBy === 'name' && query.file === null && lab.name !== defaultLabName;
  if (isNamed && conflict !== null && conflict.directory !== conflict.owner)
    return fail(failure('lab_name_taken', conflict));
  if (conflict !== null && lab.selectedBy === 'directory' && request.interactive) {
    await suggestAttach(conflict, request);
    const accepted = await offerSeparateLab(conflict, request);
    if (accepted === null) return fail(failure('declined', { command: 'up', typed: null, expected: 'y' }));
    // The project's manifest may be in a parent of the working directory.
    if (accepted) return chooseLab({ ...request, lab: conflict.suggestedName, file: lab.manifest });
  }
  const located = await locate();
  if (!located.ok) {
    // The error alone would suggest using the other project's lab without the server.
    const server = request.remote === null ? [] : ['--remote', request.remote];
    if (conflict !== null && lab.selectedBy === 'directory')
      await warnOfConflict({ ...conflict, separateLab: [...conflict.separateLab, ...server] }, request);
    return located;
  }
  // Projects compete for the default lab, so the engine records that claim under the lock, after every check.
  const isContested =
    lab.name === defaultLabName &&
    located.value.remote === undefined &&
    (await labRegistry.contents(lab.home)) !== 'data';
  const claimed = await (isContested ? findClaim : claimLab)(lab, query);
  if (!claimed.ok) return claimed;
  if (claimed.value !== null && lab.selectedBy === 'name') {
    const { project, selects } = claimed.value;
    const caveat = selects === lab.name ? '' : `; without --lab, commands there still use lab ${selects}`;
    await request.notify({ kind: 'note', text: `created lab ${lab.name ?? ''} for ${project}${caveat}` });
  }
  const { project, identity = null } = claimed.value ?? lab;
  const chosen = await rememberServer({ ...located.value, project, identity }, query);
  return chosen.ok ? ok(await completeChoice(chosen.value, query, request)) : chosen;
}

async function startsProject(lab: SelectedLab, request: LabRequest): Promise<boolean> {
  if (request.mayStartProject !== true || lab.manifest !== null || request.file !== null) return false;
  return (await isInOtherProject(lab, request)) && conversionSourceIn(request.cwd) === undefined;
}

/** Precedes the first connection, so that a repeated `up` cannot create a local lab after that connection has failed. */
async function rememberServer(lab: SelectedLab, { file }: LabQuery): Promise<Result<SelectedLab>> {
  if (lab.remote?.isRecorded !== false || (lab.manifest === null && file === null)) return ok(lab);
  const { server, name } = lab.remote;
  const written = await labRegistry.writeRemote(lab.home, { server, name, inUse: false });
  return written.ok ? ok({ ...lab, remote: { ...lab.remote, isRecorded: true } }) : written;
}

/** Records `--remote` for the lab of a new manifest, unless that lab is on another machine. */
export async function rememberServerOf(
  location: Pick<LabQuery, 'env' | 'cwd' | 'home' | 'lab'>,
  { path, server }: { readonly path: string; readonly server: string | null },
): Promise<boolean> {
  const query = { ...location, file: path, allowNew: true };
  const selected = await selectLab(query);
  const located = selected.ok ? await locateLab(selected.value, { ...location, server }) : selected;
  const remembered = located.ok ? await rememberServer(located.value, query) : located;
  return remembered.ok && remembered.value.remote !== undefined;
}

async function completeChoice(selected: SelectedLab, query: LabQuery, request: LabRequest): Promise<LabChoice> {
  const { command } = request;
  const lab: SelectedLab = request.labInferred === true ? { ...selected, selectedBy: 'directory' } : selected;
  const choice = { lab, labOption: await labOption(selected, query), conflict: null };
  const { changes } = traits[command];
  const concernsChange = changes === 'lab' || changes === 'nodes' || command === 'plan';
  // `import` refuses another project's lab.
  const needsCheck = lab.selectedBy === 'directory' && concernsChange && command !== 'import';
  // `up` takes over an empty default lab, so its plan has no conflict.
  const claim = needsCheck && command === 'plan' ? await findClaim(lab, query) : null;
  if (claim?.ok === true && claim.value !== null) return choice;
  const conflict = needsCheck ? await findProjectConflict(lab, query) : null;
  if (request.labInferred === true && conflict?.isForeign !== true) return choice;
  if (needsCheck && command !== 'plan') await warnOutsideProject(lab, request);
  if (conflict !== null && lab.manifest !== null) await warnOfConflict(conflict, request);
  return { ...choice, conflict };
}

async function warnOfConflict(conflict: ProjectConflict, request: LabRequest): Promise<void> {
  await suggestAttach(conflict, request);
  const { name, owner, separateLab } = conflict;
  await request.notify({
    kind: 'warning',
    node: null,
    warning: warning('lab_of_other_project', { lab: name, owner, separateLab }),
  });
}

/** Outside every project, a command falls back to the default lab, which the user may have forgotten. */
async function warnOutsideProject(lab: SelectedLab, request: LabRequest): Promise<void> {
  const { name, project, manifest } = lab;
  const { cwd, file } = request;
  if (name === null || project === null || manifest !== null || file !== null || cwd === null) return;
  // Without a manifest or a state, `up` only fails or offers a new project.
  if (request.command === 'up' && (await labRegistry.contents(lab.home)) === 'nothing') return;
  if ((await ownershipOf(lab, request, { cwd, manifest })).kind === 'owner') return;
  const convertFrom = conversionSourceIn(cwd) ?? null;
  await request.notify({
    kind: 'warning',
    node: null,
    warning: warning('outside_project', { lab: name, owner: project, convertFrom }),
  });
}

/** A new checkout with a separate lab would otherwise hide the labs of the directory that it has replaced. */
async function noteEarlierLabs(lab: SelectedLab, { env, notify }: LabRequest): Promise<void> {
  if (lab.manifest === null || (lab.selectedBy !== 'directory' && lab.isNearest !== true)) return;
  const directory = directories.realPath(dirname(lab.manifest));
  const labs = await labRegistry.read(env);
  for (const other of labs.ok ? labs.value : []) {
    if (other.name === lab.name || other.project !== directory) continue;
    if (currentDirectory(directories, other) !== null || (await labRegistry.contents(other.home)) !== 'data') continue;
    const purge = plainCommand(['purge', '--lab', other.name]);
    await notify({
      kind: 'note',
      text: `note: lab ${other.name} belongs to an earlier directory at ${directory}, and may still be running. If you no longer need its data, run: ${purge}`,
    });
  }
}

/** Suggests `attach` if the lab's project may have moved here, because a new lab would not have its nodes. */
async function suggestAttach({ owner, directory, move }: ProjectConflict, request: LabRequest): Promise<void> {
  if (move === undefined) return;
  const attach = plainCommand(['attach', move.selectedLab, directory]);
  await request.notify({
    kind: 'note',
    text: `note: ${owner} ${owner === directory ? 'was replaced' : 'no longer exists'}. If this is the same project, run: ${attach}`,
  });
}

/** Commands such as `destroy` take no `-f`, so they need `--lab` if the manifest's location selected the lab. */
async function labOption(lab: SelectedLab, query: LabQuery): Promise<string | null> {
  if (lab.selectedBy === 'home') return null;
  if (lab.isNearest === true && query.file === null) return nearestLab;
  if (lab.selectedBy === 'name') return lab.name;
  if (query.file === null) return null;
  const local = await selectLab({ ...query, file: null });
  return local.ok && local.value.name === lab.name ? null : lab.name;
}

/**
 * Runs `create`, which writes the manifest at `path`, and gives the project a lab if the user named one or the selected
 * lab belongs to another project. Returns the name of the new lab, or null.
 */
export async function initProject(
  location: Pick<LabQuery, 'env' | 'cwd' | 'home' | 'lab'>,
  path: string,
  create: () => Promise<Result<unknown>>,
): Promise<Result<string | null>> {
  const query = { ...location, file: path, allowNew: true };
  if (location.home !== null || location.env['PADDOCK_HOME'] !== undefined) {
    const created = await create();
    return created.ok ? ok(null) : created;
  }
  const selected = await selectLab(query);
  if (!selected.ok) return selected;
  // A new manifest in another directory starts a project, even below an existing project.
  const caller = { cwd: dirname(path), manifest: path, startsProject: true };
  const conflict = await findProjectConflict(selected.value, { ...query, file: null }, caller);
  const isNamed = selected.value.selectedBy === 'name';
  if (isNamed && conflict !== null && conflict.directory !== conflict.owner)
    return fail(failure('lab_name_taken', conflict));
  const lab = conflict === null || isNamed ? selected : await selectLab({ ...query, lab: conflict.suggestedName });
  if (!lab.ok) return lab;
  const created = await create();
  if (!created.ok) return created;
  const claimed = await claimLab(lab.value, query);
  if (!claimed.ok) return claimed;
  return ok(claimed.value !== null && lab.value.selectedBy === 'name' ? lab.value.name : null);
}
