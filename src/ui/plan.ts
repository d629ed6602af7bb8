// Text and JSON output of the previews: `plan`, `validate`, and dry runs of `destroy` and `purge`.
import { unreachable } from '../core/base/primitives.ts';
import { displaySize } from '../core/base/text.ts';
import { describeFieldChange } from '../core/errors/hints.ts';
import type { ResolvedLab } from '../core/manifest/model.ts';
import { type Change, changeNeeds, changeRules, hasChange } from '../core/plan/changes.ts';
import { planCommands } from '../core/plan/command-order.ts';
import { destructionLines, type LastWritten } from '../core/plan/describe.ts';
import type { Destruction, AffectedDisk } from '../core/plan/destroy.ts';
import { adviseOverrides } from '../core/plan/image-override.ts';
import type { Plan, PlanAction, PlanNode, PlanSource } from '../core/plan/model.ts';
import { hasOpenSteps } from '../core/provision/status.ts';
import type {
  CachePlan,
  DestructionDocument,
  MissingImage,
  PlanDocument,
  RebuildPlan,
  ValidateDocument,
} from '../core/report/schemas.ts';
import { accessOf, describeNic } from '../core/spec/nics.ts';
import type { DiskSpec, NodeSpec, PortForward } from '../core/spec/spec.ts';
import type { AcceleratorReport } from '../core/spec/vm.ts';
import { formatForwards } from '../core/state/queries.ts';
import type { Warning } from '../core/warnings/catalog.ts';
import { type InvocationOptions, failureJson, failureLines, formatCommand, formatSuggestions } from './errors.ts';
import { collapsePortRanges, colorize, describeCheckout, describeShare, type Style } from './format.ts';
import { missingImageLine, missingXfsLines, outOfSupportLines } from './images.ts';
import { closedNodeLines, describeAccess } from './network.ts';
import { cachePlanLines, plannedSteps, rebuildPlanLines, stepPlanLines } from './steps.ts';
import { warningMessages, warningsJson } from './warnings.ts';

interface PlanView {
  /** The cached result of the accelerator probe, or null if it has never run. */
  readonly probed: AcceleratorReport | null;
  readonly missingImages?: readonly MissingImage[];
  readonly commandOptions: InvocationOptions;
  /** Describes another operation that is running or was interrupted. */
  readonly note: string | null;
  readonly cache?: CachePlan | undefined;
  readonly rebuild?: RebuildPlan | undefined;
  readonly avoidsCache?: boolean | undefined;
  readonly warnings?: readonly Warning[];
  readonly copy?: { readonly from: string; readonly nodes: readonly string[] } | undefined;
}

/** Renders a plan as a diff, followed by its blockers, the commands that apply it, and a one-line summary. */
export function planText(plan: Plan, view: PlanView & { readonly color: boolean }): string {
  const { color } = view;
  const steps = plannedSteps(plan);
  const isCached = (name: string): boolean =>
    view.cache?.steps.some((step) => step.name === name && !step.willRun) === true;
  const stepCount = steps.filter(({ name, nodes }) => !isCached(name) && nodes.some(({ willRun }) => willRun)).length;
  const section = (title: string, lines: readonly string[]): readonly string[] =>
    lines.length === 0 ? [] : [colorize(title, 'bold', color), ...lines];
  return [
    headerLines(plan, view),
    section(
      'Lab-wide changes:',
      plan.drift.map((change) => `  ~ ${formatChange(change)}`),
    ),
    diffLines(plan.nodes, color),
    closedNodeLines(
      plan.nodes.filter(isClosed).flatMap(({ desired }) => desired?.spec ?? []),
      warningMessages(view.warnings ?? [], view.commandOptions),
    ),
    section('Copy:', view.copy ? [`  ${view.copy.nodes.join(', ')}: from the disks of lab ${view.copy.from}`] : []),
    section('Steps:', stepPlanLines(steps, view.commandOptions)),
    section('Cache:', cacheLines(plan, view)),
    section(
      'paddock up is blocked:',
      plan.blocked.map(({ reason, cause }) => `  ${reason}: ${failureJson(cause, view.commandOptions).message}`),
    ),
    planNotes(plan, view),
    [...openingNote(plan), ...failureLines([], ...alternatives(plan, view))],
    [colorize(`Plan: ${summarize(plan.nodes, stepCount)}`, 'bold', color)],
  ]
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join('\n'))
    .join('\n\n');
}

/** Stands directly above the commands, so that nobody copies one without seeing it. */
function openingNote({ nodes }: Plan): readonly string[] {
  const names = nodes
    .filter((node) => hasChange(node, 'internet_opened'))
    .map(({ name }) => name)
    .join(', ');
  if (names === '') return [];
  return [
    `warning: this plan gives ${names} internet access. To keep ${names} closed, set vm_internet: false or restore the list`,
  ];
}

/** If the commands of the plan erase data, the commands that keep it come first, as in the refusal of `up`. */
function alternatives(plan: Plan, view: PlanView): readonly (readonly string[])[] {
  const names = plan.nodes.map(({ name }) => name);
  const { overrides = [] } = adviseOverrides(names, 'up', plan);
  const erases = planCommands(plan).some(([verb]) => verb === 'recreate' || verb === 'destroy');
  const starts = plan.blocked.flatMap(({ cause }) => (erases && 'start' in cause ? [cause.start] : []));
  const keeping = formatSuggestions([...overrides.map(({ next }) => next), ...starts], view.commandOptions);
  return [...keeping.map((line) => [line]), nextCommands(plan, view).filter((line) => !keeping.includes(line))];
}

function nextCommands(plan: Plan, view: PlanView): readonly string[] {
  const commands = planCommands(plan).map((command) => [...command, ...sourceFlags(command[0], view)]);
  return formatSuggestions(commands, view.commandOptions);
}

function cacheLines({ scope }: Plan, { cache, rebuild }: PlanView): readonly string[] {
  if (rebuild !== undefined) return rebuildPlanLines(rebuild, scope);
  return cache === undefined ? [] : cachePlanLines(cache, 'up --cache');
}

function sourceFlags(command: string | undefined, { cache, rebuild, avoidsCache, copy }: PlanView): readonly string[] {
  if (copy !== undefined) return command === 'up' ? ['--from', copy.from] : [];
  if (avoidsCache === true) return command === 'up' || command === 'recreate' ? ['--no-cache'] : [];
  // Without `cache`, the prediction comes from `vm_cache`, and no command needs a flag.
  if (cache === undefined) return [];
  const predicted = command === 'up' ? cache : command === 'recreate' ? rebuild : undefined;
  return predicted === undefined || predicted.result === 'skipped' ? [] : ['--cache'];
}

function headerLines({ source, scope, envelope, runtime, control }: Plan, { probed }: PlanView): readonly string[] {
  const probe = probed === null ? 'not probed yet' : `detected ${probed.accelerator} (${probed.reason})`;
  return [
    `manifest:    ${sourceName(source)}`,
    ...(scope === null ? [] : [`scope:       ${scope.join(', ')}`]),
    `settings:    ${envelope.subnet}, user ${envelope.user}, arch ${envelope.arch}, network ${runtime.network}`,
    `control:     ${control ?? 'none'}`,
    `accelerator: ${runtime.accel === 'tcg' ? 'tcg' : `${runtime.accel}, ${probe}`}`,
  ];
}

/** A node that the plan has yet to close is still open. */
function isClosed(node: PlanNode): boolean {
  return node.desired?.spec.internet === false && !hasChange(node, 'internet_closed');
}

function sourceName(source: PlanSource): string {
  if (source.kind === 'file') return source.path;
  return source.kind === 'stdin' ? 'stdin' : 'none found; using the last applied configuration';
}

/** Listed in the order of the summary. `up` performs no `destroy`, so the summary does not promise one. */
const actionStyles = {
  create: { symbol: '+', style: 'green', label: 'create', summary: 'to create' },
  start: { symbol: '~', style: 'green', label: 'start', summary: 'to start' },
  update: { symbol: '~', style: 'yellow', label: 'update', summary: 'to update' },
  reload: { symbol: '~', style: 'yellow', label: 'reload', summary: 'to reload' },
  resize: { symbol: '~', style: 'yellow', label: 'resize', summary: 'to resize' },
  recreate: { symbol: '-/+', style: 'red', label: 'recreate', summary: 'to recreate' },
  destroy: { symbol: '-', style: 'red', label: 'destroy (never by up)', summary: 'kept until destroy' },
  none: { symbol: '', style: 'faint', label: 'unchanged', summary: 'unchanged' },
} as const satisfies Record<PlanAction, { symbol: string; style: Style; label: string; summary: string }>;

function diffLines(nodes: readonly PlanNode[], color: boolean): readonly string[] {
  const nameWidth = Math.max(...nodes.map(({ name }) => name.length));
  const addressWidth = Math.max(...nodes.map(({ address }) => address.length));
  return nodes.flatMap((node) => {
    const { symbol, style, label } = actionStyles[node.action];
    const title = `${symbol.padStart(3)} ${node.name.padEnd(nameWidth)}  ${node.address.padEnd(addressWidth)}  ${label}`;
    const details = [
      ...node.changes.map(formatChange),
      ...pendingLines(node),
      ...effectLines(node),
      ...accessLines(node),
      ...blockerLines(node),
    ];
    return [colorize(title, style, color), ...details.map((detail) => `      ${detail}`)];
  });
}

/** Gives the reasons for a start or an update that no changed field shows. */
function pendingLines({ action, pending, steps = [] }: PlanNode): readonly string[] {
  if (action !== 'update' && action !== 'start') return [];
  const openSteps = steps.filter((step) => hasOpenSteps([step])).map(({ name }) => name);
  const texts = {
    record: 'the state has yet to record a lab-wide default, such as vm_image',
    start: 'the VM is stopped',
    guest_setup: 'guest setup is pending',
    steps: `steps are pending: ${openSteps.join(', ')}`,
  };
  return pending.map((work) => texts[work]);
}

function formatChange({ path, from, to }: Change): string {
  const compact = (value: unknown): unknown =>
    path === 'vm_ports' && Array.isArray(value) ? collapsePortRanges(value.map(String)) : value;
  return describeFieldChange({ path, from: compact(from), to: compact(to) });
}

/** Describes what applying the plan does to the node's VM and disks. */
function effectLines(node: PlanNode): readonly string[] {
  const { replaces, removes, keeps, attaches, makes, setsAside, introducedTo } = node.actionEffects;
  const clause = (verb: string, items: readonly string[]): string | null =>
    items.length === 0 ? null : `${verb} ${items.join(', ')}`;
  // A destroy keeps only persistent disks.
  const persistent = node.desired?.spec.disks.flatMap((disk) => (disk.persistent ? `disk ${disk.path}` : [])) ?? keeps;
  const mark = (disk: string): string => (persistent.includes(disk) ? `persistent ${disk}` : disk);
  const diskEffects = [
    clause('erases', replaces),
    clause('deletes', removes),
    clause('keeps', keeps.map(mark)),
    clause('reattaches', attaches),
    node.action === 'create' ? null : clause('creates empty', makes.map(mark)),
  ].filter((effect) => effect !== null);
  const detached = setsAside.map((disk) =>
    attaches.some((other) => other.startsWith(`${disk} (`))
      ? `detaches and retains ${disk}, which does not match the manifest; the reattached disk takes its path`
      : `detaches and retains ${disk}; to reattach it, list it in vm_disks again and reload the node`,
  );
  return [
    describeVmEffect(node),
    ...(node.action === 'create' ? (node.desired?.spec.disks ?? []).map(describeDataDisk) : []),
    diskEffects.length === 0 ? null : `${node.action === 'destroy' ? 'destroy ' : ''}${diskEffects.join('; ')}`,
    node.desired === null && keeps.length > 0 ? `only a node named ${node.name} reattaches its retained disks` : null,
    ...detached,
    introducedTo === null ? null : `sends the new SSH host key to ${introducedTo}`,
    clause('needs up afterwards to apply', node.leaves),
  ].filter((line) => line !== null);
}

/** Lists the NICs and forwards of a new node and the shares of any node. Changes already appear in the diff. */
function accessLines({ action, desired, changes }: PlanNode): readonly string[] {
  if (desired === null) return [];
  const shares = hasChange({ changes }, 'share') ? [] : desired.spec.shares;
  return [
    ...(action === 'create' ? [...nicLines(desired.spec), ...forwardLines(desired.ports)] : []),
    ...shares.map((share) => describeShare(share)),
    ...(desired.spec.checkouts ?? []).map(describeCheckout),
  ];
}

function nicLines({ nics = [] }: NodeSpec): readonly string[] {
  return nics.map((nic) => `NIC on ${describeNic(nic)}`);
}

function forwardLines(ports: readonly PortForward[]): readonly string[] {
  return ports.length === 0 ? [] : [`forwards ${collapsePortRanges(formatForwards(ports)).join(', ')}`];
}

function describeVmEffect({ action, committed, actionEffects, desired }: PlanNode): string | null {
  const { starts, restarts } = actionEffects;
  const isSuspended = committed?.suspended === true;
  switch (action) {
    case 'none':
      return null;
    case 'create':
      return committed === null && desired !== null ? describeSpec(desired.spec) : 'resumes the unfinished creation';
    case 'start':
    case 'update':
      if (!starts) return 'no restart needed';
      return isSuspended ? 'resumes the suspended VM' : 'starts the stopped VM';
    case 'reload':
      if (isSuspended) return 'restarts the VM, which must be resumed first';
      return starts ? 'starts the stopped VM' : 'restarts the VM';
    case 'resize':
      if (isSuspended) return 'the suspended VM must be resumed first';
      return restarts ? 'restarts the VM' : 'no restart needed';
    case 'recreate':
      return restarts ? 'stops and replaces the VM' : 'replaces the VM';
    case 'destroy':
      if (committed?.phase === 'destroying') return 'an earlier destroy did not finish';
      if (committed?.phase === 'creating') return 'creation did not finish';
      return 'missing or skipped in the manifest; it stays until you destroy it';
    default:
      return unreachable(action);
  }
}

function describeSpec(spec: Pick<NodeSpec, 'image' | 'cpus' | 'memoryBytes' | 'rootDiskBytes'>): string {
  return `${spec.image}, ${spec.cpus} cpu, ${displaySize(spec.memoryBytes)} memory, ${displaySize(spec.rootDiskBytes)} disk`;
}

function describeDataDisk({ path, sizeBytes, fs, persistent }: DiskSpec): string {
  return `${fs === 'none' ? 'raw' : 'data'} disk ${path}, ${displaySize(sizeBytes)}${persistent ? ', persistent' : ''}`;
}

function blockerLines(node: PlanNode): readonly string[] {
  const command = node.action === 'create' ? 'up' : node.action;
  return node.blockers.flatMap((blocker) =>
    blocker.reason === 'node_protected'
      ? [`${blocker.command} is blocked: vm_protect is set`]
      : [`${command} is blocked: the retained disk for ${blocker.path} ${blocker.problem}`, blocker.remedy],
  );
}

function planNotes(
  { nodes }: Plan,
  { note, commandOptions: options, missingImages = [] }: PlanView,
): readonly string[] {
  // Unknown images already appear among the blockers.
  const notes = missingImages.filter(({ status }) => status !== 'unknown').map(missingImageLine);
  notes.push(...outOfSupportLines(nodes.flatMap(({ desired }) => desired?.spec ?? [])));
  const formatting = nodes.filter(({ actionEffects: { makes, replaces } }) => makes.length + replaces.length > 0);
  notes.push(...missingXfsLines(formatting.flatMap(({ desired }) => desired?.spec ?? [])));
  if (nodes.some(({ changes }) => changes.some(({ path, to }) => path.endsWith('].persistent') && to === true)))
    notes.push('note: a disk stays persistent if you remove the setting later, until you run unprotect --disk');
  if (note !== null) notes.push(`note: ${note}; for details, run ${formatCommand(['recover', '--dry-run'], options)}`);
  // A plan reads only the state, so "nothing to do" could hide a VM that has crashed.
  if (nodes.length > 0 && nodes.every(({ action }) => action === 'none')) {
    notes.push(`note: plan reads only the saved state; to check the VMs, run ${formatCommand(['status'], options)}`);
  }
  return notes;
}

function summarize(nodes: readonly PlanNode[], stepCount: number): string {
  if (stepCount === 0 && nodes.every(({ action }) => action === 'none')) return 'nothing to do';
  const counts: string[] = [];
  for (const [action, { summary }] of Object.entries(actionStyles)) {
    const count = nodes.filter((node) => node.action === action).length;
    if (count > 0) counts.push(`${count} ${summary}`);
  }
  if (stepCount > 0) counts.push(`${stepCount} ${stepCount === 1 ? 'step' : 'steps'} to run`);
  return counts.join(', ');
}

/** `accelerator.asked` is the value of `vm_accel`. A node's `leaves` lists the changes that need a later `up`. */
export function planJson(plan: Plan, view: PlanView): PlanDocument {
  const { probed, commandOptions: options, note, missingImages = [], cache, rebuild, warnings = [] } = view;
  const [next = [], ...otherWays] = alternatives(plan, view).filter((way) => way.length > 0);
  return {
    planHash: plan.planHash,
    source: plan.source,
    scope: plan.scope,
    control: plan.control,
    accelerator: { asked: plan.runtime.accel, probed },
    envelope: { ...plan.envelope, ...plan.runtime, drift: plan.drift },
    nodes: plan.nodes.map((node) => nodeJson(node, options)),
    ...(plan.steps && { steps: plannedSteps(plan) }),
    ...(cache && { cache }),
    ...(rebuild && { rebuild }),
    ...(missingImages.length === 0 ? {} : { missingImages }),
    ...(warnings.length > 0 && warningsJson(warnings, options)),
    blocked: plan.blocked.map(({ cause, ...block }) => ({
      ...block,
      message: failureJson(cause, options).message,
      next: formatSuggestions(block.next, options),
    })),
    next,
    ...(otherWays.length > 0 && { otherWays }),
    note,
  };
}

function nodeJson(node: PlanNode, options: InvocationOptions): PlanDocument['nodes'][number] {
  const { name, address, outcome, action, changes, actionEffects, blockers, desired, leaves, next } = node;
  return {
    name,
    address,
    outcome,
    action,
    changes: changes.map(({ kind, path, from, to }) => ({
      path,
      from,
      to,
      needs: changeNeeds[changeRules[kind].action],
    })),
    effects: actionEffects,
    actionEffects,
    obstacles: blockers.map((failure) => {
      const { reason, message } = failureJson(failure, options);
      return { reason, message };
    }),
    ...(desired !== null && desired.ports.length > 0 && { ports: formatForwards(desired.ports) }),
    ...(desired !== null && desired.spec.shares.length > 0 && { shares: desired.spec.shares }),
    ...(isClosed(node) && { ...accessOf(desired?.spec ?? {}), internet: false as const }),
    specHash: desired?.specHash ?? null,
    settled: action === 'none',
    leaves,
    next: next === null ? null : formatCommand(next, options),
  };
}

/** Lists the nodes of a valid manifest, then any missing images. */
export function validateText(manifest: ValidateDocument): string {
  const { source, nodes, skipped, missingImages = [] } = manifest;
  const nameWidth = Math.max(0, ...[...nodes, ...skipped].map(({ name }) => name.length));
  const row = (node: { readonly name: string; readonly address: string }, detail: string): string =>
    `  ${node.name.padEnd(nameWidth)}  ${node.address.padEnd(15)}  ${detail}`;
  return [
    `${sourceName(source)}: valid, ${nodes.length} ${nodes.length === 1 ? 'node' : 'nodes'}`,
    ...nodes.flatMap((node) => [
      row(
        node,
        `${describeSpec(node)}${node.protect ? ', protected' : ''}${node.internet === false ? `, ${describeAccess(node)}` : ''}`,
      ),
      ...[
        ...node.disks.map(describeDataDisk),
        ...forwardLines(node.ports),
        ...node.shares.map((share) => describeShare(share)),
        ...(node.checkouts ?? []).map(describeCheckout),
      ].map((detail) => row({ name: '', address: '' }, detail)),
    ]),
    ...skipped.map((node) => row(node, 'skipped')),
    ...missingImages.map(missingImageLine),
  ].join('\n');
}

/** Describes a valid manifest after inheritance and defaults have been applied. */
export function validateJson(
  resolved: Pick<ResolvedLab, 'envelope' | 'runtime' | 'nodes' | 'skipped'>,
  source: PlanSource,
  missingImages: readonly MissingImage[] = [],
): ValidateDocument {
  return {
    valid: true,
    source,
    envelope: { ...resolved.envelope, ...resolved.runtime },
    nodes: resolved.nodes.map(({ spec, protect, ports }) => ({ ...spec, protect, ports })),
    skipped: resolved.skipped.map(({ name, address }) => ({ name, address })),
    ...(missingImages.length === 0 ? {} : { missingImages }),
  };
}

interface DestructionView {
  readonly command: 'destroy' | 'purge';
  readonly planHash: string;
  readonly destruction: Destruction;
  readonly lastWritten: LastWritten;
  readonly work?: readonly string[];
  readonly hasUnfetchedWork?: boolean;
}

/** Renders a dry run of `destroy` or `purge`, with the command line that applies it. */
export function destructionText(
  { destruction, lastWritten, work = [] }: DestructionView,
  exactCommand: string,
): string {
  const { nodes, retained, home } = destruction;
  const isEmpty = nodes.length === 0 && retained.every(({ end }) => end === 'kept') && home === 'kept';
  return [
    ...(isEmpty ? ['nothing to destroy'] : []),
    ...destructionLines(destruction, lastWritten),
    ...work,
    `nothing was changed; to apply exactly this plan, run: ${exactCommand}`,
  ].join('\n');
}

export function destructionJson({
  command,
  planHash,
  destruction,
  lastWritten,
  hasUnfetchedWork = false,
}: DestructionView): DestructionDocument {
  const withTime = (disk: AffectedDisk) => ({ ...disk, lastWritten: lastWritten[disk.file] ?? null });
  const { nodes, retained, ...rest } = destruction;
  return {
    planHash,
    command,
    nodes: nodes.map((node) => ({ ...node, disks: node.disks.map(withTime) })),
    retained: retained.map(withTime),
    ...(hasUnfetchedWork && { hasUnfetchedWork }),
    ...rest,
  };
}
