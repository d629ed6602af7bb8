// Asks before a manifest that a guest may have edited gives a lab more of the host than the user has accepted in any lab
// of its repository.
import { isAtOrBelow } from '../../core/base/paths.ts';
import { commandLine, type CommandRequest, type RepeatableCommand } from '../../core/commands/lines.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { LoadedManifest } from '../../core/manifest/loaded.ts';
import {
  describeAccess,
  type HostAccess,
  includesAccess,
  leavesClient,
  writableDirectories,
} from '../../core/provision/host-access.ts';
import { requireConfirmation } from '../../engine/runtime/confirmation.ts';
import { acceptedAccess, accessRecords, directories } from '../../lab/compose.ts';
import type { OperationContext } from '../../lab/context.ts';
import type { LabPorts } from '../../lab/environment.ts';
import type { AppliedSpecs } from '../../lab/manifest.ts';
import { labsOfOtherCheckouts } from '../../lab/selection/selection.ts';
import { acceptedByLab, readLabAccess, resolveAccess, type Wanted } from './lab-access.ts';
import { readRepositoryAccess, removeReplacedRecords, type RepositoryAccess } from './repository-access.ts';

interface Application<Manifest = LoadedManifest> {
  readonly command: RepeatableCommand;
  readonly request: CommandRequest & { readonly nodes?: readonly string[] | null | undefined };
  readonly manifest: Manifest;
  readonly context: OperationContext;
}

type AskingPorts = Pick<LabPorts, 'approver' | 'events'>;

/** Runs a command that applies the manifest or its steps. For a remote lab, the client has already asked. */
export async function withAcceptedAccess<T>(
  ports: LabPorts,
  { manifest, ...call }: Application<LoadedManifest | AppliedSpecs>,
  run: (ports: LabPorts) => Promise<Result<T>>,
): Promise<Result<T>> {
  if (manifest.desired === null || ports.client !== undefined) return run(ports);
  const application = { ...call, manifest };
  const { env } = call.context;
  const { home } = ports.layout;
  const lab = await readLabAccess(ports);
  if (!lab.ok) return lab;
  const relatives = lab.value.exists ? [] : await findRelatives(application);
  const read = await readRepositoryAccess({ home, inventory: manifest.inventory, relatives }, call.context);
  if (!read.ok) return read;
  const [repository, { attached, recorded }] = [read.value, lab.value];
  const wanted = await resolveAccess(ports, manifest, env);
  const access = [...wanted, ...attached].map(({ kind, value, exclude }) => ({ kind, value, exclude }));
  const isExposed = influenced(wanted, manifest, repository.writable).length > 0;
  if (recorded === null && !isExposed && writableDirectories(access).length === 0) return run(ports);

  const safe = requireRecordsUnshared(wanted, application);
  if (!safe.ok) return safe;
  const accepted = [...(await acceptedByLab(ports, lab.value, env)), ...repository.accepted];
  const approved = await approve(ports, application, { wanted, accepted, writable: repository.writable });
  if (!approved.ok) return approved;
  // The other labs must know of a writable share before its guest runs.
  await record(ports, repository, access, call.context);
  const result = await run(withPinnedFiles(ports, wanted));
  const after = await ports.store.read();
  if (after.ok && after.value?.lab) {
    // The lab's own record also serves without a home directory, and goes to its clones.
    if (JSON.stringify(access) !== JSON.stringify(recorded)) await acceptedAccess.write(home, JSON.stringify(access));
    await removeReplacedRecords(repository, env);
  } else if (after.ok && !repository.records.some((each) => isOwn(each, repository))) {
    await accessRecords.remove(env, { ...repository.own, access });
  }
  return result;
}

/** The guests of a remote lab cannot write its manifest, but those of a local lab can, and so choose what is sent. */
export async function requireAcceptedOnClient(
  ports: AskingPorts & Pick<LabPorts, 'manifests' | 'routing' | 'layout'>,
  application: Application,
): Promise<Result<void>> {
  const { manifest, context } = application;
  const query = { home: ports.layout.home, inventory: manifest.inventory, relatives: [] };
  const repository = await readRepositoryAccess(query, context);
  if (!repository.ok) return repository;
  const wanted = (await resolveAccess(ports, manifest, context.env)).filter(leavesClient);
  const approved = await approve(ports, application, { ...repository.value, wanted });
  if (approved.ok && repository.value.accepted.length + approved.value.length > 0)
    await record(ports, repository.value, wanted, context);
  return approved.ok ? ok(undefined) : approved;
}

/** The source of `up --from`, and the labs that the same manifest has in other worktrees and clones. */
async function findRelatives({ request: { fromLab }, context }: Application): Promise<readonly string[]> {
  const others = context.selected === undefined ? [] : await labsOfOtherCheckouts(context.env, context.selected);
  const homes = others.map(({ home }) => home);
  if (typeof fromLab !== 'string') return homes;
  // The copy reports a source that cannot be read.
  const source = await (await import('../../lab/source-lab.ts')).readSource(fromLab, context);
  return source.ok ? [source.value.layout.home, ...homes] : homes;
}

/** Returns the additions that the user has now accepted. */
async function approve(
  ports: AskingPorts,
  { command, request, manifest }: Application,
  {
    wanted,
    accepted,
    writable,
  }: Pick<RepositoryAccess, 'accepted' | 'writable'> & { readonly wanted: readonly Wanted[] },
): Promise<Result<readonly string[]>> {
  const added = influenced(wanted, manifest, [...writable, ...writableDirectories(accepted)]).filter(
    (access) => !accepted.some((given) => includesAccess(given, access)),
  );
  const additions = [...new Set(added.map(describeAccess))];
  if (additions.length === 0 || request.acceptAccess === true) {
    for (const line of additions) ports.events.emit({ kind: 'note', text: `note: accepted: ${line}` });
    return ok(additions);
  }
  const next = commandLine(command, { ...request, scope: request.nodes, acceptAccess: true });
  const refusal = fail(failure('host_access_unconfirmed', { command, additions, next }));
  // A script is never asked, even on a terminal.
  if (request.yes === true) return refusal;
  const lines = ['A guest can edit this project, which now asks for more of your computer:', ...additions];
  const approved = await requireConfirmation(ports, { command, lines, expected: 'yes', nonInteractiveCommand: next });
  if (approved.ok) return ok(additions);
  return approved.failures[0]?.reason === 'confirmation_required' ? refusal : approved;
}

/** A guest that cannot write the manifest can still replace a file in its share with a link. */
function influenced(
  wanted: readonly Wanted[],
  { inventory }: LoadedManifest,
  writable: readonly string[],
): readonly Wanted[] {
  const roots = [...writable, ...writable.map(directories.realPath)];
  const isWritable = (path: string): boolean => roots.some((root) => isAtOrBelow(path, root));
  const isExposed =
    inventory.path !== null && [inventory.directory, directories.realPath(inventory.path)].some(isWritable);
  return wanted.filter(({ named }) => isExposed || (named !== undefined && isWritable(named)));
}

function requireRecordsUnshared(wanted: readonly HostAccess[], { context }: Application): Result<void> {
  const records = directories.realPath(accessRecords.directory(context.env));
  const path = writableDirectories(wanted).find((each) => isAtOrBelow(records, directories.realPath(each)));
  const problem = `cannot be a writable share, because ${records} records what guests may reach. Share a directory beside it, or set readonly: true`;
  return path === undefined ? ok(undefined) : fail(failure('path_unusable', { path, problem }));
}

function isOwn({ home, manifest }: RepositoryAccess['own'], { own }: RepositoryAccess): boolean {
  return home === own.home && manifest === own.manifest;
}

async function record(
  { events }: AskingPorts,
  { own, records }: RepositoryAccess,
  access: readonly HostAccess[],
  { env }: OperationContext,
): Promise<void> {
  const updated = { ...own, access };
  if (records.some((each) => JSON.stringify(each) === JSON.stringify(updated))) return;
  if ((await accessRecords.write(env, updated)).ok) return;
  const text = `note: cannot write ${accessRecords.directory(env)}, so other labs do not know this lab's accepted access`;
  events.emit({ kind: 'note', text });
}

/** These files are read when their step runs, so an earlier step could have replaced one with a link. */
function withPinnedFiles(ports: LabPorts, wanted: readonly HostAccess[]): LabPorts {
  const { stepHost, manifests } = ports;
  const problem = 'has become a link to another place since the command started';
  const isPinned = (path: string): boolean => wanted.some(({ value }) => value === directories.realPath(path));
  const pack: typeof stepHost.pack = async (tree) =>
    isPinned(tree.path)
      ? stepHost.pack(tree)
      : fail(failure('step_file_unusable', { subject: tree.subject, path: tree.path, problem }));
  const readSecret: typeof stepHost.readSecret = async (source, directory) => {
    const path = 'fromFile' in source ? await manifests.expandPath(source.fromFile, directory) : null;
    return path === null || isPinned(path) ? stepHost.readSecret(source, directory) : { problem: `${path} ${problem}` };
  };
  return { ...ports, stepHost: { ...stepHost, pack, readSecret } };
}
