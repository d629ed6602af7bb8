// Errors in selecting a lab and in attaching it to a project directory.
import { defineError, type NextCommand } from './classes.ts';
import { didYouMean } from './hints.ts';

/** The name of a lab, and the directory of another lab that takes precedence. */
export interface IgnoredName {
  readonly name: string;
  readonly nameFrom: '--lab' | 'PADDOCK_LAB';
  readonly home: string;
  readonly homeFrom: '--home' | 'PADDOCK_HOME';
}

export function adviceForIgnoredName({ name, homeFrom }: IgnoredName): string {
  return `To use lab ${name}, ${homeFrom === '--home' ? 'omit --home and ' : ''}unset PADDOCK_HOME`;
}

function describeRefusedWork({ steps, isApplied }: { steps?: readonly string[]; isApplied?: true }): string {
  if (steps !== undefined) return `run new or changed steps (${steps.join(', ')})`;
  return isApplied ? 'configure or provision it' : 'discard its data or change its disks';
}

export const labTexts = {
  lab_unknown: defineError<{ name: string; nearest: string | null }>({
    class: 'usage',
    message: (f) => `no lab is named ${f.name}${didYouMean(f.nearest)}`,
    next: () => [['list']],
    explanation: 'No lab has the name in --lab or PADDOCK_LAB. Only init, up, clone and import create a lab.',
    commands: ['list'],
  }),
  lab_ambiguous: defineError<IgnoredName>({
    class: 'conflict',
    message: (f) =>
      `${f.nameFrom} selects lab ${f.name}, but ${f.homeFrom} selects ${f.home}, so this command could change the wrong lab. ${adviceForIgnoredName(f)}. To use that directory instead, ${f.nameFrom === '--lab' ? 'omit --lab' : 'unset PADDOCK_LAB'}`,
    next: () => [],
    explanation:
      'A command that discards data, or runs steps, a script or Ansible, was given two different labs. To use the named lab, unset PADDOCK_HOME and omit --home.',
    details: [
      'If a lab directory overrides --lab, the commands that delete disk data or change disks refuse, and so does stop --force on a suspended node.',
      "If PADDOCK_HOME selects a project's main lab, and --lab or PADDOCK_LAB names another lab of that project, those commands refuse, and so do provision, ansible, ansible-playbook and paddock-inventory. up and reload refuse if they would run a step.",
      'Other commands warn and use the lab directory.',
    ],
    commands: ['list'],
  }),
  /** `move` is set if `owner` no longer exists. */
  lab_name_taken: defineError<{ name: string; owner: string; move?: { readonly selectedLab: string } }>({
    class: 'conflict',
    message: (f) =>
      `lab ${f.name} belongs to ${f.owner}. Choose another name, or attach the lab here if the project has moved`,
    next: (f) => (f.move === undefined ? [['list']] : [['list'], ['attach', f.move.selectedLab]]),
    explanation: 'The lab belongs to another project. Choose another name, or attach the lab to this project.',
    commands: ['list'],
  }),
  /** `directory` is the project of the working directory. */
  lab_of_other_project: defineError<{
    name: string;
    owner: string;
    directory: string;
    isOwnerGone: boolean;
    separateLab: NextCommand;
    /** The steps that the owner's project lacks, or defines differently. */
    steps?: readonly string[];
    /** The command applies a manifest or runs its steps, whatever they contain. */
    isApplied?: true;
    /** The name of the lab that `separateLab` would create. */
    suggestedName?: string;
  }>({
    class: 'conflict',
    message: (f) =>
      `lab ${f.name} belongs to ${f.isOwnerGone ? 'the project that was in ' : ''}${f.owner}, and this command would ${describeRefusedWork(f)} from ${f.directory}. Create a separate lab for this project, ${f.isOwnerGone ? 'attach the lab here if this is the same project, ' : ''}or add --lab ${f.name} to change that lab anyway`,
    next: (f) => [f.separateLab],
    explanation:
      "The working directory is in a project that uses another project's lab, as a copy or a worktree does. A command that discards data, changes disks or runs different steps there needs --lab.",
    details: [
      'If the lab has a share with workdir, a Git root also marks a project, and no other project may discard data, apply a manifest or run steps. Only a new clone of the same repository at the same path keeps such a lab. The following rules are for other labs.',
      "A manifest or a Vagrantfile marks a project. The refusal also applies after the lab's project was renamed or deleted, and in a new directory at its path.",
      'It covers deleting disk data, adding, growing or reattaching a disk, and stop --force on a suspended node.',
      "While the owner's directory exists, it also covers fault disk, and running a step that the owner's manifest lacks or defines differently. If that manifest cannot be read, every step counts as different.",
      'The comparison of a playbook includes its arguments, its inputs, roles/, group_vars/, host_vars/ and ansible.cfg, but no other files or inventory variables.',
      'Other commands that change the lab only warn. ssh and exec warn on a terminal, and need a node or --lab to run a command.',
      '--lab NAME, --home, PADDOCK_LAB and PADDOCK_HOME lift the refusal; --yes and -f do not.',
      "It does not apply outside every project, in a new checkout with a byte-identical manifest after the owner's directory has gone, or where up -f created the nodes from the owner's manifest.",
    ],
    commands: ['list', 'up --lab .'],
  }),
  /** `isTarget`: the lab was to become a copy. */
  lab_not_empty: defineError<{ name: string; isTarget?: true; isRemote?: true }>({
    class: 'conflict',
    message: (f) =>
      `lab ${f.name} is not empty. ${f.isTarget ? 'Choose another name, or purge that lab first' : 'Only a purged lab can be forgotten'}${f.isRemote ? '. To leave it on its server instead, add --detach' : ''}`,
    explanation: 'The lab still has nodes, disks or state. Purge it before you forget it or copy a lab into it.',
    commands: ['list'],
  }),
  lab_record_damaged: defineError<{ name: string; path: string }>({
    class: 'integrity',
    message: (f) => `${f.path}: damaged. Delete the file, then run paddock attach ${f.name} in the project directory`,
    explanation: 'The file that names the project of a lab is invalid. Delete it and attach the lab again.',
  }),
  project_moved: defineError<{ name: string; directory: string }>({
    class: 'conflict',
    message: (f) => `the project of lab ${f.name} has moved to ${f.directory}. Attach the lab to the new directory`,
    next: (f) => [['attach', f.name, f.directory]],
    explanation: 'The project directory was renamed or moved. Attach its lab to the new directory.',
    details: [
      "Paddock detects the move of a named lab's project within one file system. A move to another file system looks like a copy.",
      'Attach the lab that the project should select. Its other labs follow and keep their order.',
    ],
    commands: ['list'],
  }),
};
