// Output of `doctor`, `disk list` and `snapshot list`.
import { displaySize, oneLine } from '../core/base/text.ts';
import type { DoctorReport } from '../core/report/reports.ts';
import type { DiskListReport } from '../core/report/schemas.ts';
import type { SnapshotListReport } from '../core/report/snapshots.ts';
import { failureJson, formatCommand, type InvocationOptions } from './errors.ts';
import { colorize, formatTable, formatTime, type Terminal } from './format.ts';

const checkStyles = { ok: 'green', limited: 'yellow', missing: 'red' } as const;
const stateWidth = 9;
const nameWidth = 15;

/** Renders each host check with its problems, then the suggested commands and the overall result. */
export function doctorText(
  report: DoctorReport,
  view: { readonly commandOptions: InvocationOptions; readonly color: boolean },
): string {
  const { ready, checks } = doctorJson(report, view.commandOptions);
  const indent = ' '.repeat(stateWidth);
  const lines = checks.flatMap(({ name, needs, state, saw, problems }) => {
    const row = state.padEnd(stateWidth) + `${name}  `.padEnd(nameWidth) + oneLine(saw ?? `needs ${needs}`);
    return [
      // Color is added after padding because escape sequences take no columns.
      colorize(state, checkStyles[state], view.color) + row.slice(state.length),
      ...problems.map(({ message }) => indent + oneLine(message)),
    ];
  });
  const commands = new Set(checks.flatMap(({ problems }) => problems.flatMap(({ next }) => next)));
  return [
    ...lines,
    ...[...commands].map((command) => `next: ${oneLine(command)}`),
    ready ? 'this host can run labs' : 'this host cannot run labs yet',
  ].join('\n');
}

/** For each check, `needs` is the requirement and `saw` is the value found on the host. */
export function doctorJson({ ready, findings }: DoctorReport, options: InvocationOptions) {
  return {
    ready,
    checks: findings.map(({ name, needs, state, saw, failures }) => ({
      name,
      needs,
      state,
      saw,
      problems: failures.map((failure) => {
        const { reason, message, next } = failureJson(failure, options);
        return { reason, message, next };
      }),
    })),
  };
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
