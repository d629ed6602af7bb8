// Asks before a manifest that a guest may have edited gives the lab more of the host than the user last accepted.
import { acceptedAccess, directories } from '../../api/compose.ts';
import type { Env, LabPorts } from '../../api/environment.ts';
import { type AppliedSpecs, lastManifest, loadManifest } from '../../api/manifest.ts';
import { parseJson } from '../../core/base/schema.ts';
import { fail, failure, type Result } from '../../core/errors/result.ts';
import type { LoadedManifest } from '../../core/manifest/loaded.ts';
import {
  accessOfShares,
  describeAccess,
  type HostAccess,
  hostAccessSchema,
  includesAccess,
  listHostAccess,
} from '../../core/provision/host-access.ts';
import { existingInstances } from '../../core/state/queries.ts';
import { requireConfirmation } from '../../engine/runtime/confirmation.ts';
import { type CommandRequest, confirmedCommandLine } from '../command-line.ts';
import type { CallName } from '../specs.ts';

interface Application {
  readonly command: CallName;
  readonly request: CommandRequest & { readonly nodes?: readonly string[] | null | undefined };
  readonly manifest: LoadedManifest | AppliedSpecs;
  readonly env: Env;
}

/** `named` is the path before its links are resolved. */
type Wanted = HostAccess & { readonly named?: string };

/** Runs a command that applies the manifest or its steps. The guests of a remote lab cannot reach the manifest's machine. */
export async function withAcceptedAccess<T>(
  ports: LabPorts,
  { command, request, manifest, env }: Application,
  run: (ports: LabPorts) => Promise<Result<T>>,
): Promise<Result<T>> {
  if (manifest.desired === null || ports.client !== undefined) return run(ports);
  const [state, stored] = await Promise.all([ports.store.read(), acceptedAccess.read(ports.layout.home)]);
  if (!state.ok) return run(ports);
  if (!stored.ok) return stored;
  const mounted = (state.value === null ? [] : existingInstances(state.value)).flatMap(({ spec }) =>
    accessOfShares(spec),
  );
  const wanted = await resolveAccess(ports, manifest, env);
  if (stored.value === null && ![...wanted, ...mounted].some(({ kind }) => kind === 'writable_share'))
    return run(ports);

  const recorded = hostAccessSchema.array().safeParse(parseJson(stored.value ?? '')).data;
  const accepted = [...mounted, ...(recorded ?? (await lastAppliedAccess(ports, env)))];
  const additions = findAdditions(wanted, accepted, manifest);
  if (additions.length > 0 && request.yes !== true) {
    const next = confirmedCommandLine(command, { ...request, scope: request.nodes });
    const lines = ['A guest can edit this project, which now asks for more of your computer:', ...additions];
    const approved = await requireConfirmation(ports, { command, lines, expected: 'yes', nonInteractiveCommand: next });
    if (!approved.ok && approved.failures[0]?.reason === 'confirmation_required')
      return fail(failure('host_access_unconfirmed', { command, additions, next }));
    if (!approved.ok) return approved;
  }
  for (const line of request.yes === true ? additions : [])
    ports.events.emit({ kind: 'note', text: `note: accepted: ${line}` });
  const result = await run(withPinnedFiles(ports, wanted));
  const text = JSON.stringify([...wanted, ...mounted], ['kind', 'value', 'exclude']);
  const after = text === stored.value ? null : await ports.store.read();
  // Without the record, the next command only asks again.
  if (after?.ok === true && after.value?.lab) await acceptedAccess.write(ports.layout.home, text);
  return result;
}

async function resolveAccess(ports: LabPorts, manifest: LoadedManifest, env: Env): Promise<readonly Wanted[]> {
  const resolve = async (access: HostAccess): Promise<Wanted> => {
    if (access.kind !== 'file' && access.kind !== 'playbook') return access;
    const named = (await ports.manifests.expandPath(access.value, manifest.inventory.directory)) ?? access.value;
    return { ...access, named, value: directories.realPath(named) };
  };
  return Promise.all(listHostAccess(manifest.desired, env, ports.routing.addresses()).map(resolve));
}

/** Serves a lab without a record, whose first `up` was killed or which an earlier release has created. */
async function lastAppliedAccess(ports: LabPorts, env: Env): Promise<readonly HostAccess[]> {
  const file = (await lastManifest(ports.store))?.savedCopy ?? null;
  const saved = file === null ? null : await loadManifest(ports, { file, cwd: null });
  return saved?.ok === true ? resolveAccess(ports, saved.value, env) : [];
}

/** A guest that cannot write the manifest can still replace a file in its share with a link. */
function findAdditions(
  wanted: readonly Wanted[],
  accepted: readonly HostAccess[],
  { inventory }: LoadedManifest,
): string[] {
  const isGiven = (access: HostAccess): boolean => accepted.some((given) => includesAccess(given, access));
  const isWritable = (value: string): boolean => isGiven({ kind: 'writable_share', value });
  const isExposed =
    inventory.path !== null && [inventory.directory, directories.realPath(inventory.path)].some(isWritable);
  const influenced = wanted.filter(({ named }) => isExposed || (named !== undefined && isWritable(named)));
  return [...new Set(influenced.filter((access) => !isGiven(access)).map(describeAccess))];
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
