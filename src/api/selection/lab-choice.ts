// Chooses the lab for a call. Every command and library call starts here.
import { dirname } from 'node:path';
import { fail, ok, type Result } from '../../core/errors/result.ts';
import type { Event } from '../../core/events.ts';
import { readImageOverride } from '../../core/manifest/image-override.ts';
import { decideLabUse, type LabWork, workOf } from '../../core/plan/lab-use.ts';
import { defaultLabName } from '../../core/state/paths.ts';
import { type CallName, traits } from '../../core/traits.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { labRegistry } from '../compose.ts';
import type { Environment, SelectedLab } from '../environment.ts';
import { locateLab, requestedServer, noServer } from '../remote/locate.ts';
import { conversionSourceIn } from './conversion-hint.ts';
import { type Caller, gatherFacts } from './facts.ts';
import { noteEarlierLabs, noteTakeover, warnOfUse } from './notices.ts';
import { claimLab, findClaim, preserveProject, recordMove } from './claims.ts';
import { describeConflict, type ProjectConflict, refusalOf, requireLabUse } from './refusal.ts';
import { type LabQuery, nearestLab, selectLab } from './select-lab.ts';

interface LabRequest extends Pick<Environment, 'env' | 'cwd' | 'home'> {
  readonly command: CallName;
  readonly lab: string | null;
  /** The working directory selected `lab` in an earlier call, so the user has not named it. */
  readonly labInferred?: boolean;
  /** The value of `--remote`. */
  readonly remote: string | null;
  readonly file: string | null;
  readonly needsManifest: boolean;
  readonly dryRun?: boolean;
  /** The work that the command's arguments and its terminal add to its traits. */
  readonly works?: readonly LabWork[];
  readonly namesNodes?: boolean;
  /** The user has accepted the offer of a separate lab. */
  readonly isSeparate?: boolean;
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

/** Selects the lab, and applies the verdict of `decideLabUse`. For `up`, also registers a new lab. */
export async function chooseLab(request: LabRequest): Promise<Result<LabChoice>> {
  const { command, env, cwd, file, needsManifest, home } = request;
  const { changes, lab: need } = traits[command];
  const server = requestedServer(request.remote, env);
  if (!server.ok) return server;
  const override = readImageOverride(env);
  if (needsManifest && !override.ok) return override;
  // The server may have a lab that this machine does not know.
  const allowNew = need !== 'required' || (server.value ?? noServer) !== noServer;
  const query = { env, cwd, file, allowNew, needsManifest, home, lab: request.lab };
  const selected = await selectLab(query);
  if (!selected.ok) return selected;
  const mayWrite = (changes !== 'nothing' || command === 'status') && request.dryRun !== true;
  // `attach` records and reports a move itself.
  const records = mayWrite && command !== 'attach';
  const found = records ? await recordMove(selected.value, query, { isSession: changes === 'guest' }) : selected.value;
  await noteTakeover(selected.value, found, request);
  const separate = command === 'up' ? await considerSeparateLab(found, query, request) : ok(found);
  if (!separate.ok) return separate;
  const place = { server: server.value, env, cwd, ignoresLab: need === 'unused' };
  const located = await locateLab(separate.value, place);
  const inferred = request.labInferred === true ? ({ selectedBy: 'directory' } as const) : {};
  const lab = located.ok ? located.value : separate.value;
  // `up` takes over an empty default lab.
  const claim = command === 'up' || command === 'plan' ? await findClaim(lab, query) : ok(null);
  if (!claim.ok) return claim;
  const isClaimed = claim.value !== null && located.ok;
  const conflict = isClaimed ? ok(null) : await applyVerdict({ ...lab, ...inferred }, request, located.ok);
  if (!conflict.ok) return conflict;
  if (lab.ignored !== undefined)
    await request.notify({ kind: 'warning', node: null, warning: warning('lab_option_ignored', lab.ignored) });
  if (changes === 'nodes' && request.dryRun !== true) await preserveProject(lab, query);
  if (['up', 'status', 'destroy', 'purge'].includes(command)) await noteEarlierLabs(lab, request);
  if (!located.ok) return located;
  const chosen = command === 'up' ? await registerForUp(lab, query, request) : ok(lab);
  if (!chosen.ok) return chosen;
  if (chosen.value === null) return chooseLab(request);
  return ok({
    lab: { ...chosen.value, ...inferred },
    labOption: await labOption(lab, query),
    conflict: conflict.value,
  });
}

function callerOf({ manifest }: SelectedLab, { env, cwd, file }: Pick<LabQuery, 'env' | 'cwd' | 'file'>): Caller {
  return { env, cwd, manifest, hasFile: file !== null };
}

/** Refuses the command or warns. Returns the conflict that changes the command's suggestions. */
async function applyVerdict(
  lab: SelectedLab,
  request: LabRequest,
  isLocated: boolean,
): Promise<Result<ProjectConflict | null>> {
  const works = [...workOf(request.command), ...(request.works ?? [])].filter((work) => work !== 'offer');
  if (works.length === 0) return ok(null);
  const caller = callerOf(lab, request);
  const facts = await gatherFacts(lab, caller, { skipsHistory: works.every((work) => work === 'read') });
  const verdict = decideLabUse(facts, works);
  if (verdict === 'use' || verdict === 'create') return ok(null);
  const found = await describeConflict(lab, caller, facts);
  // A separate lab would otherwise be suggested without the server that this lab cannot move to.
  const server = isLocated || request.remote === null ? [] : ['--remote', request.remote];
  const conflict = found && { ...found, separateLab: [...found.separateLab, ...server] };
  if (verdict === 'refuse') return fail(refusalOf(lab, works, conflict));
  if (request.labInferred === true && conflict?.isForeign !== true) return ok(null);
  await warnOfUse(lab, { facts, conflict, isSession: works.includes('shell') }, request);
  return ok(facts.caller === 'other' || works.includes('shell') ? conflict : null);
}

/** Fails if the name is another project's, or with the error that a terminal turns into the offer of a separate lab. */
async function considerSeparateLab(
  lab: SelectedLab,
  query: LabQuery,
  request: LabRequest,
): Promise<Result<SelectedLab>> {
  if (lab.selectedBy === 'name' && query.file === null && lab.name !== defaultLabName) {
    const claimed = await requireClaimable(lab, query);
    return claimed.ok ? ok(lab) : claimed;
  }
  // A conversion has choices, so it is never offered.
  const mayWriteManifest = query.file === null && request.namesNodes !== true && !conversionSourceIn(query.cwd);
  if (request.works?.includes('offer') !== true || (lab.manifest === null && !mayWriteManifest)) return ok(lab);
  const caller = callerOf(lab, query);
  const facts = await gatherFacts(lab, caller);
  const conflict = decideLabUse(facts, ['offer']) === 'create' ? await describeConflict(lab, caller, facts) : null;
  if (conflict === null) return ok(lab);
  if (request.isSeparate !== true) return fail(refusalOf(lab, ['apply'], conflict));
  const manifest = query.file === null ? (facts.project?.manifest ?? null) : lab.manifest;
  return selectSeparate(conflict.suggestedName, { ...query, file: manifest });
}

export async function selectSeparate(name: string, query: LabQuery): Promise<Result<SelectedLab>> {
  const lab = await selectLab({ ...query, lab: name });
  // Another command has just taken the name, which the claim then reports.
  return lab.ok ? ok({ ...lab.value, project: null }) : lab;
}

/** Fails with `lab_name_taken` if the selected manifest is that of another project than the lab's. */
export async function requireClaimable(lab: SelectedLab, query: LabQuery): Promise<Result<void>> {
  if (lab.manifest === null) return ok(undefined);
  // A named lab supplies its own manifest where the working directory has none.
  const caller = { ...callerOf(lab, query), ...(query.file === null && { cwd: dirname(lab.manifest) }) };
  return requireLabUse({ ...lab, selectedBy: 'directory' }, caller, 'claim');
}

/** Returns null if another command has registered the name since the selection, which must then be repeated. */
async function registerForUp(
  lab: SelectedLab,
  query: LabQuery,
  { notify }: LabRequest,
): Promise<Result<SelectedLab | null>> {
  // Projects compete for the default lab, so the engine records that claim under the lock, after every check.
  const isContested =
    lab.name === defaultLabName && lab.remote === undefined && (await labRegistry.contents(lab.home)) !== 'data';
  const claimed = await (isContested ? findClaim : claimLab)(lab, query);
  if (!claimed.ok) return claimed;
  if (claimed.value === null && (await isTaken(lab, query))) return ok(null);
  if (claimed.value !== null && (lab.selectedBy === 'name' || lab.newProject !== undefined)) {
    const { project, selects } = claimed.value;
    const caveat = selects === lab.name ? '' : `; without --lab, commands there still use lab ${selects}`;
    await notify({ kind: 'note', text: `created lab ${lab.name ?? ''} for ${project}${caveat}` });
  }
  const { project, identity = null } = claimed.value ?? lab;
  const { newProject: _, ...registered } = lab;
  return rememberServer({ ...registered, project, identity }, query);
}

export async function isTaken({ name, project, selectedBy }: SelectedLab, { env }: LabQuery): Promise<boolean> {
  if (project !== null || name === defaultLabName || selectedBy === 'home') return false;
  const labs = await labRegistry.read(env);
  return labs.ok && labs.value.some((lab) => lab.name === name && lab.project !== null);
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

/** Commands such as `destroy` take no `-f`, so they need `--lab` if the manifest's location selected the lab. */
export async function labOption(lab: SelectedLab, query: LabQuery): Promise<string | null> {
  if (lab.selectedBy === 'home') return null;
  if (lab.isNearest === true && query.file === null) return nearestLab;
  if (lab.selectedBy === 'name') return lab.name;
  if (query.file === null) return null;
  const local = await selectLab({ ...query, file: null });
  return local.ok && local.value.name === lab.name ? null : lab.name;
}
