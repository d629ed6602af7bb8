// Chooses the lab for a call. Every command and library call starts here, and no other file of the directory is imported from outside.
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Traits } from '../../core/commands/traits.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { Event } from '../../core/events.ts';
import { readImageOverride } from '../../core/manifest/image-override.ts';
import type { LabLocation, SelectedLab } from '../environment.ts';
import { completeRecords, registerLab, rememberServer, requireClaimable } from './claims.ts';
import { notesOnLabs } from './notes.ts';
import type { Labs } from './records.ts';
import { type LabQuery, selectLab } from './rule.ts';
import { locateLab, noServer, requestedServer } from './server.ts';

export { initProject } from './init-project.ts';
export { commonGitDirectory, labsOfOtherCheckouts } from './checkouts.ts';
export { releaseLab } from './claims.ts';
export {
  findCheckout,
  findProject,
  firstManifest,
  holdsHome,
  readWorkdirs,
  vagrantfileNameIn,
  workdirsOf,
} from './project.ts';
export { isInPlace, isRemote, type KnownLab, readLabs } from './records.ts';
export { type LabQuery, selectLab } from './rule.ts';
export { attachCommandFor, locateLab, noServer, otherRemoteLabs, requestedServer } from './server.ts';

interface LabRequest extends LabQuery {
  readonly command: Traits & { readonly name: string };
  /** The command line as it was typed, without the program's name. */
  readonly words?: readonly string[];
  /** The value of `--remote`. */
  readonly remote: string | null;
  readonly dryRun?: boolean;
  readonly notify?: (note: Event) => Promise<void>;
}

export interface LabChoice {
  readonly lab: SelectedLab;
  /** The value of `--lab` that suggested commands need to reach the same lab. */
  readonly labOption: string | null;
}

/** Selects the lab and its machine. A command that creates nodes also registers a new lab. */
export async function chooseLab(request: LabRequest): Promise<Result<LabChoice>> {
  const { command, env, cwd, words = [command.name] } = request;
  const { changes, discards, lab: need, createsLab, updatesRegistry = changes !== 'nothing' } = command;
  const server = requestedServer(request.remote, env);
  if (!server.ok) return server;
  const override = readImageOverride(env);
  if (request.needsManifest === true && !override.ok) return override;
  // The server may have a lab that this machine does not know.
  const allowNew = need !== 'required' || (server.value ?? noServer) !== noServer;
  const query = { ...request, allowNew };
  const selected = await selectLab(query);
  if (!selected.ok) return selected;
  const { lab, labs } = selected.value;
  const { name, project, fromRepository } = lab;
  if (discards && !request.dryRun && lab.selectedBy === 'directory' && name && project && fromRepository)
    return fail(failure('lab_name_required', { name, project, repository: fromRepository, words }));
  const mayWrite = updatesRegistry && !request.dryRun;
  if (mayWrite) await labs.saveFindings();
  if (mayWrite && changes !== 'guest') await completeRecords(labs, lab);
  if (lab.selectedBy === 'nothing' && need !== 'unused' && need !== 'incidental')
    return fail(
      failure('lab_not_selected', { cwd, labs: labs.all, words, needsManifest: command.manifest !== undefined }),
    );
  const located = await locateLab(lab, { server: server.value, env, ignoresLab: need === 'unused' });
  const chosen = mayWrite && createsLab && located.ok ? await claim(labs, located.value, query) : located;
  if (!chosen.ok) return chosen;
  // Another command has registered the name since the selection.
  if (chosen.value === null) return chooseLab(request);
  for (const text of await notesOnLabs(labs, command, lab, chosen.value))
    await request.notify?.({ kind: 'note', text });
  return ok({ lab: chosen.value, labOption: await labOption(chosen.value, query) });
}

async function claim(labs: Labs, lab: SelectedLab, { file }: LabQuery): Promise<Result<SelectedLab | null>> {
  // Without a manifest, the command can only use the nodes that the lab has.
  if (lab.manifest === null ? file === null && lab.project === null : !existsSync(lab.manifest)) return ok(lab);
  const allowed = file === null ? requireClaimable(labs, lab) : ok(undefined);
  const registered = allowed.ok ? await registerLab(labs, lab) : allowed;
  return registered.ok && registered.value !== null ? rememberServer(registered.value) : registered;
}

/** Commands such as `destroy` take no `-f`, so they need `--lab` if the manifest's location selected the lab. */
export async function labOption(lab: SelectedLab, query: LabQuery): Promise<string | null> {
  if (lab.selectedBy !== 'directory') return lab.selectedBy === 'name' ? lab.name : null;
  if (lab.project !== null && lab.fromRepository !== undefined) return lab.name;
  // The name of a lab that is not registered yet selects nothing.
  const isPlain = lab.project === null || (query.file === null && query.opened === undefined);
  return isPlain || (await selects({ ...query, file: null, opened: undefined }, lab)) ? query.lab : lab.name;
}

/** The lab's last manifest may now be in another project, whose lab the `-f` of a suggested command would select. */
export async function keepingLab(
  last: string | null,
  { selected, env, cwd }: Omit<LabLocation, 'home'>,
): Promise<{ readonly file: string | null; readonly lab?: string | null }> {
  if (last === null || selected?.selectedBy !== 'directory') return { file: last };
  if (await selects({ env, cwd, file: last, home: null, lab: '.' }, selected)) return { file: last };
  const own = join(selected.project ?? '/', basename(last));
  return { file: existsSync(own) ? own : last, lab: selected.name };
}

async function selects(query: LabQuery, { name }: SelectedLab): Promise<boolean> {
  const selected = await selectLab(query);
  return selected.ok && selected.value.lab.name === name;
}
