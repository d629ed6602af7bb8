import { displaySize } from '../../core/base/text.ts';
import { commandLine, withoutApproval } from '../../core/commands/lines.ts';
import type { SnapshotListReport } from '../../core/report/snapshots.ts';
import { formatCommand, type InvocationOptions } from '../../ui/errors.ts';
import { formatTable, formatTime } from '../../ui/format.ts';
import type { FailedOutcome } from '../../ui/outcomes.ts';
import { changeView, type FailureViews, previewView, type ViewContext, type Views, withText } from '../render.ts';
import type { OptionsOf } from '../specs.ts';

export const views: Views = {
  'snapshot save': changeView,
  'snapshot list': withText((list, _request, { commandOptions }) => snapshotListText(list, commandOptions)),
  'snapshot restore': changeView,
  'snapshot restore preview': previewView,
  'snapshot delete': changeView,
  'snapshot delete preview': previewView,
};

export const failureViews: FailureViews = {
  'snapshot save': (...failed) => adviseOnOrder('snapshot save', ...failed),
  'snapshot restore': (...failed) => adviseOnOrder('snapshot restore', ...failed),
};

/** Vagrant takes the node before the snapshot name. If a failure shows that the two were swapped, suggests the right order. */
async function adviseOnOrder(
  command: 'snapshot save' | 'snapshot restore',
  outcome: FailedOutcome,
  request: OptionsOf<typeof command>,
  { global, commandOptions, findNodeNames }: ViewContext,
): Promise<FailedOutcome> {
  const [node, name, ...others] = [request.name, ...(request.nodes ?? [])];
  if (global === undefined || name === undefined || others.length > 0) return outcome;
  const isSwapped = outcome.failures.some(
    (each) =>
      (command === 'snapshot save' && each.reason === 'unknown_node' && each.name === name) ||
      (command === 'snapshot restore' && each.reason === 'snapshot_not_found' && each.known.includes(name)),
  );
  if (!isSwapped || !(await findNodeNames()).includes(node)) return outcome;
  const repeated = commandLine(command, { ...withoutApproval(request), name, scope: [node] });
  return { ...outcome, firstSuggestion: formatCommand(repeated, commandOptions) };
}

export function snapshotListText({ snapshots, incomplete }: SnapshotListReport, options: InvocationOptions): string {
  const rows = snapshots.map(({ name, createdAt, sizeBytes, nodes }) => [
    name,
    formatTime(createdAt),
    displaySize(sizeBytes),
    nodes.map((node) => (node.memory ? node.name : `${node.name} (disks only)`)).join(', '),
  ]);
  const warning = (name: string, problem: string): string =>
    `warning: ${name}: ${problem}. To free its space, run ${formatCommand(['snapshot', 'delete', name], options)}`;
  return [
    ...(rows.length === 0
      ? ['the lab has no snapshots']
      : formatTable(['SNAPSHOT', 'SAVED (UTC)', 'SIZE', 'NODES'], rows, options)),
    ...snapshots
      .filter(({ lostNodes }) => lostNodes.length > 0)
      .map(({ name, nodes, lostNodes }) => {
        const problem = `cannot restore nodes that were destroyed, recreated or lost a disk: ${lostNodes.join(', ')}`;
        const intact = nodes.map((node) => node.name).filter((node) => !lostNodes.includes(node));
        return intact.length === 0
          ? warning(name, problem)
          : `warning: ${name}: ${problem}. To restore the others, run ${formatCommand(['snapshot', 'restore', name, ...intact], options)}`;
      }),
    ...incomplete.map((name) => warning(name, 'its save or deletion has not finished')),
  ].join('\n');
}
