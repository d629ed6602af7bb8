// Warnings about disks: their files on the host, their growth and their reformats.
import { displaySize } from '../base/text.ts';
import type { CommandFormatter } from '../errors/classes.ts';
import { describeTruncatedDisk, type DiskCutOffFields } from '../errors/engine.ts';
import { defineWarning, type OnNode } from './fields.ts';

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
  snapshot_restore_unfinished: defineWarning<OnNode & { snapshot: string }>(
    (f, run) => `its restore has not finished. To finish it, run ${run(['snapshot', 'restore', f.snapshot, f.node])}`,
    'The restore of a lab snapshot did not finish on this node. Run the same paddock snapshot restore again.',
  ),
  restore_unfinished: defineWarning<OnNode & { path: string; snapshot: string }>(
    (f, run) =>
      `the restore of disk ${f.path} was interrupted. To finish it, run ${run(['disk', 'restore', f.node, f.path, f.snapshot])}`,
    'The restore of a data disk was interrupted. Run the same paddock disk restore again.',
  ),
  disk_deleted: defineWarning<OnDiskFile>(
    (f) =>
      `the file of its ${f.disk} was deleted, moved or replaced while the VM is running (${f.file}). Guest writes no longer reach that path. Copy out any data that you need before stopping the VM`,
    'A disk file was deleted, moved or replaced while its VM is running, so writes no longer reach that path. Copy out the data that you need before you stop the VM.',
  ),
  disk_missing: defineWarning<OnDiskFile & { remedy: 'recreate' | 'destroy' | null }>((f, run) => {
    const summary = `its ${f.disk} is missing (${f.file} does not exist, is empty or is not a regular file). Restore the file`;
    if (f.remedy === null) return summary;
    if (f.remedy === 'recreate') return `${summary}, or create a new disk with ${run(['recreate', f.node])}`;
    return `${summary}, or create an empty disk with ${run(['destroy', f.node])}, then ${run(['up', f.node])}`;
  }, 'A disk file is absent, empty or not a regular file. Restore the file, or replace the disk with the command in the message.'),
  disk_cut_off: defineWarning<DiskCutOffFields>(
    (f, run) => describeTruncatedDisk(f, run),
    'A disk file is truncated. Restore the complete file, or export the readable part of a data disk before rebuilding the node.',
  ),
  layer_truncated: defineWarning<{ path: string; sizeBytes: number; copiedBytes: number }>(
    (f) =>
      `disk ${f.path} received only the first ${displaySize(f.copiedBytes)} of its source's ${displaySize(f.sizeBytes)}, so its files may be corrupt. Clone the snapshot again, and move any new data to that clone`,
    'A cloned disk received only the first part of its source, so its files may be corrupt. Clone the snapshot again, and move any new data to that clone.',
  ),
  steps_pending_after_import: defineWarning<OnNode & { steps: readonly string[] }>(
    (f, run) =>
      `the next up runs these steps on the imported data: ${f.steps.join(', ')}. To skip a step, run ${run(['provision', '--step', f.steps[0] ?? 'NAME', '--mark-done', f.node])}`,
    'The next up will run provisioning steps on the imported data. To skip a step, run paddock provision --step NAME --mark-done NODE.',
  ),
  file_system_not_grown: defineWarning<{ variable: string; problem: string }>(
    (f) => `${f.variable}: ${f.problem}`,
    'The disk has grown, but its file system has not. Fix the cause and run paddock up NODE, unless the message tells you to grow it yourself.',
  ),
  disk_not_reformatted: defineWarning<{ path: string; problem: string }>(
    (f) => `disks: ${f.path}: it was not reformatted: ${f.problem}`,
    'A data disk has a damaged file system, and Paddock did not reformat it. Fix the cause in the message, or repair the file system in the guest.',
  ),
  disk_damaged: defineWarning(
    describeDamagedDisk,
    'A data disk had a damaged file system, and the message says what became of it. If it names a snapshot, stop the node and run paddock disk restore to get the old data back.',
  ),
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
