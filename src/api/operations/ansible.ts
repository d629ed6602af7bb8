// The operation that runs the user's own Ansible command against the lab.
import { resolve } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { LoadedManifest, ManifestOptions } from '../../core/manifest/loaded.ts';
import { type Refusal, refusedSince } from '../../core/network/refusals.ts';
import { inventoriesInArguments } from '../../core/provision/playbook-arguments.ts';
import type { PlaybookReport } from '../../core/provision/playbook-report.ts';
import { accessOf } from '../../core/spec/nics.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type * as Engine from '../../engine/commands/guests/ansible.ts';
import type { AnsibleCommand } from '../../ports/provision.ts';
import { readAnsiblePolicy } from '../ansible-policy.ts';
import { userHome } from '../compose.ts';
import { type OperationContext, withPorts } from '../context.ts';
import type { LabPorts } from '../environment.ts';
import { loadManifest, locateManifest } from '../manifest.ts';
import { requireOwnProject } from '../selection/playbook-guard.ts';
import type { ManifestRequest } from './apply.ts';
import { findManifestPath } from './inspect.ts';
import { type NetworkLog, readNetworkLog } from './network-log.ts';

export interface AnsibleRequest extends ManifestRequest {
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
}

/** Ansible runs on the user's machine, and the lab may be on a server. */
interface LabAccess extends Pick<LabPorts, 'stepHost' | 'events'> {
  findManifest(): Promise<Result<ManifestOptions>>;
  findTargets(query: Engine.TargetQuery): ReturnType<typeof Engine.findTargets>;
  checkLogins(nodes: readonly string[]): Promise<unknown>;
  readNetworkLog(): Promise<Result<NetworkLog>>;
}

const loadEngine = (): Promise<typeof Engine> => import('../../engine/commands/guests/ansible.ts');

export function findTargets(
  query: Engine.TargetQuery,
  context: OperationContext,
): ReturnType<typeof Engine.findTargets> {
  return withPorts(context, async (ports) => (await loadEngine()).findTargets(ports, query, context.signal));
}

export function checkLogins(
  { nodes }: { readonly nodes: readonly string[] },
  context: OperationContext,
): Promise<Result<null>> {
  return withPorts(context, async (ports) => (await loadEngine()).checkLogins(ports, nodes, context.signal));
}

export function runLocally(request: AnsibleRequest, context: OperationContext): Promise<Result<AnsibleResult>> {
  return withPorts(context, async (ports) => {
    const engine = await loadEngine();
    return runAnsible(request, context, {
      ...ports,
      findManifest: () => findManifestPath({}, context),
      findTargets: (query) => engine.findTargets(ports, query, context.signal),
      checkLogins: (nodes) => engine.checkLogins(ports, nodes, context.signal),
      readNetworkLog: () => readNetworkLog({}, context),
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
  const manifest = await loadOwnManifest(file, context, lab);
  if (!manifest.ok) return manifest;
  const { desired, inventory } = manifest.value;
  const ports = context.readOnlyPorts();
  const policy = ports.ok ? await readAnsiblePolicy(ports.value.manifests, manifest.value) : ports;
  if (!policy.ok) return policy;
  const nodes = desired.nodes.map(({ hostKey, spec }) => ({ name: spec.name, hostKey, ...accessOf(spec) }));
  const targets = await lab.findTargets({ command: program, nodes });
  if (!targets.ok) return targets;
  const { maxCapturedCharacters, OutputTail } = await import('../../engine/commands/guests/exec.ts');
  const tail = new OutputTail(maxCapturedCharacters);
  const capture: AnsibleCommand['output'] = (chunk) => {
    tail.add(chunk);
    return Promise.resolve();
  };
  const ended = await lab.stepHost.runAnsible({
    ...{ program, arguments: args, cwd, signal, inventory, hosts: targets.value.hosts, facts: targets.value.facts },
    blockedHosts: desired.skipped.map(({ hostKey }) => hostKey),
    policy: policy.value,
    inventories: convertedInventories(manifest.value, context),
    output: terminal ? 'terminal' : capture,
  });
  if (!ended.ok) return ended;
  const report = await readReport(ended.value.report, targets.value.hosts, lab);
  const touched = report.hosts.flatMap(({ node, changed, unreachable }) =>
    changed + unreachable > 0 ? (node ?? []) : [],
  );
  if (touched.length > 0 && !signal.aborted) await lab.checkLogins([...new Set(touched)]);
  const { exitCode } = ended.value;
  const refused = await readRefused(lab, targets.value.filteredAt);
  const hasFailed = exitCode !== 0;
  if (refused.length > 0)
    lab.events.emit({ kind: 'warning', node: null, warning: warning('destinations_refused', { refused, hasFailed }) });
  return ok({ exitCode, ...report, ...(refused.length > 0 && { refused }), ...tail.finish() });
}

async function readRefused(lab: LabAccess, startedAt: string | undefined): Promise<readonly Refusal[]> {
  if (startedAt === undefined) return [];
  const log = await lab.readNetworkLog();
  return log.ok ? refusedSince(log.value.refused, startedAt) : [];
}

/** The plugin has shown its own warnings. */
async function readReport(
  text: string,
  hosts: AnsibleCommand['hosts'],
  { events }: LabAccess,
): Promise<PlaybookReport> {
  const { noNodeReached, ReportReader } = await import('../../core/provision/playbook-report.ts');
  const reader = new ReportReader();
  for (const line of text.split('\n'))
    if (line !== '' && reader.read(line) === null) events.emit({ kind: 'note', text: line });
  const report = reader.finish(hosts);
  if (report.warnings.includes(noNodeReached)) events.emit({ kind: 'note', text: `paddock: ${noNodeReached}` });
  return report;
}

/** Without `file`, reads the manifest that was last applied. Its saved copy on a server is out of reach. */
async function loadOwnManifest(
  file: string | null,
  context: OperationContext,
  lab: LabAccess,
): Promise<Result<LoadedManifest>> {
  const { selected, cwd } = context;
  const ports = context.readOnlyPorts();
  if (!ports.ok) return ports;
  const applied = await lab.findManifest();
  if (!applied.ok) return applied;
  const path = file === null || file === '-' ? null : resolve(cwd ?? '/', file);
  const own = selected === undefined ? ok(undefined) : await requireOwnProject(selected, { ...context, file: path });
  if (!own.ok) return own;
  const server = selected?.remote && { name: selected.remote.server, home: null };
  const loaded = await loadManifest(ports.value, { file: file ?? applied.value.file, cwd }, server);
  const isElsewhere = !loaded.ok && server !== undefined && file === null && applied.value.file !== null;
  return isElsewhere && (await locateManifest(ports.value, { file: applied.value.file, cwd })) === null
    ? loadManifest(ports.value, { file, cwd }, server)
    : loaded;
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
