import { displaySize } from '../../core/base/text.ts';
import type { SnapshotListReport } from '../../core/report/snapshots.ts';
import { formatCommand, type InvocationOptions } from '../../ui/errors.ts';
import { formatTable, formatTime } from '../../ui/format.ts';
import { changeView, previewView, type Views, withText } from '../render.ts';

export const views: Views = {
  'snapshot save': changeView,
  'snapshot list': withText((list, _request, { commandOptions }) => snapshotListText(list, commandOptions)),
  'snapshot restore': changeView,
  'snapshot restore preview': previewView,
  'snapshot delete': changeView,
  'snapshot delete preview': previewView,
};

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
