// Connects the caller's streams to the serial console or the root shell of a node.
import { fail, ok, type Result } from '../../core/errors/result.ts';
import { vmRefusals } from '../../core/plan/vm-conditions.ts';
import { findVm } from '../../engine/guests/guests.ts';
import { type OperationContext, readingStateOnce, withPorts } from '../../lab/context.ts';
import type { LabPorts } from '../../lab/environment.ts';
import { selectNode } from '../../lab/node-selection.ts';
import type { VmTarget } from '../../ports/backend.ts';
import type { ShellMode } from '../../ports/root-shell.ts';

export interface ConsoleRequest {
  readonly node: string;
  /** Opens the root shell instead of the serial console. */
  readonly root?: ShellMode;
}

const interruptedStatus = 130;
const brokenPipeStatus = 141;

const detachMessages = {
  left: 'detached from the console; the node is still running',
  input_ended: 'the input ended; the node is still running',
  vm_ended: 'the node has stopped',
  aborted: 'interrupted; the node is still running',
};

/** Returns the command's exit status once the session has ended. */
export async function attachConsole({ node, root }: ConsoleRequest, caller: OperationContext): Promise<Result<number>> {
  const context = readingStateOnce(caller);
  const selected = await selectNode({ name: node, command: 'console' }, context);
  if (!selected.ok) return selected;
  return withPorts(context, async (ports) => {
    const found = await findVm(ports, { node: selected.value, command: 'console' });
    if (!found.ok) return found;
    const { target } = found.value;
    if (root === undefined) return attachSerial(ports, target, context.signal);
    const refusals = vmRefusals(found.value, 'shell');
    if (refusals.length > 0) return fail(...refusals);
    return openRootShell(ports, target, root, context.signal);
  });
}

async function attachSerial(ports: LabPorts, target: VmTarget, signal: AbortSignal): Promise<Result<number>> {
  ports.events.emit({ kind: 'note', text: `console of ${target.name}; press Ctrl-] to detach` });
  const end = await ports.console.attach(target, signal);
  if (!end.ok) return end;
  ports.events.emit({ kind: 'note', text: detachMessages[end.value] });
  return ok(end.value === 'aborted' ? interruptedStatus : 0);
}

async function openRootShell(
  { events, rootShell }: LabPorts,
  target: VmTarget,
  mode: ShellMode,
  signal: AbortSignal,
): Promise<Result<number>> {
  if (mode.kind === 'terminal')
    events.emit({ kind: 'note', text: `opening a root shell on ${target.name}; type exit or press Ctrl-] to leave` });
  const end = await rootShell.open(target, mode, signal);
  if (!end.ok) return end;
  if (typeof end.value === 'number') return ok(end.value);
  if (end.value === 'aborted') return ok(interruptedStatus);
  if (mode.kind === 'script') return ok(brokenPipeStatus);
  events.emit({ kind: 'note', text: 'the root shell has ended' });
  return ok(0);
}
