// The operations that copy a lab: into a new lab, or through an archive to another user or host.
import { defineOperation, flag, labChange, negatable, parsed, Problem, required, text, upload } from '../define.ts';
import { parallel } from '../fields.ts';

const archive = (description: string) =>
  required(
    parsed(text('file', description, { isPath: true }), null, (path) =>
      path === '-' ? new Problem('specify the path of the archive; it cannot be stdin or stdout') : path,
    ),
  );

/** A lab name, the absolute path of a temporary lab's directory or, on a server, a directory beside the source's. */
export type CloneTarget =
  | { readonly name: string }
  | { readonly home: string }
  | { readonly sibling: string; readonly isTemporary: boolean };

export const copySpecs = {
  clone: defineOperation(
    { ...labChange, runsOn: 'both' },
    {
      summary: 'Copy the lab, with its running programs, into a new lab',
      details:
        'Pauses the nodes only to save them. The clone keeps their names and addresses on a network of its own, and gets new keys and host ports.',
      arguments: {
        target: required(parsed(text('name', 'Name of the new lab'), null, (name): CloneTarget => ({ name }))),
      },
      options: {
        snapshot: text('name', 'Clone this snapshot instead of the current state'),
        diskOnly: flag('Copy no memory; the nodes of the clone boot'),
        keepClock: flag("Leave the guests' clocks at the time of the save"),
        writableShares: flag("Share the source's writable directories instead of copying its checkouts"),
        parallel,
      },
      examples: ['paddock clone experiment', 'paddock clone test-1 --snapshot installed'],
      showsProgress: true,
    },
  ),
  export: defineOperation(labChange, {
    transfer: { direction: 'download', field: 'file' },
    summary: "Write the lab's disks and node definitions to an archive",
    details:
      'Pauses running nodes for a moment, and gives the lab a new control key. The archive contains everything that is on the disks.',
    arguments: { file: archive('Archive to create') },
    options: {
      snapshot: text('name', 'Export this snapshot instead of the current disks'),
      omitRetained: flag('Export a lab that has retained disks, without those disks'),
      parallel,
    },
    examples: ['paddock export lab.tar.gz', 'paddock export lab.tar.gz --snapshot installed'],
    showsProgress: true,
  }),
  import: defineOperation(
    { ...labChange, lab: 'optional', changes: 'nodes', runsOn: 'both', transfer: upload },
    {
      summary: 'Create a lab from an archive and start it',
      details: 'Name the new lab with --lab. It needs no manifest and no image, and gets its own keys and host ports.',
      arguments: { file: archive('Archive that export wrote') },
      options: {
        start: negatable('Leave the nodes stopped'),
        internet: negatable('Set vm_internet: false on every node before its first boot'),
        bridge: flag("Keep the archive's vm_network: bridge"),
        parallel,
      },
      examples: ['paddock import lab.tar.gz --lab demo', 'paddock import lab.tar.gz --lab demo --no-internet'],
      showsProgress: true,
    },
  ),
  'remove if empty': labChange,
};
