// The operations on single disks and their snapshots.
import { defineOperation, flag, labChange, parsed, Problem, query, required, text, upload } from '../define.ts';
import { anyDisk, discardWork, dryRun, node, yes } from '../fields.ts';

const formats = ['qcow2', 'raw'] as const;

const diskChange = { ...labChange, discards: true } as const;

/** Accepts a trailing slash, and `root` for the root disk. */
const mountPath = (given: string): string => (given === 'root' ? '/' : given.replace(/(?<=.)\/+$/u, ''));

const owner = { ...node, names: 'disk owner' } as const;
const dataDisk = required(
  parsed(text('disk', 'Mount path of the disk, such as /data, or the name of a raw disk'), null, mountPath),
);
const path = required(parsed(anyDisk, null, mountPath));
const snapshot = required(text('snapshot', 'Snapshot name, as shown by disk list or snapshot list'));

export const diskSpecs = {
  'disk list': defineOperation(query, {
    summary: 'List attached and retained disks and their snapshots',
    examples: ['paddock disk list', 'paddock disk list --json'],
  }),
  'disk restore': defineOperation(diskChange, {
    summary: 'Restore a data disk from a snapshot',
    details: 'Saves the current contents as another snapshot. Asks for confirmation.',
    arguments: { node: owner, path: dataDisk, snapshot },
    options: { yes, dryRun },
    examples: ['paddock disk restore meta /data paddock-reset-20260101T120000Z'],
    showsProgress: true,
  }),
  'disk export': defineOperation(query, {
    transfer: { direction: 'download', field: 'to' },
    summary: 'Copy a disk or a snapshot to a new file',
    arguments: { node: owner, path, to: required(text('file', 'File to create', { isPath: true })) },
    options: {
      snapshot: text('name', 'Export this snapshot instead of the current contents'),
      retained: flag('Export the retained disk, even if an attached disk has its path'),
      format: parsed(
        text('format', 'qcow2 or raw (default: qcow2)'),
        'qcow2',
        (name) =>
          formats.find((each) => each === name) ??
          new Problem(`--format must be one of ${formats.join(', ')}, not ${name}`),
      ),
    },
    examples: [
      'paddock disk export meta /data ./data.qcow2',
      'paddock disk export meta /data ./old.img --format raw --snapshot NAME',
      'paddock disk export meta / ./root.qcow2 --snapshot installed',
    ],
  }),
  'disk import': defineOperation(diskChange, {
    transfer: upload,
    summary: 'Replace the contents of a disk with a file',
    details: 'The node must be stopped. The disk keeps its size and its snapshots. Asks for confirmation.',
    arguments: { node: owner, path, file: required(text('file', 'qcow2 or raw image', { isPath: true })) },
    options: { yes, discardWork, dryRun },
    examples: ['paddock disk import meta /data ./data.qcow2', 'paddock disk import meta / ./root.qcow2 --yes'],
    showsProgress: true,
  }),
  'disk delete-snapshot': defineOperation(diskChange, {
    summary: 'Delete a snapshot of a data disk',
    arguments: { node: owner, path: dataDisk, snapshot },
    options: { yes, dryRun },
    examples: ['paddock disk delete-snapshot meta /data paddock-reset-20260101T120000Z'],
    showsProgress: true,
  }),
  'disk delete': defineOperation(diskChange, {
    summary: 'Delete a retained disk',
    arguments: { node: owner, path: dataDisk },
    options: { yes, dryRun },
    examples: ['paddock disk delete meta /data'],
    showsProgress: true,
  }),
};
