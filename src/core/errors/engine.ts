// Errors found when a plan is checked against the actual VMs, disk files and host resources.
import type { NodeName } from '../base/primitives.ts';
import { displaySize } from '../base/text.ts';
import type { Deletable, DiskMismatch, UnfinishedChange } from '../plan/conflicts.ts';
import type { RegistrationStatus } from '../state/model.ts';
import { defineError, type CommandFormatter } from './classes.ts';
import { listLabs } from './lab.ts';
import { exportCommand, retainedExportCommand } from './disk.ts';
import { archOption, type ForeignArch } from './image.ts';
import { applicableSuggestions, unfinishedOperationClause, commandToResume, registrationClause } from './hints.ts';

/** `remedy` is set only if the base image has changed. */
type ImageChainBrokenFields = ForeignArch & {
  readonly node: NodeName;
  readonly problem: string;
  readonly remedy:
    | { readonly kind: 'build'; readonly recipe: string }
    | { readonly kind: 'import'; readonly alias: string }
    /** The image name now refers to another image, so a build or import cannot restore the original. */
    | { readonly kind: 'recreate' }
    | { readonly kind: 'pull'; readonly alias: string }
    | null;
};

/** A truncated disk file. `path` is null for the root disk. The `remedy` command discards the remaining data. */
export interface DiskCutOffFields {
  readonly node: NodeName;
  readonly path: string | null;
  readonly file: string;
  readonly remedy: 'recreate' | 'destroy' | null;
}

interface RetainedIncompatibleFields extends DiskMismatch {
  readonly node: NodeName;
}

/** The file of a retained disk is missing or truncated. */
interface KeptDiskLostFields {
  readonly node: NodeName;
  readonly path: string;
  readonly file: string;
  readonly problem: 'missing' | 'cut_off';
  readonly deletable: Exclude<Deletable, 'after_its_node'>;
}

/** Why a VM's status is unknown. `other_home`: a VM with this UUID runs from a copy of the lab directory. */
export type UnknownStatusReason = 'probe_unavailable' | 'identity_unverifiable' | 'conflicting_evidence' | 'other_home';

const fileProblems = { missing: 'is missing, empty or not a regular file', cut_off: 'is truncated' } as const;

const rebuildAdvice = {
  recreate: 'recreate the node, which erases the root disk and non-persistent data disks',
  destroy: 'destroy the node and create it again',
} as const;

function describeOtherLabs({ otherLabs = [] }: { readonly otherLabs?: readonly string[] }): string {
  if (otherLabs.length === 0) return '';
  return `. Each project has its own lab. To use another lab (${listLabs(otherLabs)}), add --lab NAME or set PADDOCK_LAB`;
}

export const engineTexts = {
  evidence_unknown: defineError<{
    node: NodeName;
    why: UnknownStatusReason;
    detail: string;
    /** `status` probes again. `accept` lets the user confirm that the VM is stopped. */
    remedy: 'status' | 'accept' | null;
  }>({
    class: 'integrity',
    left: 'unknown',
    message: (f, run) =>
      `node ${f.node}: cannot determine whether the VM is running (${f.why}: ${f.detail})${f.remedy === 'accept' ? `. If you are sure that it has stopped, confirm with ${run(['recover', '--accept', f.node])}` : ''}`,
    next: (f) =>
      f.remedy === null ? [] : [f.remedy === 'status' ? ['status', f.node] : ['recover', '--accept', f.node]],
    explanation:
      'Paddock cannot determine whether the VM is running. Use recover --accept only if you are sure that it has stopped, because two VMs on one disk can corrupt it.',
    commands: ['status <node>'],
  }),
  /** The lab directory was copied, and the VM runs from the other copy, which `detail` names. */
  vm_of_other_home: defineError<{ node: NodeName; detail: string }>({
    class: 'conflict',
    message: (f) => `node ${f.node}: ${f.detail}. Use the VM from that lab directory, or stop it there first`,
    explanation: 'The VM runs from another copy of the lab directory. Use it from there, or stop it there first.',
  }),
  image_chain_broken: defineError<ImageChainBrokenFields>({
    class: 'integrity',
    left: 'known',
    message: (f) => `node ${f.node}: root disk ${f.problem}. ${baseImageAdvice(f.remedy)}`,
    next: (f) => {
      if (f.remedy?.kind === 'build') return [['image', 'build', f.remedy.recipe, ...archOption(f), '--force']];
      if (f.remedy?.kind === 'pull') return [['image', 'pull', f.remedy.alias, ...archOption(f)]];
      return f.remedy?.kind === 'recreate' ? [['recreate', f.node]] : [];
    },
    explanation:
      'A root disk or its base image is damaged or has changed. Restore the original; a recreate erases the root disk and non-persistent data disks.',
  }),
  /** `remedy` is a command that replaces the missing file without deleting surviving data. */
  node_file_missing: defineError<{ node: NodeName; file: string; remedy: 'recreate' | 'destroy' | null }>({
    class: 'integrity',
    message: (f) =>
      `node ${f.node}: ${f.file} ${fileProblems.missing}, so the node cannot start. Restore the file, or ${f.remedy === 'recreate' ? rebuildAdvice.recreate : rebuildAdvice.destroy}`,
    next: (f) => (f.remedy === null ? [] : [[f.remedy, f.node]]),
    explanation:
      'A file that the node needs is missing or empty. Restore it; rebuilding the node erases the root disk and non-persistent data disks.',
  }),
  disk_cut_off: defineError<DiskCutOffFields>({
    class: 'integrity',
    message: (f, run) => `node ${f.node}: ${describeTruncatedDisk(f, run)}`,
    // For a data disk, suggest saving the remaining data instead of rebuilding the node.
    next: (f) => {
      if (f.path !== null) return [exportCommand(f.node, f.path)];
      return f.remedy === null ? [] : [[f.remedy, f.node]];
    },
    explanation:
      'A disk file is truncated. Restore the complete file, or export the readable part of a data disk before rebuilding the node.',
    commands: ['disk export <node> <path> <file>'],
  }),
  retained_incompatible: defineError<RetainedIncompatibleFields>({
    class: 'conflict',
    message: (f, run) =>
      `node ${f.node}: the retained disk for ${f.path} ${f.problem}; ${f.remedy}. ${persistenceAdvice(f, run)}${deletionAdvice(f, run)}`,
    explanation:
      'A retained disk does not match the manifest. Adjust the manifest to keep its data, or delete the disk.',
    details: [
      'A retained raw disk is never attached as a mounted disk, or the reverse, so a change from osd0 to /osd0 is refused.',
      'recreate --delete-persistent rebuilds the node and deletes the disk in one step.',
    ],
  }),
  kept_disk_lost: defineError<KeptDiskLostFields>({
    class: 'integrity',
    message: (f, run) =>
      `node ${f.node}: the retained disk for ${f.path} is unusable: ${f.file} ${fileProblems[f.problem]}. Restore the complete file to keep its data. ${deletionAdvice(f, run)}; the next up then creates an empty disk`,
    next: (f) => {
      // `disk delete` would select a newer, intact disk first.
      if (f.deletable !== 'now') return [['disk', 'list']];
      const deletion = ['disk', 'delete', f.node, f.path];
      return f.problem === 'cut_off' ? [retainedExportCommand(f.node, f.path), deletion] : [deletion];
    },
    explanation:
      'The file of a retained disk is missing or truncated. Restore it, or delete the disk to start with an empty one.',
    commands: ['disk list'],
  }),
  disk_space_short: defineError<{ mountPoint: string; freeBytes: number; neededBytes: number }>({
    class: 'resource',
    message: (f) =>
      `file system at ${f.mountPoint}: ${displaySize(f.freeBytes)} free, at least ${displaySize(f.neededBytes)} needed. Free some space, then run the command again`,
    explanation: 'The host has too little free disk space for the operation. Free some space and retry.',
  }),
  memory_short: defineError<{ node: NodeName; memoryBytes: number; totalBytes: number }>({
    class: 'resource',
    message: (f) =>
      `node ${f.node}: vm_mem = ${displaySize(f.memoryBytes)} is more than the ${displaySize(f.totalBytes)} that this host has. Lower vm_mem`,
    explanation: 'A node requests more memory than the host has in total. Lower vm_mem.',
  }),
  vm_not_running: defineError<{ node: NodeName; unfinished: UnfinishedChange; registration: RegistrationStatus }>({
    class: 'conflict',
    message: (f) =>
      `node ${f.node}: its VM is not running${unfinishedOperationClause(f.unfinished)}${registrationClause(f.registration)}`,
    next: (f) => applicableSuggestions(f.registration, [[commandToResume(f.unfinished), f.node]]),
    explanation: 'The command needs a running VM.',
    commands: ['start <node>'],
  }),
  /** `unknownLab` is the selected name, if no lab has it. */
  no_deployment: defineError<{ command: string; unknownLab?: string; source?: string; otherLabs?: readonly string[] }>({
    class: 'conflict',
    message: (f) =>
      `${f.command}: ${f.unknownLab === undefined ? 'there is no lab yet' : `no lab is named ${f.unknownLab}`}${describeOtherLabs(f)}`,
    next: (f) => {
      if (f.unknownLab !== undefined) return [['list']];
      // A user who runs stop does not want a new lab, and may have meant another lab directory.
      return [[f.command === 'stop' ? 'status' : 'up'], ...(f.source ? [['up', '--from', f.source]] : [])];
    },
    alternativesFrom: 1,
    explanation: 'The lab directory has no lab. Check the working directory, --lab and --home, or create the lab.',
    commands: ['up'],
  }),
  nothing_desired: defineError<{ command: string; otherLabs?: readonly string[] }>({
    class: 'usage',
    message: (f) => `${f.command}: no manifest found, and none has been applied before${describeOtherLabs(f)}`,
    next: () => [['init']],
    explanation: 'No manifest was found, and none has been applied before. Select one with -f, or create one.',
    commands: ['init'],
  }),
  image_too_large: defineError<{ node: NodeName; image: string; imageBytes: number; diskBytes: number }>({
    class: 'usage',
    message: (f) =>
      `node ${f.node}: vm_disk = ${displaySize(f.diskBytes)} is smaller than image ${f.image}. Set it to at least ${displaySize(f.imageBytes)}`,
    explanation: 'The root disk is smaller than its image. Increase vm_disk.',
  }),
  include_unreachable: defineError<{ node: NodeName }>({
    class: 'conflict',
    message: (f) =>
      `${f.node}: cloud-init would fetch the #include of vm_user_data before the node has its route, and then create no login user. Put the included text into the file, or set vm_default_route: management`,
    explanation:
      "A guest gets its route to the lab's gateway only after cloud-init has read the user data. With vm_default_route: management, it has a route from the start, but no filter.",
  }),
  /** Only the manifest has the file's path. Either there is no manifest, or the file changed after creation began. */
  user_data_absent: defineError<{ nodes: readonly NodeName[] }>({
    class: 'conflict',
    message: (f) =>
      `${f.nodes.join(', ')}: the original vm_user_data file is unavailable or has changed. Run the command with a manifest that points to the original file`,
    explanation:
      'The original vm_user_data file is unavailable or has changed. Use a manifest that points to the original.',
  }),
};

/** Describes a truncated disk and its remedies, for errors and status warnings. The caller adds the node prefix. */
export function describeTruncatedDisk({ node, path, file, remedy }: DiskCutOffFields, run: CommandFormatter): string {
  const disk = path === null ? 'its root disk' : `its disk ${path}`;
  const remedies = ['Restore the complete file'];
  if (path !== null)
    remedies.push(`replace it with the output of ${run(exportCommand(node, path))}, which fills the gaps with zeros`);
  if (remedy !== null) remedies.push(rebuildAdvice[remedy]);
  return `${disk} is truncated (${file}), so the node cannot start. ${remedies.join(', or ')}`;
}

function baseImageAdvice(remedy: ImageChainBrokenFields['remedy']): string {
  switch (remedy?.kind) {
    case 'build':
      return 'Rebuild the image, then run the same command again';
    case 'import':
      return `Import the same file as ${remedy.alias} again, then run the same command again`;
    case 'pull':
      return `Restore the file, or pull ${remedy.alias} again if its publisher still has the same build`;
    case 'recreate':
      return 'The image has been replaced by a different build. Recreate the node, which erases the root disk and non-persistent data disks';
    case undefined:
      return 'Restore the original file, or recreate the node, which erases the root disk and non-persistent data disks';
  }
}

/** This is not a `next:` line, because the setting may have been deleted by mistake. */
function persistenceAdvice(f: RetainedIncompatibleFields, run: CommandFormatter): string {
  if (f.dropsPersistence !== true) return '';
  const first = f.deletable === 'after_its_node' ? '' : 'first attach it with the setting, then ';
  return `To keep its data but end its persistence, ${first}run ${run(['unprotect', f.node, '--disk', f.path])}. `;
}

function deletionAdvice(
  { node, path, deletable }: RetainedIncompatibleFields | KeptDiskLostFields,
  run: CommandFormatter,
): string {
  const command = `run ${run(['disk', 'delete', node, path])}`;
  const steps = {
    now: command,
    after_later_ones: `delete the disks retained after it, then ${command}`,
    after_its_node: `run ${run(['recreate', '--delete-persistent', node])}, which erases all disks of the node. To keep its other persistent disks, destroy the node, then ${command}`,
  };
  return `To discard the disk, ${steps[deletable]}`;
}
