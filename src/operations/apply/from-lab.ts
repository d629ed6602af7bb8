// `up --from`: makes a new lab start from the disks of another.
import { fail, ok, type Result, usageError } from '../../core/errors/result.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import { converge } from '../../engine/converge/converge.ts';
import { copyForManifest } from '../../engine/copies/up-from.ts';
import type { PlannedRequest } from '../../engine/runtime/ports.ts';
import type { OperationContext } from '../../lab/context.ts';
import type { LabPorts } from '../../lab/environment.ts';
import { selectSource, withOwnEvents } from '../../lab/source-lab.ts';

/** Copies the nodes, and then applies the manifest as any `up` does. */
export async function convergeFrom(
  from: string,
  ports: LabPorts,
  request: PlannedRequest,
  context: OperationContext,
): Promise<Result<OperationReport>> {
  if (request.desired === null) return usageError('up --from needs a manifest');
  const lab = await selectSource(from, context);
  if (!lab.ok) return lab;
  const opened = await context.contextOf(lab.value).ports();
  if (!opened.ok) return opened;
  const { name, home } = lab.value;
  const source = withOwnEvents(opened.value, name === null ? { home } : { name }, context);
  const { copyPasswords } = await import('../../lab/adapters.ts');
  const copyFiles = (): Promise<Result<void>> => copyPasswords(home, ports.layout.home);
  const copied = await copyForManifest(source, ports, { ...request, copyFiles });
  if (!copied.ok) return copied;
  if (copied.value.length === 0) {
    ports.events.emit({ kind: 'note', text: `note: this lab has already started from lab ${from}; nothing is copied` });
    return converge(ports, request);
  }
  ports.events.emit({ kind: 'note', text: `copied ${copied.value.join(', ')} from lab ${from}` });
  // The copy has checked the expected plan, and changed it.
  const report = await converge(ports, { ...request, expectPlan: null });
  if (!report.ok) return fail(...report.failures.map((each) => ({ ...each, left: 'known' as const })));
  const nodes = report.value.nodes.map((node) =>
    copied.value.includes(node.name) && node.action === 'started' ? { ...node, action: 'created' as const } : node,
  );
  return ok({ ...report.value, nodes });
}
