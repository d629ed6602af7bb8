// Finds and opens the lab that another lab is copied from.
import { resolve } from 'node:path';
import { ok, type Result, usageError } from '../core/errors/result.ts';
import { checkSource } from '../engine/copies/up-from.ts';
import { directories, labRegistry } from './compose.ts';
import type { OperationContext } from './context.ts';
import { labAt, type LabPorts, type ReadOnlyPorts, type SelectedLab } from './environment.ts';
import { loadManifest } from './manifest.ts';
import { type KnownLab, labsOfOtherCheckouts, readLabs } from './selection/selection.ts';

/** The commands in the warnings and failures of a second lab must not act on the selected lab. */
export function withOwnEvents(
  ports: LabPorts,
  target: { readonly name: string } | { readonly home: string } | { readonly sibling: string },
  { env }: OperationContext,
): LabPorts {
  // A server does not know the lab's name on the client.
  if ('sibling' in target) return ports;
  // --lab would conflict with PADDOCK_HOME.
  const lab = 'name' in target && env['PADDOCK_HOME'] === undefined ? target.name : null;
  const about = { lab, home: lab === null ? ports.layout.home : null };
  const emit: LabPorts['events']['emit'] = (event) => {
    ports.events.emit(event.kind === 'warning' || event.kind === 'node_failed' ? { ...event, about } : event);
  };
  return { ...ports, events: { emit } };
}

export async function readSource(from: string, context: OperationContext): Promise<Result<ReadOnlyPorts>> {
  const lab = await selectSource(from, context);
  return lab.ok ? context.contextOf(lab.value).readOnlyPorts() : lab;
}

/** The lab of another checkout that the selected lab, which must be empty and local, could start from. */
export async function findSource(context: OperationContext): Promise<KnownLab | null> {
  const { selected, env, cwd } = context;
  const ports = context.readOnlyPorts();
  if (!ports.ok || !selected?.manifest || selected.remote) return null;
  const labs = (await labRegistry.contents(selected.home)) === 'data' ? [] : await labsOfOtherCheckouts(env, selected);
  if (labs.length === 0) return null;
  // `up` reports a problem with the manifest.
  const manifest = await loadManifest(ports.value, { file: selected.manifest, cwd });
  if (!manifest.ok) return null;
  const request = { ...manifest.value, sha256: ports.value.identifiers.sha256 };
  for (const lab of labs) {
    const source = await readSource(lab.name, context);
    const checked = source.ok ? await checkSource(source.value, ports.value, request) : source;
    if (checked.ok && checked.value !== null) return lab;
  }
  return null;
}

/** No lab name has a slash. */
export async function selectSource(
  from: string,
  { env, cwd, selected }: OperationContext,
): Promise<Result<SelectedLab>> {
  let lab = labAt(resolve(cwd ?? '/', from));
  if (!from.includes('/')) {
    const labs = await readLabs(env);
    const named = labs.ok ? labs.value.select(from) : labs;
    if (!named.ok) return named;
    lab = { ...labAt(named.value.home), name: from, selectedBy: 'name' };
  }
  const refuse = (problem: string): Result<never> => usageError(`--from ${from}: ${problem}`);
  if (selected && directories.realPath(selected.home) === directories.realPath(lab.home))
    return refuse('a lab cannot start from itself. Name another lab, or omit --from');
  const remote = await labRegistry.readRemote(lab.home);
  if (!remote.ok) return remote;
  return remote.value === null ? ok(lab) : refuse(`that lab is on ${remote.value.server}. Name a local lab`);
}
