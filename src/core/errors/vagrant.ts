// Errors of `init --from`, which converts a Vagrantfile or an inventory.
import { defineError } from './classes.ts';

/** Line 0 stands for the whole file. */
interface SourceLine {
  readonly file: string;
  readonly line: number;
}

function locate({ file, line }: SourceLine): string {
  return line === 0 ? file : `${file}:${line}`;
}

function listIfAny(introduction: string, items: readonly string[]): string {
  const shown = items.length > 8 ? [...items.slice(0, 8), '…'] : items;
  return items.length === 0 ? '' : `. ${introduction}: ${shown.join(', ')}`;
}

export const vagrantTexts = {
  inventory_refused: defineError<SourceLine & { problem: string }>({
    class: 'usage',
    message: (f) => `${locate(f)}: ${f.problem}`,
    explanation:
      'The inventory is invalid, dynamic or encrypted, or has no Linux server or too many. Nothing was written.',
    details: [
      'The limits are 4 MiB for a file, 1000 files in a directory, 4096 hosts in a range and 200 nodes.',
      'For a dynamic, encrypted or TOML inventory, pipe the output of ansible-inventory --list, of up to 128 MiB, to init --from -.',
      'If other files of the inventory have hosts, a file that cannot be used is only left out, with a finding.',
    ],
  }),
  ruby_missing: defineError({
    class: 'capability',
    message: () =>
      "a Vagrantfile is a Ruby program, but neither Ruby nor Vagrant is installed. Install Ruby, or run setup in the Vagrantfile's directory",
    next: () => [['setup']],
    explanation:
      'Converting a Vagrantfile needs Ruby on PATH, or the Ruby that Vagrant bundles. No other command does.',
  }),
  vagrantfile_failed: defineError<
    SourceLine & {
      problem: string;
      /** The variables that the file read and did not get. */
      variables: readonly string[];
      /** The host commands and writes that it attempted. */
      skipped: readonly string[];
    }
  >({
    class: 'usage',
    message: (f) =>
      `${locate(f)}: ${f.problem}${listIfAny('It read these variables, which only --env passes', f.variables)}${listIfAny('These commands and writes were not performed', f.skipped)}`,
    explanation:
      'The Vagrantfile could not be read, failed or exceeded a limit, and nothing was written. It runs with an empty home directory, only the variables in --env, and no host commands.',
    details: [
      'The limits are 10 seconds, 1 MiB of output and 200 machines.',
      "A host command's output is empty, except for the number of CPUs and uname.",
      'The file can check whether a file in your ~/.ssh exists, but such a file never reaches the manifest.',
      'The file can read back the files that it writes or copies, up to 64 MiB. They are discarded afterward.',
      'Vagrant appears to be version 2.4.9, and VirtualBox 7.1.0.',
      'Every plugin appears to be installed. Disk files and machine IDs of an earlier vagrant up appear to be absent.',
      'Without --provider, the virtualbox blocks are read, unless the file has only libvirt blocks or sets VAGRANT_DEFAULT_PROVIDER.',
    ],
  }),
  box_unknown: defineError<
    SourceLine & {
      box: string | null;
      machine: string;
      /** The operating system, if it is known not to be Linux. */
      system: string | null;
    }
  >({
    class: 'usage',
    message: (f) => {
      if (f.system !== null)
        return `${locate(f)}: machine ${f.machine} runs ${f.system}, and Paddock runs only Linux guests. Keep this machine in Vagrant`;
      return f.box === null
        ? `${locate(f)}: machine ${f.machine} has no box. Choose an image with --image`
        : `${locate(f)}: no image matches the box ${f.box}. Choose one with --image ${f.box}=IMAGE, or for all machines with --image IMAGE`;
    },
    next: (f) => (f.system === null ? [['image', 'list']] : []),
    explanation: 'The name of the box is not a distribution and release of the catalog. Choose an image with --image.',
    commands: ['image list'],
  }),
};
