// Errors for plans that a command may not apply. The planner chooses the suggested commands.
import type { NodeName } from '../base/primitives.ts';
import { type Change, type ChangeAction, changesFor, hasChange, type NodeChange } from '../plan/changes.ts';
import { commandArguments } from '../plan/command.ts';
import type { HeldName, TakenAddress } from '../plan/conflicts.ts';
import { type CommandFormatter, defineError, type NextCommand } from './classes.ts';
import { describeFieldChange, originalManifestAdvice } from './hints.ts';

/** Nodes that were created with an `--image` which the command does not repeat. */
export interface OmittedOverride {
  /** The nodes had no override, and the command has one. */
  readonly isFromManifest: boolean;
  readonly image: string;
  readonly nodes: readonly NodeName[];
  readonly next: NextCommand;
}

interface RefusedNodes {
  readonly nodes: readonly NodeName[];
  readonly next: readonly NextCommand[];
  /** The `start` command that runs the stopped nodes without applying the manifest. */
  readonly start?: NextCommand;
  readonly overrides?: readonly OmittedOverride[];
}

interface RefusalCause {
  readonly name: NodeName;
  readonly changes: readonly NodeChange[];
  readonly isBlocked: boolean;
}

interface RefusedChanges extends RefusedNodes {
  readonly causes: readonly RefusalCause[];
  /** The closed nodes to which the manifest gives internet access, and the reload that would open them. */
  readonly opening?: { readonly nodes: readonly NodeName[]; readonly command: NextCommand };
}

interface RefusedDrift extends RefusedNodes {
  /** The changed lab-wide settings (the envelope). */
  readonly paths: readonly string[];
  /** The nodes that must be recreated together. Empty means all nodes. */
  readonly outdatedNodes: readonly NodeName[];
  /** The nodes among them that cannot be recreated. */
  readonly blockedNodes: readonly NodeName[];
}

/** `owner` is the lab's project directory, if the manifest belongs to another project. */
type NodesRemovedFields = RefusedChanges & { readonly renames: readonly TakenAddress[] };

interface NodeProtectedFields {
  readonly nodes: readonly NodeName[];
  readonly command: string;
}

export interface PlanChangedFields {
  readonly expected: string;
  readonly actual: string;
  /** The nodes whose part of the plan hash differs. `changed` has their current actions. */
  readonly nodes: readonly NodeName[];
  readonly changed: readonly { readonly node: NodeName; readonly now: string; readonly changes: readonly Change[] }[];
  /** The pending changes to lab-wide settings, or null if that part of the hash matches. */
  readonly shared: readonly Change[] | null;
  /** True if the difference concerns a node outside the current plan. */
  readonly elsewhere: boolean;
  readonly next: NextCommand;
}

const jointRecreateWarning =
  '. Revert the change to keep all data; recreate erases root disks and non-persistent data disks';

export const planTexts = {
  reload_required: defineError<RefusedChanges>({
    class: 'conflict',
    message: (f, run) => describeChanges('reload', f, run),
    next: (f) => f.next,
    explanation:
      'A disk was added or removed, or the shares, the NICs, vm_default_route or vm_internet changed. A reload, with --shares for shares, restarts the node with the change and keeps all data.',
    commands: ['reload <node>'],
  }),
  resize_required: defineError<RefusedChanges>({
    class: 'conflict',
    message: (f, run) => describeChanges('resize', f, run),
    next: (f) => f.next,
    explanation: 'The CPU count, memory or disk size changed. A resize applies the change and keeps all data.',
    commands: ['resize <node>'],
  }),
  recreate_required: defineError<RefusedChanges>({
    class: 'conflict',
    message: (f, run) => describeChanges('recreate', f, run),
    next: (f) => f.next,
    explanation:
      'A setting such as the image, address or user data changed, so the node needs a new VM. Revert the change to keep all data, or recreate the node, which erases the root disk and non-persistent data disks.',
    commands: ['plan', 'recreate <node>'],
  }),
  nodes_removed: defineError<NodesRemovedFields>({
    class: 'conflict',
    message: describeRemovedNodes,
    next: (f) => f.next,
    explanation:
      'An existing node is missing, renamed or skipped in the manifest. Restore its entry and name, or destroy it, which deletes all but its persistent disks.',
    commands: ['destroy <node>'],
  }),
  envelope_changed: defineError<RefusedDrift>({
    class: 'conflict',
    message: (f) =>
      `lab-wide settings changed (${f.paths.join(', ')}). They cannot be applied to ${f.nodes.join(', ')} until ${describeJointRecreate(f)}${jointRecreateWarning}${describeBlockedRecreate(f.blockedNodes)}`,
    next: (f) => f.next,
    explanation:
      'A lab-wide setting, such as the subnet, changed. Revert it, or recreate the nodes, which erases root disks and non-persistent data disks.',
    commands: ['plan', 'recreate'],
  }),
  whole_recreate_required: defineError<RefusedDrift>({
    class: 'conflict',
    message: (f) =>
      `${f.nodes.join(', ')}: lab-wide settings changed, so ${f.outdatedNodes.length === 0 ? 'all nodes' : f.outdatedNodes.join(', ')} must be recreated together${jointRecreateWarning}${describeBlockedRecreate(f.blockedNodes)}`,
    next: (f) => f.next,
    explanation:
      'A lab-wide change cannot be applied to only some nodes. Revert it, or recreate them together, which erases root disks and non-persistent data disks.',
    commands: ['plan', 'recreate'],
  }),
  /** `existing` is set if the lab has only nodes that the manifest lacks. */
  not_created: defineError<RefusedNodes & { readonly existing?: readonly string[] }>({
    class: 'conflict',
    message: (f) =>
      `${f.nodes.join(', ')}: not created yet${f.existing === undefined ? '' : `. ${originalManifestAdvice(f.existing)}`}`,
    next: (f) => f.next,
    explanation: 'The node is in the manifest but has not been created.',
    commands: ['up <node>'],
  }),
  address_taken: defineError<TakenAddress>({
    class: 'conflict',
    message: (f, run) => `node ${f.node}: address ${f.address} ${describeAddressHolder(f, run)}`,
    next: (f) => (f.next === null ? [] : [commandArguments(f.next)]),
    explanation: 'Another node still has the address. Choose a different address, or move or destroy that node first.',
    commands: ['plan'],
  }),
  name_held: defineError<HeldName>({
    class: 'conflict',
    message: (f, run) =>
      `node ${f.node}: the ${heldKind(f)} ${f.name} belongs to ${f.holder} until that node is ${f.freedBy === 'destroy' ? 'destroyed' : 'updated to release it'}. Choose another ${heldKind(f)} in the manifest, or ${f.freedBy === 'destroy' ? `first run ${run(['destroy', f.holder])}` : `leave it out until the changes of ${f.holder} are applied`}`,
    next: (f) => f.next.map(commandArguments),
    explanation:
      'Another node still has the name, alias or server address. Choose a different one, or update or destroy that node first.',
    commands: ['plan'],
  }),
  creation_unfinished: defineError<{ nodes: readonly NodeName[] }>({
    class: 'conflict',
    message: (f) =>
      `${f.nodes.join(', ')}: creation did not finish, and the requested configuration has changed since it began`,
    next: (f) => [['destroy', ...f.nodes]],
    explanation:
      'The configuration changed after an unfinished creation began. Revert the change, or destroy the node and create it again.',
    commands: ['destroy <node>'],
  }),
  destruction_unfinished: defineError<{ nodes: readonly NodeName[] }>({
    class: 'conflict',
    message: (f) => `${f.nodes.join(', ')}: an earlier destroy did not finish. Finish it first`,
    next: (f) => [['destroy', ...f.nodes]],
    explanation: 'An earlier destroy did not finish. Finish it before using the node name again.',
    commands: ['destroy <node>'],
  }),
  node_protected: defineError<NodeProtectedFields>({
    class: 'conflict',
    // There is no command to suggest until the user edits the manifest.
    message: (f, run) =>
      `${f.nodes.join(', ')}: vm_protect is set, so ${f.command} is not allowed. ${unprotectAdvice(f, run)}`,
    explanation:
      'The command would delete data of a protected node. To allow it, set vm_protect: false and run up, or run unprotect.',
  }),
  protection_not_checked: defineError<{ command: string; override: NextCommand }>({
    class: 'conflict',
    message: (f, run) =>
      `${f.command} cannot check the manifest for vm_protect and persistent disks. Fix the manifest. To rely on the settings of the last up instead, run ${run(f.override)}`,
    explanation:
      'The manifest is invalid, and may protect data that the command would delete. Fix the manifest, or pass --ignore-manifest.',
  }),
  plan_changed: defineError<PlanChangedFields>({
    class: 'conflict',
    message: (f) =>
      `the plan has changed since it was reviewed: ${describePlanDifference(f)}; expected ${f.expected}, now ${f.actual}`,
    next: (f) => [f.next],
    explanation:
      'The plan no longer matches the hash given to --expect-plan. Review it again, with --dry-run for destroy and purge, and use the new hash.',
    commands: ['plan'],
  }),
};

function describeRemovedNodes(f: NodesRemovedFields): string {
  const absent = (nodes: readonly NodeName[]): string =>
    `${nodes.join(', ')}: in the lab, but missing or skipped in the manifest`;
  const renamed = f.renames.map(
    ({ node, holder, address }) =>
      `${holder}: the host ${address} is now named ${node} in the manifest. To keep the node, set nodename: ${holder} for that host`,
  );
  const removed = f.nodes.filter((name) => !f.renames.some(({ holder }) => holder === name));
  const kept = f.causes.filter(({ name, isBlocked }) => isBlocked && removed.includes(name)).map(({ name }) => name);
  const blocked = kept.length === 0 ? '' : `. Destroy is blocked for ${kept.join(', ')}`;
  const advice =
    removed.length === 0
      ? 'Otherwise use --lab for a separate lab'
      : `${absent(removed)}. Restore the manifest entry, use --lab for a separate lab`;
  return `${[...renamed, advice].join('. ')}, or destroy the node${blocked}`;
}

function describeAddressHolder({ node, holder, freedBy, isRename, next }: TakenAddress, run: CommandFormatter): string {
  if (isRename === true) {
    return `belongs to ${holder}, and a node cannot be renamed. To keep ${holder}, set nodename: ${holder} for that host. To replace it with an empty node, first run ${run(['destroy', holder])}`;
  }
  if (freedBy === 'change_own_address') {
    return `now belongs to ${holder}. Give ${node} another address in the manifest and recreate it`;
  }
  const release = freedBy === 'destroy' ? 'destroyed' : 'recreated with its new address';
  return `belongs to ${holder} until that node is ${release}${next === null ? ', which is also blocked' : ''}`;
}

type RefusedAction = Exclude<ChangeAction, 'update'>;

function describeChanges(action: RefusedAction, { causes, opening }: RefusedChanges, run: CommandFormatter): string {
  const labels = causes.map((node) => {
    const paths = changesFor(node, action).map(({ path }) => path);
    return `${node.name} (${paths.join(', ')})`;
  });
  const sentences = [`${labels.join(', ')}: the change needs ${describeAction(action, causes)}`];
  if (opening !== undefined) {
    sentences.push(`To keep ${opening.nodes.join(', ')} closed, set vm_internet: false or restore the list`);
    sentences.push(`To allow internet access, run ${run(opening.command)}`);
  }
  return sentences.join('. ');
}

function describeAction(action: RefusedAction, nodes: readonly RefusalCause[]): string {
  if (action === 'resize') return 'a resize, which keeps all data';
  const reload = nodes.some((node) => hasChange(node, 'share')) ? 'reload --shares' : 'a reload';
  const disks = nodes.some((node) => hasChange(node, 'disk_removed'))
    ? 'detaches the removed disks, keeping their data'
    : 'keeps its disks';
  if (action === 'reload') return `${reload}, which restarts the VM and ${disks}`;
  const blocked = nodes.filter(({ isBlocked }) => isBlocked).map(({ name }) => name);
  const advice = blocked.length === 0 ? shrinkAdvice(nodes) + rawDiskAdvice(nodes) : describeBlockedRecreate(blocked);
  return `a recreate, which erases the root disk and non-persistent data disks${advice}${persistenceAdvice(nodes)}`;
}

function describeBlockedRecreate(blockedNodes: readonly string[]): string {
  return blockedNodes.length === 0 ? '' : `. Recreate is blocked for ${blockedNodes.join(', ')}`;
}

function describeJointRecreate({ outdatedNodes }: RefusedDrift): string {
  if (outdatedNodes.length === 0) return 'all nodes are recreated together';
  return outdatedNodes.length === 1
    ? `${outdatedNodes.join()} is recreated`
    : `${outdatedNodes.join(', ')} are recreated together`;
}

/** `recreate` reads the manifest. Other commands also need the protection in the state removed. */
function unprotectAdvice({ command, nodes }: NodeProtectedFields, run: CommandFormatter): string {
  return command === 'recreate'
    ? 'Set vm_protect: false explicitly in the manifest'
    : `Set vm_protect: false in the manifest and run ${run(['up'])}, or run ${run(['unprotect', ...nodes])}`;
}

function rawDiskAdvice(nodes: readonly RefusalCause[]): string {
  if (!nodes.some((node) => hasChange(node, 'raw_disk_moved'))) return '';
  return '. A reload cannot change the device name of a raw disk. To keep the data, leave each remaining raw disk at its position among the raw disks';
}

function persistenceAdvice(nodes: readonly RefusalCause[]): string {
  const isDropped = nodes.some((node) =>
    changesFor(node, 'recreate').some(({ path }) => path.endsWith('].persistent')),
  );
  return isDropped ? '. unprotect --disk removes persistence without a recreate' : '';
}

/** A smaller disk size is usually a mistake, so show the settings that keep the disk. */
function shrinkAdvice(nodes: readonly RefusalCause[]): string {
  const settings = nodes.flatMap(({ name, changes }) => {
    const sizes = changes.flatMap(({ kind, path, from }) =>
      kind === 'disk_shrunk' ? `${path} = ${String(from)}` : [],
    );
    return sizes.length === 0 ? [] : [`${sizes.join(' and ')} for ${name}`];
  });
  return settings.length === 0 ? '' : `. Disks cannot shrink. To keep them, set ${settings.join(', ')}`;
}

/** Describes the difference from the reviewed plan, of which only the hash is known. */
function describePlanDifference({ changed, shared, elsewhere }: PlanChangedFields): string {
  const differences = [
    ...changed.map(
      ({ node, now, changes }) => `${node} (now ${[now, ...changes.map(describeFieldChange)].join(', ')})`,
    ),
    ...(shared === null ? [] : [`lab-wide settings${formatLabChanges(shared)}`]),
    ...(elsewhere ? ['a node that is no longer in the plan'] : []),
  ];
  return differences.length === 0 ? 'the hash does not show what changed' : `it differs in ${differences.join(', ')}`;
}

function formatLabChanges(changes: NonNullable<PlanChangedFields['shared']>): string {
  return changes.length === 0 ? '' : ` (now ${changes.map(describeFieldChange).join(', ')})`;
}

function heldKind({ name }: HeldName): string {
  return /:|^\d+(?:\.\d+){3}$/u.test(name) ? 'address' : 'name';
}
