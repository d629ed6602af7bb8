// Errors from the provisioning steps and guest settings of a manifest.
import type { Position } from '../base/primitives.ts';
import type { FailedCommand } from '../state/step-status.ts';
import type { FailureTexts } from './classes.ts';
import { didYouMean } from './hints.ts';
import { positionedError, valueError, type ValueLocation } from './manifest.ts';

interface StepOnNodes {
  readonly step: string;
  readonly nodes: readonly string[];
}

export interface ProvisionFailures {
  bad_step: ValueLocation & { readonly rule: string };
  bad_setting: ValueLocation & { readonly rule: string };
  proxy_unreachable: ValueLocation;
  unknown_step_host: {
    readonly at: Position;
    readonly step: string;
    readonly name: string;
    readonly nearest: string | null;
  };
  /** `subject` is the step or the variable that names the file. */
  step_file_unusable: { readonly subject: string; readonly path: string; readonly problem: string };
  secret_missing: { readonly step: string; readonly variable: string; readonly problem: string };
  unknown_step: { readonly name: string; readonly nearest: string | null };
  /** `command.stderr` holds the last output. */
  step_failed: StepOnNodes & { readonly problem: string; readonly command: FailedCommand };
  step_blocked: StepOnNodes & { readonly problem: string };
  step_unfinished: StepOnNodes & { readonly problem: string };
  step_outcome_unknown: StepOnNodes;
}

function onNodes({ step, nodes }: StepOnNodes): string {
  return `${nodes.length === 1 ? 'node' : 'nodes'} ${nodes.join(', ')}: step ${step}`;
}

function showLog({ nodes }: StepOnNodes): readonly string[] {
  return ['logs', '--source', 'provision', ...nodes.slice(0, 1)];
}

export const provisionTexts = {
  bad_step: {
    ...valueError((f) => f.rule),
    explanation: 'A step in vm_provision, or a variable in vm_env, is not valid. The error states the rule.',
  },
  bad_setting: {
    ...valueError((f) => f.rule),
    explanation: 'The value of a guest setting, such as vm_proxy, is not valid. The error states the rule.',
  },
  proxy_unreachable: {
    ...valueError(
      () => 'a node with vm_internet: false cannot reach this proxy. Use a proxy on a peer, or set vm_proxy: none',
    ),
    explanation:
      'A node with vm_internet: false reaches only its peers. Its vm_proxy must be none, or the name or address of a peer.',
  },
  unknown_step_host: {
    ...positionedError((f) => `step ${f.step}: no group or node is named "${f.name}"${didYouMean(f.nearest)}`),
    explanation:
      'The hosts of a step must be names of groups or nodes, each with an optional ! or &. Wildcards are not supported.',
  },
  step_file_unusable: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `${f.subject}: ${f.path} ${f.problem}`,
    explanation: 'A file that a step or vm_ca_certs names cannot be used. Relative paths start at the manifest.',
  },
  secret_missing: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `step ${f.step} needs the secret ${f.variable}, but ${f.problem}`,
    explanation: 'A step that would run needs a secret. Provide it, or skip the steps with --no-provision.',
  },
  unknown_step: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `the selected nodes have no step named ${f.name}${didYouMean(f.nearest)}`,
    next: () => [['plan']],
    explanation: 'The name given to --step is not in vm_provision, or the step names none of the selected nodes.',
  },
  step_failed: {
    class: 'runtime',
    left: 'known',
    message: (f) => `${onNodes(f)} ${f.problem}`,
    next: (f) => [showLog(f)],
    explanation: 'A provisioning step failed. The VMs keep running, and the next up continues with this step.',
    commands: ['logs --source provision <node>', 'up'],
  },
  step_blocked: {
    class: 'conflict',
    left: 'known',
    message: (f) => `${onNodes(f)} was not started, because ${f.problem}`,
    explanation: 'A node is not ready for a provisioning step. The step stays pending.',
  },
  step_unfinished: {
    class: 'runtime',
    left: 'unknown',
    message: (f) => `${onNodes(f)} has no result yet, because ${f.problem}. The next up asks the guest how it ended`,
    explanation: 'Paddock lost contact with a guest during a step. The next up reads the outcome in the guest.',
    commands: ['up'],
  },
  step_outcome_unknown: {
    class: 'conflict',
    left: 'unknown',
    message: (f) =>
      `${onNodes(f)} may have run partly or completely, and is not repeated automatically. Check its effects, then mark it as done or run it again`,
    next: (f) => [
      showLog(f),
      ['provision', '--step', f.step, '--mark-done', ...f.nodes],
      ['provision', '--step', f.step, ...f.nodes],
    ],
    explanation:
      'A step was started, and nothing shows how it ended, for example because the guest stopped. Repeating it could erase data, so you decide.',
    commands: ['provision --step <name> --mark-done', 'provision --step <name>'],
  },
} satisfies FailureTexts<ProvisionFailures>;
