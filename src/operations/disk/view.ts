import { displaySize } from '../../core/base/text.ts';
import type { DiskListReport } from '../../core/report/schemas.ts';
import { formatTable, formatTime, type Terminal } from '../../ui/format.ts';
import { type FinalOutcome, operationOutcome } from '../../ui/outcomes.ts';
import type { ChangeResult } from '../other-operations.ts';
import { type ChangeViewContext, previewView, type Views, withText } from '../render.ts';

export const views: Views = {
  'disk list': withText((list, _request, { commandOptions }) => diskListText(list, commandOptions)),
  'disk export': withText(({ node, path, file }) => `exported disk ${path} of ${node} to ${file}`),
  'disk restore': (change, { path, snapshot }, context) => diskChangeView(change, [path, snapshot], context),
  'disk restore preview': previewView,
  'disk import': (change, { path, file }, context) => diskChangeView(change, [path, file], context),
  'disk import preview': previewView,
  'disk delete-snapshot': (change, { path, snapshot }, context) => diskChangeView(change, [path, snapshot], context),
  'disk delete-snapshot preview': previewView,
  'disk delete': (change, { path }, context) => diskChangeView(change, [path], context),
  'disk delete preview': previewView,
};

/** `operands` follow the node's name in a retry. */
function diskChangeView(
  { report, scope }: ChangeResult,
  operands: readonly string[],
  context: ChangeViewContext,
): Promise<FinalOutcome> {
  return operationOutcome(context.command, report, {
    ...context,
    arguments: [...(scope ?? []), ...operands],
    options: {},
  });
}

/** Renders a table of disks, followed by their snapshots and warnings. */
export function diskListText({ note, disks }: DiskListReport, terminal: Terminal): string {
  const notes = note === null ? [] : [`note: ${note}`];
  if (disks.length === 0) return [...notes, 'no disks'].join('\n');
  const table = formatTable(
    ['NODE', 'DISK', 'STATE', 'SIZE', 'ON HOST', 'LAST WRITTEN', 'SNAPSHOTS'],
    disks.map((disk) => [
      disk.node,
      disk.path ?? 'root',
      disk.state === 'kept' ? 'retained' : disk.state,
      displaySize(disk.sizeBytes),
      disk.hostBytes === null ? '-' : displaySize(disk.hostBytes),
      disk.lastWritten === null ? 'missing' : formatTime(disk.lastWritten),
      String(disk.snapshots.length),
    ]),
    terminal,
  );
  return [...notes, ...table, ...disks.flatMap(diskDetails)].join('\n');
}

function diskDetails(disk: DiskListReport['disks'][number]): readonly string[] {
  const name = `${disk.node} ${disk.path ?? 'root'}`;
  return [
    ...disk.snapshots.map(
      (snapshot) => `snapshot: ${name}: ${snapshot.name}, taken ${formatTime(snapshot.takenAt)} UTC`,
    ),
    ...(disk.restoring === null ? [] : [`warning: ${name}: the restore of ${disk.restoring} has not finished`]),
    ...(disk.problem === null ? [] : [`warning: ${name}: ${disk.problem}`]),
  ];
}
