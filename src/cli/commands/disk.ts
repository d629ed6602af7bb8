// The `disk` subcommands, which manage disks and their snapshots.
import { operations, type RequestOf, type ResultOf } from '../../api/operations.ts';
import { ok, type Result, usageError } from '../../core/errors/result.ts';
import { diskListText } from '../../ui/listings.ts';
import { operationOutcome, success } from '../../ui/outcomes.ts';
import { type ArgumentSpec, type Command, type CommandResult, type Invocation, suggestionContext } from '../command.ts';
import { dryRunOption, dryRunOutcome } from '../dry-run.ts';
import { flag, nodeArgument, resolvePath, textOption, yesOption } from '../options.ts';

const formats = ['qcow2', 'raw'] as const;

const diskArguments: readonly ArgumentSpec[] = [
  nodeArgument,
  {
    name: 'disk',
    required: true,
    variadic: false,
    description: 'Mount path of the disk, such as /data, or the name of a raw disk',
  },
];

export const anyDiskArgument: ArgumentSpec = {
  name: 'disk',
  required: true,
  variadic: false,
  description: 'Mount path of a data disk, name of a raw disk, or / for the root disk',
};

const anyDiskArguments: readonly ArgumentSpec[] = [nodeArgument, anyDiskArgument];

const snapshotArgument: ArgumentSpec = {
  name: 'snapshot',
  required: true,
  variadic: false,
  description: 'Snapshot name, as shown by disk list or snapshot list',
};

const diskListCommand: Command = {
  name: 'disk list',
  summary: 'List attached and retained disks and their snapshots',
  arguments: [],
  options: [],
  examples: ['paddock disk list', 'paddock disk list --json'],
  async run(invocation) {
    const listed = await operations['disk list']({}, invocation);
    return listed.ok
      ? success({ json: listed.value, text: diskListText(listed.value, invocation.commandOptions) })
      : listed;
  },
};

const diskRestoreCommand: Command = {
  name: 'disk restore',
  summary: 'Restore a data disk from a snapshot',
  details: 'Saves the current contents as another snapshot. Asks for confirmation.',
  arguments: [...diskArguments, snapshotArgument],
  options: [yesOption, dryRunOption],
  examples: ['paddock disk restore meta /data paddock-reset-20260101T120000Z'],
  showsProgress: true,
  run: (invocation) => changeDisk(invocation, 'disk restore'),
};

const diskExportCommand: Command = {
  name: 'disk export',
  summary: 'Copy a disk or a snapshot to a new file',
  arguments: [...anyDiskArguments, { name: 'file', required: true, variadic: false, description: 'File to create' }],
  options: [
    { flags: '--snapshot <name>', description: 'Export this snapshot instead of the current contents' },
    { flags: '--retained', description: 'Export the retained disk, even if an attached disk has its path' },
    { flags: '--format <format>', description: 'qcow2 or raw (default: qcow2)' },
  ],
  examples: [
    'paddock disk export meta /data ./data.qcow2',
    'paddock disk export meta /data ./old.img --format raw --snapshot NAME',
    'paddock disk export meta / ./root.qcow2 --snapshot installed',
  ],
  async run(invocation) {
    const request = exportRequest(invocation);
    if (!request.ok) return request;
    const exported = await operations['disk export'](request.value, invocation);
    if (!exported.ok) return exported;
    const { node, path, file } = exported.value;
    return success({ json: exported.value, text: `exported disk ${path} of ${node} to ${file}` });
  },
};

const diskImportCommand: Command = {
  name: 'disk import',
  summary: 'Replace the contents of a disk with a file',
  details: 'The node must be stopped. The disk keeps its size and its snapshots. Asks for confirmation.',
  arguments: [
    ...anyDiskArguments,
    { name: 'file', required: true, variadic: false, description: 'qcow2 or raw image' },
  ],
  options: [yesOption, dryRunOption],
  examples: ['paddock disk import meta /data ./data.qcow2', 'paddock disk import meta / ./root.qcow2 --yes'],
  showsProgress: true,
  async run(invocation) {
    const [node = '', path = '', name = ''] = invocation.arguments;
    const file = resolvePath(invocation, name);
    if (!file.ok) return file;
    const request = { node, path: mountPath(path), file: file.value, yes: flag(invocation, 'yes') };
    if (flag(invocation, 'dryRun'))
      return dryRunOutcome('disk import', await operations['disk import preview'](request, invocation));
    return changeOutcome(invocation, 'disk import', await operations['disk import'](request, invocation));
  },
};

const diskDeleteSnapshotCommand: Command = {
  name: 'disk delete-snapshot',
  summary: 'Delete a snapshot of a data disk',
  arguments: [...diskArguments, snapshotArgument],
  options: [yesOption, dryRunOption],
  examples: ['paddock disk delete-snapshot meta /data paddock-reset-20260101T120000Z'],
  showsProgress: true,
  run: (invocation) => changeDisk(invocation, 'disk delete-snapshot'),
};

const diskDeleteCommand: Command = {
  name: 'disk delete',
  summary: 'Delete a retained disk',
  arguments: diskArguments,
  options: [yesOption, dryRunOption],
  examples: ['paddock disk delete meta /data'],
  showsProgress: true,
  run: (invocation) => changeDisk(invocation, 'disk delete'),
};

export const diskCommands: readonly Command[] = [
  diskListCommand,
  diskRestoreCommand,
  diskExportCommand,
  diskImportCommand,
  diskDeleteSnapshotCommand,
  diskDeleteCommand,
];

function exportRequest(invocation: Invocation): Result<RequestOf<'disk export'>> {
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
    path: mountPath(path),
    retained: flag(invocation, 'retained'),
    snapshot: textOption(invocation, 'snapshot'),
    format,
    to: destination.value,
  });
}

async function changeDisk(
  invocation: Invocation,
  command: `disk ${'restore' | 'delete-snapshot' | 'delete'}`,
): Promise<CommandResult> {
  const [node = '', path = '', snapshot = ''] = invocation.arguments;
  const request = { node, path: mountPath(path), snapshot, yes: flag(invocation, 'yes') };
  if (flag(invocation, 'dryRun'))
    return dryRunOutcome(command, await operations['disk preview']({ ...request, command }, invocation));
  return changeOutcome(invocation, command, await operations[command](request, invocation));
}

/** Accepts a trailing slash, and `root` for the root disk. */
function mountPath(text: string): string {
  return text === 'root' ? '/' : text.replace(/(?<=.)\/+$/u, '');
}

async function changeOutcome(
  invocation: Invocation,
  command: string,
  change: Result<ResultOf<'disk import'>>,
): Promise<CommandResult> {
  if (!change.ok) return change;
  const args = [...(change.value.scope ?? []), ...invocation.arguments.slice(1)];
  return operationOutcome(command, change.value.report, {
    ...suggestionContext(invocation),
    arguments: args,
    options: {},
  });
}
