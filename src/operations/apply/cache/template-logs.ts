// Keeps the output of a template's steps, so that a hit has the provision log of a fresh build. Best effort.
import type { NodeName } from '../../../core/base/primitives.ts';
import { labPaths } from '../../../core/state/paths.ts';
import type { EnginePorts } from '../../../engine/runtime/ports.ts';

interface LogTransfer {
  readonly direction: 'save' | 'restore';
  /** The template's directory. */
  readonly directory: string;
  readonly nodes: readonly NodeName[];
}

/** Copies only the end of a log that exceeds the limit of `logs.tail`. */
export async function copyProvisionLogs(
  { store, layout, logs, stepHost }: EnginePorts,
  { direction, directory, nodes }: LogTransfer,
): Promise<void> {
  const state = await store.read();
  for (const node of nodes) {
    const record = state.ok ? state.value?.nodes[node] : undefined;
    if (record === undefined) continue;
    const inLab = layout.absolute(labPaths.provisionLog(record.folder));
    const inTemplate = `${directory}/${node}.provision.log`;
    const [source, target] = direction === 'save' ? [inLab, inTemplate] : [inTemplate, inLab];
    const text = await logs.tail(source, Infinity);
    if (text.ok && text.value !== null) stepHost.appendLog(target, text.value);
  }
}
