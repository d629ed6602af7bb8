// State transitions for the provisioning steps of a node instance.
import type { NodeRecord } from './model.ts';
import type { NodeProvisioning, StepAttempt, StepResult } from './step-records.ts';

/** Records that a step is about to start, or with null that none is running. Earlier results stay. */
export function withAttempt(record: NodeRecord, attempt: StepAttempt | null): NodeRecord {
  const { attempt: _, ...rest } = record.provisioning ?? { results: [] };
  return { ...record, provisioning: attempt === null ? rest : { ...rest, attempt } };
}

/** Replaces any earlier result of the step. */
export function withResult(record: NodeRecord, result: StepResult): NodeRecord {
  const others = record.provisioning?.results.filter(({ step }) => step !== result.step) ?? [];
  return { ...record, provisioning: { ...record.provisioning, results: [...others, result] } };
}

export function withProject(record: NodeRecord): NodeRecord {
  return { ...record, provisioning: { results: [], ...record.provisioning, hasProject: true } };
}

export function withLostHandlers<Node extends Pick<NodeRecord, 'provisioning'>>(
  node: Node,
  lostHandlers: readonly string[],
): Node {
  if (node.provisioning === undefined && lostHandlers.length === 0) return node;
  const { lostHandlers: _, ...rest } = node.provisioning ?? { results: [] };
  return { ...node, provisioning: lostHandlers.length === 0 ? rest : { ...rest, lostHandlers } };
}

export function withProvisioning(
  { provisioning: _, ...record }: NodeRecord,
  provisioning: NodeProvisioning | undefined,
): NodeRecord {
  return provisioning === undefined ? record : { ...record, provisioning };
}
