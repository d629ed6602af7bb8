// Commands that check or apply a manifest: `validate`, `plan`, `up`, `resize`, `recreate` and `reload`.
import { dirname, relative } from 'node:path';
import type { LabPorts } from '../../api/environment.ts';
import { type AppliedSpecs, type LoadedManifest, loadManifest, loadManifestOrApplied } from '../../api/manifest.ts';
import type { Uuid } from '../../core/base/primitives.ts';
import { shellQuote } from '../../core/base/text.ts';
import { formatNotice, type Notice } from '../../core/manifest/diagnostics.ts';
import { expandGroups } from '../../core/manifest/groups.ts';
import { renderSavedManifest } from '../../core/manifest/render.ts';
import type { PlannedCommand, PlanSource } from '../../core/plan/model.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { Prefetch } from '../../engine/commands/apply.ts';
import type { PlannedRequest } from '../../engine/runtime/ports.ts';
import { formatCommand } from '../../ui/errors.ts';
import { planJson, planText, validateJson, validateText } from '../../ui/plan.ts';
import {
  type Command,
  type CommandOutcome,
  type CommandResult,
  type Invocation,
  type Output,
  success,
  usageError,
} from '../command.ts';
import {
  expectPlanOption,
  fileOption,
  ignoredYesOption,
  manifestLocation,
  noWaitOption,
  selectedNodes,
  selectorsArgument,
  textOption,
  yesOption,
} from '../options.ts';
import { operationOutcome } from '../outcomes.ts';

/** The exit status of `plan --exit-code` when the lab differs from the manifest. */
const changesPendingExit = 10;

export const validateCommand: Command = {
  name: 'validate',
  summary: 'Check the manifest and show the resolved nodes',
  arguments: [],
  options: [fileOption],
  examples: ['paddock validate', 'paddock validate -f lab.yml --json'],
  async run(invocation) {
    const ports = invocation.readOnlyPorts();
    if (!ports.ok) return ports;
    const manifest = await loadManifest(ports.value, manifestLocation(invocation));
    if (!manifest.ok) return manifest;
    const { desired, source } = manifest.value;
    const specs = desired.nodes.map(({ spec }) => spec);
    const { findMissingImages } = await import('../../engine/preflight/images.ts');
    const { missingImages } = await findMissingImages(await ports.value.inspection(), specs, desired.envelope.arch);
    const document = validateJson(desired, source, missingImages);
    return withNotices(success({ document, text: validateText(document) }), desired.notices);
  },
};

export const planCommand: Command = {
  name: 'plan',
  summary: 'Preview the changes needed to match the manifest',
  arguments: [selectorsArgument],
  options: [fileOption, { flags: '--exit-code', description: 'Exit with status 10 if changes are pending' }],
  examples: ['paddock plan', 'paddock plan node-1 --json', 'paddock plan --exit-code'],
  async run(invocation) {
    const ports = invocation.readOnlyPorts();
    if (!ports.ok) return ports;
    const { planLab } = await import('../../api/plan.ts');
    const planned = await planLab(ports.value, { ...manifestLocation(invocation), scope: selectedNodes(invocation) });
    if (!planned.ok) return planned;
    const { plan, missingImages, note, notices } = planned.value;
    const probed = await ports.value.cachedAccelerator(plan.envelope.arch);
    const { commandOptions, color, otherProject } = invocation;
    const view = { probed, commandOptions, note, missingImages, otherProject };
    const isUpToDate = plan.nodes.every((node) => node.settled);
    return withNotices(
      {
        kind: 'result',
        exit: invocation.options['exitCode'] === true && !isUpToDate ? changesPendingExit : 0,
        document: planJson(plan, view),
        text: planText(plan, { ...view, color }),
      },
      notices,
    );
  },
};

export const upCommand: Command = {
  name: 'up',
  summary: 'Create and start the nodes in the manifest',
  details: 'Never deletes existing nodes.',
  arguments: [selectorsArgument],
  options: [
    fileOption,
    expectPlanOption,
    noWaitOption,
    { flags: '--rollback', description: 'Remove a new node if it fails to start' },
    ignoredYesOption,
  ],
  examples: ['paddock up', 'paddock up node-1', 'paddock up -f lab.yml --json'],
  changesLab: true,
  showsProgress: true,
  run: (invocation) => runApply(invocation, 'up'),
};

export const resizeCommand: Command = {
  name: 'resize',
  summary: 'Apply CPU, memory and disk size changes',
  details: 'Resizes running nodes without a restart where possible. Disks can only grow.',
  arguments: [
    { name: 'node', required: false, variadic: true, description: 'Node or group names; required without --all' },
  ],
  options: [
    { flags: '--all', description: 'Resize every node whose size differs from the manifest' },
    { flags: '--restart', description: 'Restart the nodes even if a live resize is possible' },
    fileOption,
    expectPlanOption,
    ignoredYesOption,
  ],
  examples: ['paddock resize node-1', 'paddock resize --all', 'paddock resize --restart node-1'],
  changesLab: true,
  showsProgress: true,
  run: (invocation) => {
    const all = invocation.options['all'] === true;
    const hasNames = invocation.arguments.length > 0;
    if (all && hasNames) return usageError('resize takes node names or --all, not both');
    if (!all && !hasNames)
      return usageError('specify the nodes to resize, for example: paddock resize node-1, or: paddock resize --all');
    return runApply(invocation, 'resize');
  },
};

export const recreateCommand: Command = {
  name: 'recreate',
  summary: 'Rebuild nodes, erasing their root disks',
  details: 'Keeps persistent disks. Asks for confirmation.',
  arguments: [selectorsArgument],
  options: [fileOption, yesOption, expectPlanOption, noWaitOption],
  examples: ['paddock recreate node-2', 'paddock recreate --yes'],
  changesLab: true,
  showsProgress: true,
  run: (invocation) => runApply(invocation, 'recreate'),
};

export const reloadCommand: Command = {
  name: 'reload',
  summary: 'Stop nodes and bring them up from the manifest',
  details: 'Fails if a change in the manifest requires another command.',
  arguments: [selectorsArgument],
  options: [
    { flags: '--shares', description: 'Also apply changes to vm_shares, keeping the disks' },
    fileOption,
    expectPlanOption,
    noWaitOption,
    ignoredYesOption,
  ],
  examples: ['paddock reload', 'paddock reload node-1', 'paddock reload --shares node-1'],
  changesLab: true,
  showsProgress: true,
  run: (invocation) => runApply(invocation, 'reload'),
};

interface ApplyContext {
  readonly invocation: Invocation;
  readonly ports: LabPorts;
  readonly command: PlannedCommand;
}

/** Applies the manifest, or the last applied specs if there is no manifest. */
async function runApply(invocation: Invocation, command: PlannedCommand): Promise<CommandResult> {
  const ports = await invocation.ports();
  if (!ports.ok) return ports;
  const { startPrefetch } = await import('../../engine/commands/apply.ts');
  // Probe the lab while the manifest is loading.
  const prefetch = await startPrefetch(ports.value, { command, scope: selectedNodes(invocation) });
  try {
    return await applyManifest(prefetch, { invocation, ports: ports.value, command });
  } finally {
    prefetch.cancel();
  }
}

async function applyManifest(prefetch: Prefetch, context: ApplyContext): Promise<CommandResult> {
  const { ports, command } = context;
  const desired = await loadManifestOrApplied(ports, manifestLocation(context.invocation));
  if (!desired.ok) return desired;
  const state = prefetch.state.ok ? prefetch.state.value : null;
  const scope = expandGroups(selectedNodes(context.invocation), desired.value.groups, state);
  if (!scope.ok) return scope;
  const invocation = { ...context.invocation, arguments: scope.value ?? [] };
  if (desired.value.desired === null) {
    ports.events.emit({ kind: 'note', text: 'no manifest found; using the last applied configuration' });
  }
  const notices = desired.value.desired?.notices ?? [];
  for (const notice of notices) ports.events.emit({ kind: 'note', text: formatNotice(notice) });
  const { converge } = await import('../../engine/commands/apply.ts');
  const result = await converge(ports, applyRequest(desired.value, { invocation, command }), prefetch);
  const savedManifest = (id: Uuid): string => ports.layout.absolute(labPaths.savedManifest(id));
  // The notices were printed above, so only the document needs them.
  const outcome = withNotices(await operationOutcome(command, result, { ...invocation, savedManifest }), notices, []);
  // New and recreated nodes make an existing connection inventory stale.
  const createsNodes = command === 'up' || command === 'recreate';
  if (!createsNodes || !result.ok || outcome.kind !== 'result') return outcome;
  return {
    ...outcome,
    text: [outcome.text, ...accessHints(result.value, desired.value.source, invocation)].join('\n'),
  };
}

function applyRequest(
  { desired, source, userData }: LoadedManifest | AppliedSpecs,
  { invocation, command }: Pick<ApplyContext, 'invocation' | 'command'>,
): PlannedRequest {
  const { cwd } = invocation;
  const isInManifestDirectory = source.kind === 'file' && dirname(source.path) === cwd;
  return {
    command,
    desired,
    source,
    ...(cwd !== null && !isInManifestDirectory && { workingDirectory: cwd }),
    userData,
    scope: selectedNodes(invocation),
    expectPlan: textOption(invocation, 'expectPlan'),
    savedManifest: desired === null ? null : renderSavedManifest(desired),
    onFailure: invocation.options['rollback'] === true ? 'undo' : 'keep',
    yes: invocation.options['yes'] === true,
    wait: invocation.options['wait'] === false ? 'running' : 'ready',
    restart: invocation.options['restart'] === true,
    shares: invocation.options['shares'] === true,
    signal: invocation.signal,
  };
}

/** The commands that open a shell and run Ansible. */
function accessHints(
  { nodes }: OperationReport,
  source: PlanSource,
  { commandOptions, cwd }: Invocation,
): readonly string[] {
  const node = nodes.find(({ state }) => state === 'running');
  if (node === undefined) return [];
  const shell = ['', `Shell:    ${formatCommand(['ssh', node.name], commandOptions)}`];
  if (source.kind !== 'file') return shell;
  const manifest = shellQuote([commandOptions.file ?? (cwd === null ? source.path : relative(cwd, source.path))]);
  return [
    ...shell,
    `Ansible:  ${formatCommand(['inventory'], commandOptions)} > connection.yml`,
    `          ansible-playbook -i ${manifest} -i connection.yml PLAYBOOK`,
  ];
}

/** Adds the manifest's notices to the document, and puts `lines` above the text. */
function withNotices(
  outcome: CommandOutcome,
  notices: readonly Notice[],
  lines = notices.map(formatNotice),
): CommandOutcome {
  if (notices.length === 0) return outcome;
  const amended = <D extends Output>(output: D): D => ({
    ...output,
    document: Object.assign({}, output.document, { notices }),
    text: [...lines, output.text].join('\n'),
  });
  if (outcome.kind === 'result') return amended(outcome);
  if (outcome.kind === 'failed' && outcome.report !== null) return { ...outcome, report: amended(outcome.report) };
  return outcome;
}
