import { isUnfetched } from '../../core/checkouts/work.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import type { Summary } from '../../core/report/reports.ts';
import { findWork } from '../../engine/checkouts/work.ts';
import { observedNodeState, observeLab, status } from '../../engine/inspect/status.ts';
import { labRegistry } from '../../lab/compose.ts';
import type { OperationContext } from '../../lab/context.ts';
import type { LabPorts } from '../../lab/environment.ts';
import { findManifestPath } from '../../lab/manifest.ts';
import { groupMembers, listGroups, listNodeNames } from '../../lab/node-selection.ts';
import { inLab, plain } from '../implement.ts';

/** How long one `list` waits for all guests together. */
const guestPatienceMs = 2000;

// `status` must not wait for the code of the other operations to load.
const loadLogs = () => import('./logs.ts');
const loadHistory = () => import('../../engine/inspect/history.ts');

const logReaders = inLab({
  'event log': async (...call) => (await loadLogs()).readEventLog(...call),
  'node log': async (...call) => (await loadLogs()).readNodeLog(...call),
  'network log': async (...call) => (await loadLogs()).readNetworkLog(...call),
});

export const work = {
  ...logReaders,
  ...inLab({
    status: (ports, { scope, check, signal }) => status(ports, { scope, signal, ...(check && { check: { signal } }) }),
    summary: (ports, _request, { listing = {} }) => summarize(ports, listing),
    changes: async (ports, request) => (await import('./changes.ts')).findChanges(ports, request),
    recover: async (ports, request) => (await import('./recover.ts')).recover(ports, request),
    /** `failures` describes the VMs and disks that are still missing from the state. */
    async adopt(ports, request) {
      const { adopt, requireAdopted } = await import('./adopt.ts');
      const report = await adopt(ports, request);
      if (!report.ok) return report;
      const verified = request.dryRun ? ok(undefined) : await requireAdopted(ports);
      return ok({ report: report.value, failures: verified.ok ? [] : verified.failures });
    },
  }),
  ...plain({
    async logs({ node, source, lines, follow }, context) {
      const request = { node, lines: lines ?? undefined, follow };
      if (source === 'events') return withSource(source, await logReaders['event log'](request, context));
      if (source !== 'network')
        return withSource(source, await logReaders['node log']({ ...request, source }, context));
      const nodes = node === null ? null : [node];
      return withSource(source, await logReaders['network log']({ ...request, nodes }, context));
    },
    async history(_request, context) {
      const ports = context.readOnlyPorts();
      return ports.ok ? (await loadHistory()).history(ports.value) : ports;
    },
    async 'history show'({ id }, context) {
      const ports = context.readOnlyPorts();
      return ports.ok ? (await loadHistory()).operationDetails(ports.value, id) : ports;
    },
    groups: (_request, context) => listGroups(context),
    'node names': (_request, context) => listNodeNames(context),
    'manifest path': (_request, context) => findManifestPath(context),
    'group members': groupMembers,
  }),
};

function withSource<Source extends string, Log>(
  source: Source,
  log: Result<Log>,
): Result<{ readonly source: Source; readonly log: Log }> {
  return log.ok ? ok({ source, log: log.value }) : log;
}

/** What `list` shows of a lab. */
async function summarize(ports: LabPorts, listing: NonNullable<OperationContext['listing']>): Promise<Result<Summary>> {
  const listVms = (pid?: number) =>
    pid === undefined ? (listing.vms ??= ports.hypervisor.listVms()) : ports.hypervisor.listVms(pid);
  const report = await observeLab({ ...ports, hypervisor: { ...ports.hypervisor, listVms } }, null);
  if (!report.ok) return report;
  const { note, unregistered, observed } = report.value;
  const nodes = observed.map((node) => ({ name: node.record.name, state: observedNodeState(node) }));
  const first = nodes[0]?.state ?? (unregistered.length > 0 ? 'unknown' : 'empty');
  const state = nodes.every((node) => node.state === first) ? first : 'mixed';
  const asked = observed.filter(({ record }) => record.spec.checkouts !== undefined);
  const found = asked.map(({ record }) =>
    findWork({ ports, record, signal: (listing.deadline ??= AbortSignal.timeout(guestPatienceMs)) }),
  );
  const work = (await Promise.all(found)).flat().filter(isUnfetched);
  const isUnknown = work.every(({ unfetched }) => unfetched.length === 0);
  const mark =
    work.length > 0 && ({ hasUnfetchedWork: true, ...(isUnknown && { isWorkUnknown: true as const }) } as const);
  return ok({ diskBytes: await labRegistry.diskUsageBytes(ports.layout.home), state, nodes, note, ...mark });
}
