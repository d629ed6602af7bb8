// Reads the node.json of an instance that the state lists.
import type { NodeRecord } from '../../core/state/model.ts';
import { labPaths } from '../../core/state/paths.ts';
import { decodeNodeFile, type NodeFile } from '../../core/state/serialize.ts';
import type { EnginePorts } from '../runtime/ports.ts';

/** Null if the file is missing or unreadable. */
export async function readNodeFile(
  { layout, nodeFiles }: EnginePorts,
  { folder }: NodeRecord,
): Promise<NodeFile | null> {
  const probe = await nodeFiles.probe(layout.absolute(labPaths.nodeRecord(folder)));
  const file = decodeNodeFile(probe.kind === 'file' ? (probe.text ?? '') : '');
  return 'problem' in file ? null : file;
}
