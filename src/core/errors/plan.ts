// Errors for an invalid node selection, and for plans that the command is not authorized to apply.
import type { NodeName } from '../base/primitives.ts';
import { commandArguments } from '../plan/command.ts';
import type { Change, HeldName, TakenAddress } from '../plan/model.ts';
import type { FailureTexts, NextCommand } from './classes.ts';
import { describeFieldChange, didYouMean } from './hints.ts';

interface AffectedNodes {
  readonly nodes: readonly NodeName[];
  /** The nodes for which the suggested command is also blocked. */
  readonly blocked: readonly NodeName[];
}

interface JointRecreate {
  readonly nodes: readonly NodeName[];
  /** The nodes that must be recreated together. Empty means all nodes. */
  readonly outdatedNodes: readonly NodeName[];
  /** The nodes among them that cannot be recreated. */
  readonly blockedNodes: readonly NodeName[];
}

interface StartOffer {
  /** The `start` command that runs the stopped nodes without applying the manifest. */
  readonly start?: NextCommand;
}

interface Suspended {
  /** The nodes that refuse a reload or resize until they are resumed. */
  readonly suspended?: readonly NodeName[];
}

export interface Reloads {
  /** The nodes whose changes `reload` applies, with any new sizes. */
  readonly reloadable?: readonly NodeName[];
  /** Those for which the reload is blocked, or must follow another command. */
  readonly waiting?: readonly NodeName[];
  /** Those that are closed, and to which the manifest gives internet access. */
  readonly opened?: readonly NodeName[];
  /** None of them needs `--shares`. */
  readonly keepsShares?: boolean;
}

export interface PlanFailures {
  reload_required: StartOffer &
    Suspended &
    Reloads & { readonly nodes: readonly NodeName[]; readonly variables: readonly string[] };
  resize_required: StartOffer & Suspended & Reloads & { readonly nodes: readonly NodeName[] };
  recreate_required: StartOffer &
    Suspended &
    Reloads &
    AffectedNodes & {
      /** The changed manifest variables of each node. */
      readonly changedFields: { readonly [node: string]: readonly string[] };
      /** For each node, the manifest settings that would keep its disks from shrinking. */
      readonly shrunkDisks: { readonly [node: string]: readonly string[] };
    };
  /** `owner` is the lab's project directory, if the manifest belongs to another project. */
  nodes_removed: StartOffer & AffectedNodes & { readonly owner?: string; readonly renames?: readonly TakenAddress[] };
  /** The lab-wide settings (the envelope) changed. `paths` names the changed settings. */
  envelope_changed: StartOffer & JointRecreate & { readonly paths: readonly string[] };
  whole_recreate_required: JointRecreate;
  not_created: AffectedNodes;
  address_taken: TakenAddress;
  name_held: HeldName;
  creation_unfinished: { readonly nodes: readonly NodeName[] };
  destruction_unfinished: { readonly nodes: readonly NodeName[] };
  node_protected: { readonly nodes: readonly NodeName[]; readonly command: string };
  whole_only: { readonly command: string; readonly option: string | null };
  node_name_empty: { readonly known: readonly string[] };
  node_pattern: { readonly name: string };
  node_repeated: { readonly name: string };
  node_skipped: { readonly name: string };
  unknown_node: { readonly name: string; readonly nearest: string | null };
  group_ambiguous: { readonly group: string; readonly members: readonly NodeName[]; readonly command: string };
  /** `members` are the group's nodes in the manifest. */
  group_not_applied: { readonly group: string; readonly members: readonly NodeName[] };
  plan_changed: {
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
  };
  not_supported_yet: { readonly nodes: readonly NodeName[]; readonly variable: string };
}

const jointRecreateWarning =
  '. Revert the change to keep all data; recreate erases root disks and non-persistent data disks';

export const planTexts = {
  reload_required: {
    class: 'conflict',
    left: 'nothing',
    message: (f, run) =>
      `${f.nodes.join(', ')}: ${f.variables.join(', ')} changed. This needs a restart, which keeps all disks${openingAdvice(f, run)}`,
    next: (f) => [...resumeFirst(f), ...suggestReload({ reloadable: f.nodes, ...f })],
    explanation:
      'The NICs, their names or vm_internet changed. A reload restarts the node with the change and keeps all data.',
    commands: ['reload <node>'],
  },
  resize_required: {
    class: 'conflict',
    left: 'nothing',
    message: (f, run) =>
      `${f.nodes.join(', ')}: the CPU count, memory or disk size changed. This needs a ${f.reloadable?.length === f.nodes.length ? 'reload, which also applies the network changes' : 'resize'}${openingAdvice(f, run)}`,
    next: (f) => [
      ...resumeFirst(f),
      ...suggestUnlessBlocked('resize', { nodes: f.nodes, blocked: f.reloadable ?? [] }),
      ...suggestReload(f),
    ],
    explanation: 'The CPU count, memory or disk size changed. A resize applies the change and keeps all data.',
    commands: ['resize <node>'],
  },
  recreate_required: {
    class: 'conflict',
    left: 'nothing',
    message: (f, run) => `${describeRequiredRecreate(f)}${openingAdvice(f, run)}`,
    next: suggestReloadOrRecreate,
    explanation:
      'A change needs more than up, and paddock plan names the command. reload applies added disks and changed shares and keeps all data, while recreate erases the root disk and non-persistent data disks.',
    commands: ['plan', 'reload <node>', 'recreate <node>'],
  },
  nodes_removed: {
    class: 'conflict',
    left: 'nothing',
    message: describeRemovedNodes,
    // The nodes of another project are missing from this manifest for a good reason.
    next: (f) =>
      suggestUnlessBlocked('destroy', { nodes: f.owner === undefined ? withoutRenamed(f) : [], blocked: f.blocked }),
    explanation:
      'An existing node is missing, renamed or skipped in the manifest. Restore its entry and name, or destroy it, which deletes all but its persistent disks.',
    commands: ['destroy <node>'],
  },
  envelope_changed: {
    class: 'conflict',
    left: 'nothing',
    message: (f) =>
      `lab-wide settings changed (${f.paths.join(', ')}). They cannot be applied to ${f.nodes.join(', ')} until ${describeJointRecreate(f)}${jointRecreateWarning}${describeBlockedRecreate(f.blockedNodes)}`,
    next: suggestJointRecreate,
    explanation:
      'A lab-wide setting, such as the subnet, changed. Revert it, or recreate the nodes, which erases root disks and non-persistent data disks.',
    commands: ['plan', 'recreate'],
  },
  whole_recreate_required: {
    class: 'conflict',
    left: 'nothing',
    message: (f) =>
      `${f.nodes.join(', ')}: lab-wide settings changed, so ${f.outdatedNodes.length === 0 ? 'all nodes' : f.outdatedNodes.join(', ')} must be recreated together${jointRecreateWarning}${describeBlockedRecreate(f.blockedNodes)}`,
    next: suggestJointRecreate,
    explanation:
      'A lab-wide change cannot be applied to only some nodes. Revert it, or recreate them together, which erases root disks and non-persistent data disks.',
    commands: ['plan', 'recreate'],
  },
  not_created: {
    class: 'conflict',
    left: 'nothing',
    message: (f) => `${f.nodes.join(', ')}: not created yet`,
    next: (f) => suggestUnlessBlocked('up', f),
    explanation: 'The node is in the manifest but has not been created.',
    commands: ['up <node>'],
  },
  address_taken: {
    class: 'conflict',
    left: 'nothing',
    message: (f) => `node ${f.node}: address ${f.address} ${describeAddressHolder(f)}`,
    next: (f) => (f.next === null ? [] : [commandArguments(f.next)]),
    explanation: 'Another node still has the address. Choose a different address, or move or destroy that node first.',
    commands: ['plan'],
  },
  name_held: {
    class: 'conflict',
    left: 'nothing',
    message: (f) =>
      `node ${f.node}: the name ${f.name} belongs to ${f.holder} until that node is ${f.freedBy === 'destroy' ? 'destroyed' : 'updated to release it'}. Choose another name in the manifest, or ${f.freedBy === 'destroy' ? `destroy ${f.holder} first` : `remove it from ${f.holder} and run up for that node first`}`,
    next: (f) => f.next.map(commandArguments),
    explanation:
      'Another node still has the name or alias. Choose a different one, or update or destroy that node first.',
    commands: ['plan'],
  },
  creation_unfinished: {
    class: 'conflict',
    left: 'nothing',
    message: (f) =>
      `${f.nodes.join(', ')}: creation did not finish, and the requested configuration has changed since it began`,
    next: (f) => [['destroy', ...f.nodes]],
    explanation:
      'The configuration changed after an unfinished creation began. Revert the change, or destroy the node and create it again.',
    commands: ['destroy <node>'],
  },
  destruction_unfinished: {
    class: 'conflict',
    left: 'nothing',
    message: (f) => `${f.nodes.join(', ')}: an earlier destroy did not finish. Finish it first`,
    next: (f) => [['destroy', ...f.nodes]],
    explanation: 'An earlier destroy did not finish. Finish it before using the node name again.',
    commands: ['destroy <node>'],
  },
  node_protected: {
    class: 'conflict',
    left: 'nothing',
    // There is no command to suggest until the user edits the manifest.
    message: (f) => `${f.nodes.join(', ')}: vm_protect is set, so ${f.command} is not allowed. ${unprotectAdvice(f)}`,
    explanation:
      'The command would delete data of a protected node. To allow it, set vm_protect: false and run up, or run unprotect.',
  },
  whole_only: {
    class: 'usage',
    left: 'nothing',
    message: (f) =>
      `${f.command}${f.option === null ? '' : ` ${f.option}`} applies to the whole lab and takes no node names`,
    explanation: 'The command or option applies to the whole lab and takes no node names.',
  },
  node_name_empty: {
    class: 'usage',
    left: 'nothing',
    message: (f) =>
      `a node name is empty. Specify a name such as ${f.known[0] ?? 'node-1'}, or omit the argument to select all nodes`,
    explanation: 'A node argument is empty. Check for an unset shell variable.',
  },
  node_pattern: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `${JSON.stringify(f.name)} is a pattern. Specify full node names, for example node-1 node-2`,
    explanation: 'A node argument is a pattern. Use full node names.',
  },
  node_repeated: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `node ${f.name} is listed twice. List each node once`,
    explanation: 'A node is listed twice on the command line. List it once.',
  },
  node_skipped: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `node ${f.name}: vm_skip is true, so Paddock does not manage it`,
    explanation: 'The selected host is skipped, so Paddock does not manage it. Set vm_skip: false to make it a node.',
  },
  unknown_node: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `unknown node ${JSON.stringify(f.name)}${didYouMean(f.nearest)}`,
    explanation:
      'No node or group has the given name. Check its spelling and the selected lab, or run up to record a new group.',
    commands: ['status', 'groups'],
  },
  group_ambiguous: {
    class: 'usage',
    left: 'nothing',
    message: (f) =>
      `${f.command} takes one node, but group ${f.group} has ${f.members.length}. Specify one of ${f.members.join(', ')}`,
    explanation: 'The command acts on one node, and the group has several. Specify one of its nodes.',
    commands: ['groups'],
  },
  group_not_applied: {
    class: 'usage',
    left: 'nothing',
    message: (f) =>
      `group ${f.group} is in the manifest, but the lab has not recorded it. ${f.members.length === 0 ? 'Run' : `Name its nodes (${f.members.join(', ')}), or run`} up to record the groups`,
    next: () => [['up']],
    explanation:
      'The group was added after the last up, or an older Paddock created the lab. Name the nodes, or run up to record the groups.',
    commands: ['up', 'groups'],
  },
  plan_changed: {
    class: 'conflict',
    left: 'nothing',
    message: (f) =>
      `the plan has changed since it was reviewed: ${describePlanDifference(f)}; expected ${f.expected}, now ${f.actual}`,
    next: (f) => [f.next],
    explanation:
      'The plan no longer matches the hash given to --expect-plan. Review it again, with --dry-run for destroy and purge, and use the new hash.',
    commands: ['plan'],
  },
  not_supported_yet: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `${f.nodes.join(', ')}: ${f.variable} is not supported`,
    explanation: 'Reserved for a valid setting that cannot be applied. No setting causes this error.',
  },
} satisfies FailureTexts<PlanFailures>;

function describeRemovedNodes(f: PlanFailures['nodes_removed']): string {
  const absent = (nodes: readonly NodeName[]): string =>
    `${nodes.join(', ')}: in the lab, but missing or skipped in the manifest`;
  const blocked = f.blocked.length === 0 ? '' : `. Destroy is blocked for ${f.blocked.join(', ')}`;
  if (f.owner !== undefined) return `${absent(f.nodes)}. The lab belongs to ${f.owner}. Use --lab for a separate lab`;
  const renamed = (f.renames ?? []).map(
    ({ node, holder, address }) =>
      `${holder}: the host ${address} is now named ${node} in the manifest. To keep the node, set nodename: ${holder} for that host`,
  );
  const removed = withoutRenamed(f);
  const advice =
    removed.length === 0
      ? 'Otherwise use --lab for a separate lab'
      : `${absent(removed)}. Restore the manifest entry, use --lab for a separate lab`;
  return `${[...renamed, advice].join('. ')}, or destroy the node${blocked}`;
}

function withoutRenamed({ nodes, renames = [] }: PlanFailures['nodes_removed']): readonly NodeName[] {
  return nodes.filter((name) => !renames.some(({ holder }) => holder === name));
}

function describeAddressHolder({ node, holder, freedBy, isRename, next }: PlanFailures['address_taken']): string {
  if (isRename === true) {
    return `belongs to ${holder}, and a node cannot be renamed. To keep ${holder}, set nodename: ${holder} for that host. To replace it with an empty node, destroy ${holder} first`;
  }
  if (freedBy === 'change_own_address') {
    return `now belongs to ${holder}. Give ${node} another address in the manifest and recreate it`;
  }
  const release = freedBy === 'destroy' ? 'destroyed' : 'recreated with its new address';
  return `belongs to ${holder} until that node is ${release}${next === null ? ', which is also blocked' : ''}`;
}

function describeRequiredRecreate(f: PlanFailures['recreate_required']): string {
  const { reloadable = [] } = f;
  const sentence = (names: readonly NodeName[], text: string): readonly string[] =>
    names.length === 0
      ? []
      : [`${names.map((name) => formatChangedNode(name, f.changedFields[name])).join(', ')}: ${text}`];
  const blocked = f.blocked.filter((name) => !reloadable.includes(name));
  const advice = blocked.length === 0 ? shrinkAdvice(f) : describeBlockedRecreate(blocked);
  return [
    ...sentence(
      reloadable,
      f.keepsShares === true
        ? 'a data disk was added. Attach it with reload, which restarts the VM and keeps its disks'
        : 'the shares changed. Apply them with reload --shares, which restarts the VM and keeps its disks',
    ),
    ...sentence(
      f.nodes.filter((name) => !reloadable.includes(name)),
      `the change needs a recreate, which erases the root disk and non-persistent data disks${advice}`,
    ),
  ].join('. ');
}

/** Users run every suggestion in order, so a node that can be reloaded is left out of the recreate. */
function suggestReloadOrRecreate(f: PlanFailures['recreate_required']): readonly NextCommand[] {
  const { nodes, blocked, reloadable = [] } = f;
  const recreate = suggestUnlessBlocked('recreate', { nodes, blocked: [...blocked, ...reloadable] });
  return [...resumeFirst(f), ...suggestReload(f), ...recreate];
}

/** Opening a node is the user's decision, so it is never the suggested command. */
function suggestReload({ reloadable = [], waiting = [], opened = [], keepsShares }: Reloads): readonly NextCommand[] {
  const scope = reloadable.filter((name) => !waiting.includes(name) && !opened.includes(name));
  return scope.length === 0 ? [] : [commandArguments({ verb: 'reload', scope, shares: keepsShares === false })];
}

function openingAdvice({ opened = [], keepsShares }: Reloads, run: (command: NextCommand) => string): string {
  if (opened.length === 0) return '';
  const reload = run(commandArguments({ verb: 'reload', scope: opened, shares: keepsShares === false }));
  return `. To keep ${opened.join(', ')} closed, set vm_internet: false. To allow internet access, run ${reload}`;
}

function resumeFirst({ suspended }: Suspended): readonly NextCommand[] {
  return suspended === undefined ? [] : [['resume', ...suspended]];
}

function formatChangedNode(name: string, paths: readonly string[] = []): string {
  return paths.length === 0 ? name : `${name} (${paths.join(', ')})`;
}

/** Suggests the command for the nodes on which it is not blocked. */
function suggestUnlessBlocked(command: string, { nodes, blocked }: AffectedNodes): readonly NextCommand[] {
  const unblocked = nodes.filter((name) => !blocked.includes(name));
  return unblocked.length === 0 ? [] : [[command, ...unblocked]];
}

function describeBlockedRecreate(blockedNodes: readonly string[]): string {
  return blockedNodes.length === 0 ? '' : `. Recreate is blocked for ${blockedNodes.join(', ')}`;
}

/** If the recreate is blocked, suggests `plan`, which shows the reason for each node. */
function suggestJointRecreate({
  outdatedNodes,
  blockedNodes,
}: PlanFailures['whole_recreate_required']): readonly NextCommand[] {
  return blockedNodes.length === 0 ? [['recreate', ...outdatedNodes]] : [['plan']];
}

function describeJointRecreate({ outdatedNodes }: PlanFailures['envelope_changed']): string {
  if (outdatedNodes.length === 0) return 'all nodes are recreated together';
  return outdatedNodes.length === 1
    ? `${outdatedNodes.join()} is recreated`
    : `${outdatedNodes.join(', ')} are recreated together`;
}

/** `recreate` reads the manifest. Other commands see only the protection that `up` has saved in the state. */
function unprotectAdvice({ command }: PlanFailures['node_protected']): string {
  return command === 'recreate'
    ? 'Set vm_protect: false explicitly in the manifest'
    : 'Set vm_protect: false in the manifest and run up in this lab, or run unprotect in this lab';
}

/** A smaller disk size is usually a mistake, so show the settings that keep the disk. */
function shrinkAdvice({ nodes, shrunkDisks }: PlanFailures['recreate_required']): string {
  const settings = nodes.flatMap((name) => {
    const sizes = shrunkDisks[name] ?? [];
    return sizes.length === 0 ? [] : [`${sizes.join(' and ')} for ${name}`];
  });
  return settings.length === 0 ? '' : `. Disks cannot shrink. To keep them, set ${settings.join(', ')}`;
}

/** Describes the difference from the reviewed plan, of which only the hash is known. */
function describePlanDifference({ changed, shared, elsewhere }: PlanFailures['plan_changed']): string {
  const differences = [
    ...changed.map(
      ({ node, now, changes }) => `${node} (now ${[now, ...changes.map(describeFieldChange)].join(', ')})`,
    ),
    ...(shared === null ? [] : [`lab-wide settings${formatLabChanges(shared)}`]),
    ...(elsewhere ? ['a node that is no longer in the plan'] : []),
  ];
  return differences.length === 0 ? 'the hash does not show what changed' : `it differs in ${differences.join(', ')}`;
}

function formatLabChanges(changes: NonNullable<PlanFailures['plan_changed']['shared']>): string {
  return changes.length === 0 ? '' : ` (now ${changes.map(describeFieldChange).join(', ')})`;
}
