// Warnings about disks: their files on the host, their growth and their reformats.
import { displaySize } from '../base/text.ts';
import type { CommandFormatter } from '../errors/classes.ts';
import { describeTruncatedDisk, type DiskCutOffFields } from '../errors/engine.ts';
import { type OnNode } from './fields.ts';

interface OnDiskFile extends OnNode {
  /** `root disk` or `disk PATH`. */
  readonly disk: string;
  readonly file: string;
}

interface Reformat extends OnNode {
  readonly path: string;
  /** What became of the damaged file system. */
  readonly outcome: string;
  /** The snapshots from before each reformat, oldest first. */
  readonly snapshots: readonly string[];
}

export const diskWarningTexts = {
  snapshot_restore_unfinished: (f: OnNode & { snapshot: string }, run: CommandFormatter) =>
    `its restore has not finished. To finish it, run ${run(['snapshot', 'restore', f.snapshot, f.node])}`,
  restore_unfinished: (f: OnNode & { path: string; snapshot: string }, run: CommandFormatter) =>
    `the restore of disk ${f.path} was interrupted. To finish it, run ${run(['disk', 'restore', f.node, f.path, f.snapshot])}`,
  disk_deleted: (f: OnDiskFile) =>
    `the file of its ${f.disk} was deleted, moved or replaced while the VM is running (${f.file}). Guest writes no longer reach that path. Copy out any data that you need before stopping the VM`,
  disk_missing: (f: OnDiskFile & { remedy: 'recreate' | 'destroy' | null }, run: CommandFormatter) => {
    const summary = `its ${f.disk} is missing (${f.file} does not exist, is empty or is not a regular file). Restore the file`;
    if (f.remedy === null) return summary;
    if (f.remedy === 'recreate') return `${summary}, or create a new disk with ${run(['recreate', f.node])}`;
    return `${summary}, or create an empty disk with ${run(['destroy', f.node])}, then ${run(['up', f.node])}`;
  },
  disk_cut_off: (f: DiskCutOffFields, run: CommandFormatter) => describeTruncatedDisk(f, run),
  layer_truncated: (f: { path: string; sizeBytes: number; copiedBytes: number }) =>
    `disk ${f.path} received only the first ${displaySize(f.copiedBytes)} of its source's ${displaySize(f.sizeBytes)}, so its files may be corrupt. Clone the snapshot again, and move any new data to that clone`,
  steps_pending_after_import: (f: OnNode & { steps: readonly string[] }, run: CommandFormatter) =>
    `the next up runs these steps on the imported data: ${f.steps.join(', ')}. To skip a step, run ${run(['provision', '--step', f.steps[0] ?? 'NAME', '--mark-done', f.node])}`,
  file_system_not_grown: (f: { variable: string; problem: string }) => `${f.variable}: ${f.problem}`,
  disk_not_reformatted: (f: { path: string; problem: string }) =>
    `disks: ${f.path}: it was not reformatted: ${f.problem}`,
  disk_damaged: describeDamagedDisk,
};

function describeDamagedDisk({ node, path, outcome, snapshots }: Reformat, run: CommandFormatter): string {
  const summary = `disks: ${path}: its file system was damaged and ${outcome}`;
  const restore = (snapshot: string): string =>
    `${run(['stop', node])}, then ${run(['disk', 'restore', node, path, snapshot])}`;
  const [first, ...later] = snapshots;
  if (first === undefined) return summary;
  if (later.length === 0) return `${summary}. To restore the old data, run ${restore(first)}`;
  return `${summary}. The snapshots from before each reformat are ${snapshots.join(', ')} (oldest first). To restore one, run ${restore('SNAPSHOT')}`;
}
