// `up --from`: finds and opens the lab whose disks a new lab starts from.
import { resolve } from 'node:path';
import { fail, ok, type Result, usageError } from '../../core/errors/result.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import type { PlannedRequest } from '../../engine/runtime/ports.ts';
import { directories, labRegistry } from '../../lab/compose.ts';
import type { OperationContext } from '../../lab/context.ts';
import { labAt, type LabPorts, type ReadOnlyPorts, type SelectedLab } from '../../lab/environment.ts';
import { loadManifest } from '../../lab/manifest.ts';
import { type KnownLab, labsOfOtherCheckouts, readLabs } from '../../lab/selection/selection.ts';
import { converge } from '../apply/converge.ts';
import { withOwnEvents } from './targets.ts';
import { checkSource, copyForManifest } from './up-from.ts';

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
async function selectSource(from: string, { env, cwd, selected }: OperationContext): Promise<Result<SelectedLab>> {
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
