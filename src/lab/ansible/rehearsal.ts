// Remembers which manifest has chosen a lab's local tasks, so that no other manifest ends a rehearsal unnoticed. The
// history cannot tell, because a clone has none, and an `up` that changes no node adds nothing to it.
import { choosesLocalTasks } from '../../core/ansible/rehearsal.ts';
import { describeFailures } from '../../core/errors/catalog.ts';
import { ok, type Result, usageError } from '../../core/errors/result.ts';
import type { LoadedManifest } from '../../core/manifest/loaded.ts';
import { rehearsalMarker } from '../compose.ts';
import type { OperationContext } from '../context.ts';
import type { LabPorts, ReadOnlyPorts } from '../environment.ts';
import { type AppliedSpecs, lastManifest, loadManifest } from '../manifest.ts';

/** Returns the path of the lab's manifest with `local_tasks`, `-` for stdin, or null for any other lab. */
export async function findRehearsal(context: OperationContext): Promise<Result<string | null>> {
  const ports = context.readOnlyPorts();
  return ports.ok ? readRehearsal(ports.value, context.cwd) : ports;
}

export async function readRehearsal(
  ports: Pick<ReadOnlyPorts, 'layout' | 'store' | 'manifests' | 'client'>,
  cwd: string | null,
): Promise<Result<string | null>> {
  const marked = await rehearsalMarker.read(ports.layout.home);
  if (!marked.ok || marked.value !== null) return marked;
  // The manifest may have been edited since it was applied.
  const last = await lastManifest(ports.store);
  if (last === null || last.path === '-') return ok(null);
  const manifest = await loadManifest(ports, { file: last.path, cwd });
  return ok(manifest.ok ? rehearsalPath(manifest.value) : null);
}

/** Like `findRehearsal`, but reads no manifest. */
export async function readMarker(_request: object, context: OperationContext): Promise<Result<string | null>> {
  const ports = context.readOnlyPorts();
  return ports.ok ? rehearsalMarker.read(ports.value.layout.home) : ports;
}

/** Null if the manifest has no `local_tasks`. */
export function rehearsalPath({ desired, inventory }: LoadedManifest): string | null {
  return choosesLocalTasks(desired.ansible) ? (inventory.path ?? '-') : null;
}

/** Only an edit of the rehearsal's own manifest ends its protection. */
export function requireLocalTasks(manifest: LoadedManifest, marked: string | null): Result<void> {
  const path = manifest.inventory.path ?? '-';
  if (marked === null || marked === path || rehearsalPath(manifest) !== null) return ok(undefined);
  const name = (file: string): string => (file === '-' ? 'the manifest from stdin' : file);
  const problem = `this lab has vm_ansible.local_tasks from ${name(marked)}, but ${name(path)} lacks it, so tasks could act on this computer. Use the first manifest, or set local_tasks in the second`;
  return usageError(problem);
}

/** Runs a command that applies the manifest or its steps. */
export async function keepingRehearsal<T>(
  ports: LabPorts,
  manifest: LoadedManifest | AppliedSpecs,
  run: () => Promise<Result<T>>,
): Promise<Result<T>> {
  if (manifest.desired === null) return run();
  const marked = await rehearsalMarker.read(ports.layout.home);
  if (!marked.ok) return marked;
  const hasPlaybook = manifest.desired.steps?.some(({ action }) => action.kind === 'playbook') === true;
  const allowed = hasPlaybook ? requireLocalTasks(manifest, marked.value) : ok(undefined);
  if (!allowed.ok) return allowed;
  const result = await run();
  const path = rehearsalPath(manifest);
  if (!result.ok || path === marked.value) return result;
  if (path !== null) await markRehearsal(ports, path);
  else if (marked.value === (manifest.inventory.path ?? '-'))
    report(ports, await rehearsalMarker.remove(ports.layout.home));
  return result;
}

/** Does nothing unless the lab exists. */
export async function markRehearsal(ports: LabPorts, manifest: string): Promise<void> {
  const state = await ports.store.read();
  if (state.ok && state.value?.lab) report(ports, await rehearsalMarker.write(ports.layout.home, manifest));
}

/** The command has done its work, so an error must not hide its outcome. */
function report({ events }: LabPorts, written: Result<void>): void {
  if (!written.ok) events.emit({ kind: 'note', text: `paddock: ${describeFailures(written.failures)}` });
}
