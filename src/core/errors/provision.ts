import { formatPosition, type Position } from '../base/primitives.ts';
import { adviseOnRefusals, type Refusal } from '../network/refusals.ts';
import type { FailedCommand } from '../state/step-status.ts';
import { defineError } from './classes.ts';
import { didYouMean } from './hints.ts';
import { positionedError, valueError } from './manifest.ts';

interface StepOnNodes {
  readonly step: string;
  readonly nodes: readonly string[];
}

function onNodes({ step, nodes }: StepOnNodes): string {
  return `${nodes.length === 1 ? 'node' : 'nodes'} ${nodes.join(', ')}: step ${step}`;
}

function showLog({ nodes }: StepOnNodes): readonly string[] {
  return ['logs', '--source', 'provision', ...nodes.slice(0, 1)];
}

export const provisionTexts = {
  bad_step: valueError<{ rule: string }>({
    message: (f) => f.rule,
    explanation: 'A step in vm_provision, or a variable in vm_env, is not valid. The error states the rule.',
    details: [
      'A string in the args of run or script cannot contain an unmatched quote, a comment, or an unquoted operator such as ; or >.',
      'The args of a playbook cannot contain -l or --limit. Select nodes with hosts.',
      'extra_vars can have up to a million characters, or 30,000 with run_on: control.',
      'A manual step cannot have rerun.',
    ],
  }),
  bad_setting: valueError<{ rule: string }>({
    message: (f) => f.rule,
    explanation:
      'The value of a guest setting, such as vm_proxy, or a name in vm_packages is not valid. The error states the rule.',
  }),
  proxy_unreachable: valueError<{ entry?: string }>({
    message: ({ entry }) =>
      entry === undefined
        ? 'a node with vm_internet: false cannot reach this proxy. Use a proxy on a peer, or set vm_proxy: none'
        : `vm_internet does not allow this proxy. Set vm_proxy: none, or add '${entry}' to the list, which lets the node reach all that the proxy does`,
    explanation:
      'A closed node reaches only its peers and the destinations of its list. Its vm_proxy must be none, the name or address of a peer, or a listed destination.',
  }),
  unknown_step_host: positionedError<{ step: string; name: string; nearest: string | null }>({
    message: (f) => `step ${f.step}: no group or node is named "${f.name}"${didYouMean(f.nearest)}`,
    explanation:
      'The hosts of a step must be names of groups or nodes, each with an optional ! or &. Wildcards are not supported.',
    details: [
      'Paddock takes the nodes of all plain names, keeps those that are in every & name, and removes those of every ! name. The order does not matter.',
      'A step may name hosts with vm_skip: true. It has no nodes there until you remove vm_skip.',
    ],
  }),
  /** `subject` is the step or the variable that names the file. */
  step_file_unusable: defineError<{ subject: string; path: string; problem: string }>({
    class: 'usage',
    message: (f) => `${f.subject}: ${f.path} ${f.problem}`,
    explanation: 'A file that a step or vm_ca_certs names cannot be used. Relative paths start at the manifest.',
    details: [
      'A script can have up to 16 MiB, and may have CRLF line endings and a byte order mark.',
      'A copy can have up to 32 GiB, and beyond 256 MiB up to 100,000 files. A copy of your whole home directory can have up to 256 MiB.',
      'Files that match exclude are not read, and count for neither these limits nor an edit.',
      'With run_on: control, the project can have up to 256 MiB. .git, .hg, .venv and node_modules are left out.',
      'The files of a step without nodes need not exist. Those of a manual step are needed only when it runs.',
    ],
  }),
  secret_missing: defineError<{ step: string; variable: string; problem: string }>({
    class: 'usage',
    message: (f) => `step ${f.step} needs the secret ${f.variable}, but ${f.problem}`,
    explanation: 'A step that would run needs a secret. Provide it, or skip the steps with --no-provision.',
    details: [
      'A secret is needed until its step is recorded as done, and for a cache hit.',
      'A from_file secret is UTF-8 text of up to 32 KiB. Its last line break is dropped.',
    ],
  }),
  unknown_step: defineError<{ name: string; nearest: string | null }>({
    class: 'usage',
    message: (f) => `the selected nodes have no step named ${f.name}${didYouMean(f.nearest)}`,
    next: () => [['plan']],
    explanation: 'The name given to --step is not in vm_provision, or the step names none of the selected nodes.',
  }),
  /** `command.stderr` holds the last output. */
  step_failed: defineError<StepOnNodes & { problem: string; command: FailedCommand; refused?: readonly Refusal[] }>({
    class: 'runtime',
    left: 'known',
    message: (f, run) =>
      `${onNodes(f)} ${f.problem}${f.refused ? `. ${adviseOnRefusals(f.refused, run(['up']))}` : ''}`,
    next: (f) => [showLog(f)],
    explanation: 'A provisioning step failed. The VMs keep running, and the next up continues with this step.',
    details: [
      "A timeout also ends the step's sudo commands. The guest checks the time once a second.",
      'Output is lost while the disk of /var/lib is full, and a step that cannot start there stays pending.',
      'A serial step stays pending on the nodes after the one that failed.',
      'A playbook also fails if its plays name an unknown group and no task ran, or if its galaxy command fails.',
      'The failure or unknown outcome of a manual step does not stop other steps.',
    ],
    commands: ['logs --source provision <node>', 'up'],
  }),
  package_unknown: defineError<{ node: string; name: string; at: Position }>({
    class: 'runtime',
    left: 'known',
    message: (f, run) =>
      `${formatPosition(f.at)}: node ${f.node} has no package ${f.name} in its repositories. Correct the name in vm_packages, then run ${run(['up'])}`,
    explanation:
      "A name in vm_packages is not a package that the guest's apt or dnf can install. None of the new names was installed.",
    details: [
      'Names differ between distributions. For a virtual package that several packages provide, name one of those.',
      'Packages are installed before the steps. If a step adds the repository, install its packages in a step too.',
    ],
    commands: ['logs --source provision <node>', 'up'],
  }),
  package_manager_missing: defineError<{ node: string; at: Position }>({
    class: 'runtime',
    left: 'known',
    message: (f) =>
      `${formatPosition(f.at)}: vm_packages needs apt or dnf, and node ${f.node} has neither. Set vm_packages: [] for this node, or use an image such as u24`,
    explanation:
      'The guest has neither apt nor dnf, as with local-mini. For another package manager, install packages in a step.',
  }),
  up_required: defineError<{ nodes: readonly string[]; variable: string; scope: readonly string[] }>({
    class: 'conflict',
    message: (f) => `${f.nodes.join(', ')}: the edit of ${f.variable} has not been applied yet`,
    next: (f) => [['up', '--no-provision', ...f.scope]],
    explanation:
      'Steps and Ansible commands do not run until up has applied an edited vm_internet list, an edit of vm_host_ports or a new server address. No node restarts.',
    commands: ['up --no-provision <node>'],
  }),
  step_blocked: defineError<StepOnNodes & { problem: string }>({
    class: 'conflict',
    left: 'known',
    message: (f) => `${onNodes(f)} was not started, because ${f.problem}`,
    explanation: 'A node is not ready for a provisioning step. The step stays pending.',
  }),
  step_unfinished: defineError<StepOnNodes & { problem: string }>({
    class: 'runtime',
    left: 'unknown',
    message: (f) => `${onNodes(f)} has no result yet, because ${f.problem}. The next up asks the guest how it ended`,
    explanation: 'Paddock lost contact with a guest during a step. The next up reads the outcome in the guest.',
    details: [
      'The step continues in the guest, and plan shows it as running. The guest records its progress in /var/lib/paddock/steps.',
      'The next up waits for a step that is still running, records one that succeeded, and runs one that failed or never started.',
    ],
    commands: ['up'],
  }),
  step_outcome_unknown: defineError<StepOnNodes>({
    class: 'conflict',
    left: 'unknown',
    message: (f) =>
      `${onNodes(f)} may have run partly or completely, and is not repeated automatically. Check its effects, then mark it as done or run it again`,
    next: (f) => [
      showLog(f),
      ['provision', '--step', f.step, '--mark-done', ...f.nodes],
      ['provision', '--step', f.step, ...f.nodes],
    ],
    alternativesFrom: 2,
    explanation:
      'A step was started, and nothing shows how it ended, for example because the guest stopped. Repeating it could erase data, so you decide.',
    details: [
      'If Paddock is killed, a playbook on the host stops after its current task, and its outcome is always unknown.',
      'After recover --adopt, all playbooks are unknown and steps with rerun run again. Other steps are recognized by the marks that they left in the guest.',
      'If a mark fits no step, as after a rename or an edit, or if the root disk came from another node, the steps without a mark become unknown.',
      '--mark-done leaves no mark, so repeat it after an adoption.',
    ],
    commands: ['provision --step <name> --mark-done', 'provision --step <name>'],
  }),
};
