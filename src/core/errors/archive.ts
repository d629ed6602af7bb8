// Errors in reading and writing the archive of a lab.
import { defineError } from './classes.ts';
import { retainedExportCommand } from './disk.ts';

export const archiveTexts = {
  /** The bytes are not those that were exported. */
  archive_damaged: defineError<{ file: string; problem: string }>({
    class: 'integrity',
    message: (f) => `${f.file}: the archive is damaged: ${f.problem}. Copy it again, or ask for a new export`,
    explanation: 'The archive is truncated or was changed after its export. Copy it again, or ask for a new export.',
    details: ['Every file must match its checksum in SHA256SUMS. A failed import leaves nothing behind.'],
  }),
  /** The file is intact, but is no archive or has unacceptable contents. */
  archive_refused: defineError<{ file: string; problem: string }>({
    class: 'integrity',
    message: (f) => `${f.file}: cannot import it: ${f.problem}. Use an unchanged file from paddock export`,
    explanation: 'The file is not the archive of a lab, or contains something that paddock export never writes.',
    details: [
      'Node definitions must pass the same validation as a manifest.',
      'Only the regular files that paddock-lab.json lists are extracted. Their sizes must match that list and fit the free space.',
      'A disk must be an intact qcow2 image without an external data file. Only a root disk may have a backing file, which must be its base image in the archive.',
    ],
  }),
  archive_newer: defineError<{ file: string; version: number; writtenBy: string }>({
    class: 'capability',
    message: (f) =>
      `${f.file}: has archive format ${f.version}, which this version cannot read. Install Paddock ${f.writtenBy} or newer`,
    explanation: 'A newer version of Paddock wrote the archive. Upgrade Paddock.',
  }),
  export_omits_disks: defineError<{ disks: readonly { readonly node: string; readonly path: string }[] }>({
    class: 'conflict',
    message: (f) =>
      `the archive would lack the retained disks ${f.disks.map(({ node, path }) => `${path} of ${node}`).join(', ')}. Copy them with disk export --retained, then repeat the export with --omit-retained`,
    next: (f) => f.disks.map(({ node, path }) => retainedExportCommand(node, path)),
    explanation:
      'An archive cannot hold retained disks. Reattach them, or copy them with disk export --retained and pass --omit-retained.',
    details: [
      'If several retained disks have the same node and path, disk export copies the most recent. To reach the next, delete that disk after copying it.',
    ],
    commands: ['disk list'],
  }),
  lab_not_exportable: defineError<{ problem: string }>({
    class: 'conflict',
    message: (f) => `the lab could not be imported from an archive: ${f.problem}. Finish its pending changes first`,
    next: () => [['plan']],
    explanation: 'The nodes do not form one valid lab, for example during a change of the subnet. Finish that change.',
    commands: ['plan'],
  }),
};
