// The operation that runs the user's own Ansible command against the lab.
import { resolve } from 'node:path';
import type { AnsibleHost } from '../../core/ansible/connections.ts';
import type { HandlerOnHost, HandlerOutcomes, HandlerRun } from '../../core/ansible/lost-handlers.ts';
import { inventoriesInArguments } from '../../core/ansible/playbook-arguments.ts';
import { noNodeReached, type PlaybookReport, ReportReader } from '../../core/ansible/playbook-report.ts';
import { describeRehearsal } from '../../core/ansible/rehearsal-report.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { FailedUnitOnNode } from '../../core/guest/failed-units.ts';
import type { LoadedManifest } from '../../core/manifest/loaded.ts';
import { type Refusal, refusedSince } from '../../core/network/refusals.ts';
import { forwardsAgent } from '../../core/spec/sessions.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { findRefused, type NetworkLog } from '../../engine/guests/network-log.ts';
import { maxCapturedCharacters, OutputTail } from '../../engine/guests/scripts.ts';
import { announceLostHandlers, trackHandlers } from '../../engine/provision/lost-handlers.ts';
import { findAgent } from '../../lab/agent.ts';
import { readMarker } from '../../lab/ansible/rehearsal.ts';
import { userHome } from '../../lab/compose.ts';
import { type OperationContext, withPorts } from '../../lab/context.ts';
import type { LabPorts } from '../../lab/environment.ts';
import { findManifestPath } from '../../lab/manifest.ts';
import type { AnsibleCommand } from '../../ports/provision.ts';
import { findSubject, type LabQueries } from './ansible-subject.ts';
import { checkGuests, findTargets, type PlayedNodes } from './ansible-targets.ts';

export interface AnsibleRequest {
  readonly file?: string | null | undefined;
  readonly program: AnsibleCommand['program'];
  readonly args: readonly string[];
  /** Gives Ansible the streams of this process. The result then has no output. */
  readonly terminal?: boolean;
}

export interface AnsibleResult extends PlaybookReport {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
  readonly truncated: boolean;
  /** What `vm_internet` refused during the run. Absent if it refused nothing. */
  readonly refused?: readonly Refusal[];
  /** Absent if there are none. */
  readonly failedUnits?: readonly FailedUnitOnNode[];
}

/** Ansible runs on the user's machine, and the lab may be on a server. */
interface LabAccess extends LabQueries, Pick<LabPorts, 'stepHost' | 'events'> {
  /** Absent if `findTargets` leaves no work running. */
  guestsReady?(): Promise<unknown>;
  checkGuests(nodes: PlayedNodes): ReturnType<typeof checkGuests>;
  trackHandlers(run: HandlerRun): Promise<Result<readonly HandlerOnHost[]>>;
  readNetworkLog(): Promise<Result<NetworkLog>>;
}

export function runLocally(request: AnsibleRequest, context: OperationContext): Promise<Result<AnsibleResult>> {
  return withPorts(context, (ports) => {
    // The guests check their clocks while Ansible starts.
    const clocks: Promise<unknown>[] = [];
    return runAnsible(request, context, {
      ...ports,
      guestsReady: () => Promise.all(clocks),
      findManifest: () => findManifestPath(context),
      readMarker: () => readMarker({}, context),
      findTargets: (query) => findTargets(ports, query, context.signal, (correction) => clocks.push(correction)),
      checkGuests: (nodes) => checkGuests(ports, nodes, context.signal),
      trackHandlers: async (run) => ok(await trackHandlers(ports, run)),
      readNetworkLog: () => findRefused(ports, null),
    });
  });
}

export async function runAnsible(
  { program, args, terminal = false, file = null }: AnsibleRequest,
  context: OperationContext,
  lab: LabAccess,
): Promise<Result<AnsibleResult>> {
  const { cwd, signal } = context;
  if (cwd === null) return fail(failure('working_directory_gone', { wanted: program }));
  const subject = await findSubject({ program, args, file }, context, lab);
  if (!subject.ok) return subject;
  const { manifest, policy, targets } = subject.value;
  const { desired, inventory } = manifest;
  const tail = new OutputTail(maxCapturedCharacters);
  const capture: AnsibleCommand['output'] = (chunk) => {
    tail.add(chunk);
    return Promise.resolve();
  };
  const hosts = await Promise.all(targets.hosts.map((host) => withForwardedAgent(host, manifest, context)));
  const guestsReady = lab.guestsReady?.();
  const ended = await lab.stepHost.runAnsible({
    ...{ program, arguments: args, cwd, signal, inventory, policy, guestsReady },
    ...targets,
    hosts,
    blockedHosts: desired.skipped.map(({ hostKey }) => hostKey),
    inventories: convertedInventories(manifest, context),
    output: terminal ? 'terminal' : capture,
  });
  await guestsReady;
  if (!ended.ok) return ended;
  const { exitCode } = ended.value;
  const { report, handlers } = readReport(ended.value.report, targets.hosts, lab);
  const lostHandlers = await findLostHandlers(lab, {
    ...handlers,
    vms: targets.vms ?? [],
    hasSucceeded: exitCode === 0,
  });
  if (exitCode === null) return fail(failure('interrupted', { command: program }));
  const failedUnits = signal.aborted ? [] : await checkPlayedNodes(lab, report);
  const refused = await readRefused(lab, targets.filteredAt);
  const hasFailed = exitCode !== 0;
  if (refused.length > 0)
    lab.events.emit({ kind: 'warning', node: null, warning: warning('destinations_refused', { refused, hasFailed }) });
  for (const text of describeRehearsal(report, policy)) lab.events.emit({ kind: 'note', text });
  return ok({
    exitCode,
    ...report,
    ...(lostHandlers.length > 0 && { lostHandlers }),
    ...(refused.length > 0 && { refused }),
    ...(failedUnits.length > 0 && { failedUnits }),
    ...tail.finish(),
  });
}

async function withForwardedAgent(
  host: AnsibleHost,
  { desired }: LoadedManifest,
  context: OperationContext,
): Promise<AnsibleHost> {
  const node = desired.nodes.find(({ hostKey }) => hostKey === host.hostKey);
  if (host.connection === null || node === undefined || !forwardsAgent(node)) return host;
  return { ...host, connection: { ...host.connection, agent: (await findAgent(node.spec.name, context)).agent } };
}

async function findLostHandlers(lab: LabAccess, run: HandlerRun): Promise<readonly HandlerOnHost[]> {
  if (run.hosts.length === 0) return [];
  const tracked = await lab.trackHandlers(run);
  if (tracked.ok) return tracked.value;
  announceLostHandlers(lab.events, run, tracked);
  return run.lost;
}

async function checkPlayedNodes(lab: LabAccess, { hosts }: PlaybookReport): Promise<readonly FailedUnitOnNode[]> {
  const changed = hosts.flatMap((host) => (host.changed + host.unreachable > 0 ? (host.node ?? []) : []));
  const reached = hosts.flatMap((host) => (host.unreachable === 0 ? (host.node ?? []) : []));
  if (changed.length + reached.length === 0) return [];
  const checked = await lab.checkGuests({ changed, reached });
  if (checked.ok) return checked.value;
  for (const node of new Set(reached))
    lab.events.emit({ kind: 'warning', node: null, warning: warning('units_unchecked', { node }) });
  return [];
}

async function readRefused(lab: LabAccess, startedAt: string | undefined): Promise<readonly Refusal[]> {
  if (startedAt === undefined) return [];
  const log = await lab.readNetworkLog();
  return log.ok ? refusedSince(log.value.refused, startedAt) : [];
}

/** The plugin has shown its own warnings. */
function readReport(
  text: string,
  hosts: AnsibleCommand['hosts'],
  { events }: LabAccess,
): { readonly report: PlaybookReport; readonly handlers: HandlerOutcomes } {
  const reader = new ReportReader();
  for (const line of text.split('\n'))
    if (line !== '' && reader.read(line) === null) events.emit({ kind: 'note', text: line });
  const report = reader.finish(hosts);
  if (report.warnings.includes(noNodeReached)) events.emit({ kind: 'note', text: `paddock: ${noNodeReached}` });
  return { report, handlers: reader.handlers(hosts) };
}

function convertedInventories({ desired, inventory }: LoadedManifest, { env }: OperationContext): readonly string[] {
  const ofSteps = desired.steps?.map(({ action, args }) =>
    action.kind === 'playbook' && action.runOn === 'host' && typeof args === 'object'
      ? inventoriesInArguments(args)
      : [],
  );
  const sources = desired.inventories ?? ofSteps?.find(({ length }) => length > 0) ?? [];
  return sources.map((source) =>
    source.includes(',')
      ? source
      : resolve(
          inventory.directory,
          source.replace(/^~(?=\/|$)/u, () => userHome(env)),
        ),
  );
}
