// The `disk` subcommands, which manage data disks and their snapshots.
import { ok, type Result } from '../../core/errors/result.ts';
import type { DiskExportRequest } from '../../engine/commands/disk-read.ts';
import type { DiskRequest } from '../../engine/commands/disk.ts';
import { diskListText } from '../../ui/listings.ts';
import { type ArgumentSpec, type Command, type Invocation, success, usageError, withPorts } from '../command.ts';
import { nodeArgument, resolvePath, textOption, yesOption } from '../options.ts';
import { operationOutcome } from '../outcomes.ts';

const formats = ['qcow2', 'raw'] as const;

const diskArguments: readonly ArgumentSpec[] = [
  { ...nodeArgument, selects: 'disk owner' },
  { name: 'disk', required: true, variadic: false, description: 'Mount path of the disk, such as /data' },
];

const snapshotArgument: ArgumentSpec = {
  name: 'snapshot',
  required: true,
  variadic: false,
  description: 'Snapshot name, as shown by disk list',
};

const diskListCommand: Command = {
  name: 'disk list',
  summary: 'List attached and retained disks and their snapshots',
  arguments: [],
  options: [],
  examples: ['paddock disk list', 'paddock disk list --json'],
  run: withPorts(async (ports) => {
    const { listDisks } = await import('../../engine/commands/disk-read.ts');
    const listed = await listDisks(ports);
    if (!listed.ok) return listed;
    return success({ document: listed.value, text: diskListText(listed.value) });
  }),
};

const diskRestoreCommand: Command = {
  name: 'disk restore',
  summary: 'Restore a data disk from a snapshot',
  details: 'Saves the current contents as another snapshot. Asks for confirmation.',
  arguments: [...diskArguments, snapshotArgument],
  options: [yesOption],
  examples: ['paddock disk restore meta /data paddock-reset-20260101T120000Z'],
  showsProgress: true,
  run: withPorts(async (ports, invocation) => {
    const { restoreDisk } = await import('../../engine/commands/disk.ts');
    const result = await restoreDisk(ports, diskRequest(invocation));
    return operationOutcome('disk restore', result, invocation);
  }),
};

const diskExportCommand: Command = {
  name: 'disk export',
  summary: 'Copy a data disk or a snapshot to a new file',
  arguments: [...diskArguments, { name: 'file', required: true, variadic: false, description: 'File to create' }],
  options: [
    { flags: '--snapshot <name>', description: 'Export this snapshot instead of the current contents' },
    { flags: '--format <format>', description: 'qcow2 or raw (default: qcow2)' },
  ],
  examples: [
    'paddock disk export meta /data ./data.qcow2',
    'paddock disk export meta /data ./old.img --format raw --snapshot NAME',
  ],
  async run(invocation) {
    const request = exportRequest(invocation);
    if (!request.ok) return request;
    const ports = await invocation.ports();
    if (!ports.ok) return ports;
    const { exportDisk } = await import('../../engine/commands/disk-read.ts');
    const exported = await exportDisk(ports.value, request.value);
    if (!exported.ok) return exported;
    const { node, path, file } = exported.value;
    return success({ document: exported.value, text: `exported disk ${path} of ${node} to ${file}` });
  },
};

const diskDeleteSnapshotCommand: Command = {
  name: 'disk delete-snapshot',
  summary: 'Delete a snapshot of a data disk',
  arguments: [...diskArguments, snapshotArgument],
  options: [yesOption],
  examples: ['paddock disk delete-snapshot meta /data paddock-reset-20260101T120000Z'],
  showsProgress: true,
  run: withPorts(async (ports, invocation) => {
    const { deleteDiskSnapshot } = await import('../../engine/commands/disk.ts');
    const result = await deleteDiskSnapshot(ports, diskRequest(invocation));
    return operationOutcome('disk delete-snapshot', result, invocation);
  }),
};

const diskDeleteCommand: Command = {
  name: 'disk delete',
  summary: 'Delete a disk that was retained from a destroyed node',
  arguments: diskArguments,
  options: [yesOption],
  examples: ['paddock disk delete meta /data'],
  showsProgress: true,
  run: withPorts(async (ports, invocation) => {
    const { deleteRetainedDisk } = await import('../../engine/commands/disk.ts');
    const result = await deleteRetainedDisk(ports, diskRequest(invocation));
    return operationOutcome('disk delete', result, invocation);
  }),
};

export const diskCommands: readonly Command[] = [
  diskListCommand,
  diskRestoreCommand,
  diskExportCommand,
  diskDeleteSnapshotCommand,
  diskDeleteCommand,
];

function exportRequest(invocation: Invocation): Result<DiskExportRequest> {
  const [node = '', path = '', file = ''] = invocation.arguments;
  const requested = textOption(invocation, 'format') ?? 'qcow2';
  const format = formats.find((each) => each === requested);
  if (format === undefined) {
    return usageError(`--format must be one of ${formats.join(', ')}, not ${requested}`);
  }
  const destination = resolvePath(invocation, file);
  if (!destination.ok) return destination;
  return ok({
    node,
    path,
    snapshot: textOption(invocation, 'snapshot'),
    format,
    to: destination.value,
    signal: invocation.signal,
  });
}

function diskRequest({ arguments: args, options, signal }: Invocation): DiskRequest {
  const [node = '', path = '', snapshot = ''] = args;
  return { node, path, snapshot, yes: options['yes'] === true, signal };
}
