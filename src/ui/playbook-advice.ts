// Suggests the command that resumes a failed playbook run.
import { hiddenValues, resumeArguments } from '../core/ansible/playbook-arguments.ts';
import type { NoResumeReason, PlaybookReport } from '../core/ansible/playbook-report.ts';
import { shellQuote } from '../core/base/text.ts';
import type { NextCommand } from '../core/errors/classes.ts';
import { formatCommand, type InvocationOptions } from './errors.ts';

type Variables = Readonly<Record<string, string | undefined>>;

const resumeRemark =
  'After a fix, you can resume at the failed task. Registered values of earlier tasks are then lost.';
const resumeRemarkAfterLoss =
  'To look for further failures, you can resume at the failed task. That recovers neither the lost handlers nor registered values.';

const obstacles: Readonly<Record<NoResumeReason, string>> = {
  handler: 'Ansible cannot start at a handler',
  rescue: 'Ansible cannot start at a task in rescue or always',
  dynamic_include: 'Ansible cannot start at a task inside include_tasks or include_role',
  implicit_task: 'Ansible cannot start at a task that it adds itself, such as the gathering of facts',
  repeated_name: "the failed task's name also matches an earlier task, at which Ansible would start",
  unprintable_name: "the failed task's name contains a secret or a control character",
  changed_inventory: 'the run would lack the hosts and groups of an earlier add_host or group_by',
  ansible_bug: '--start-at-task silently skips tasks in this release of ansible-core 2.20',
  undefined_after_resume:
    'a task before the starting point may set the undefined variable. Run without --start-at-task',
};

/** `command` is the part of the failed command before Ansible's arguments. */
export function adviseOnResuming(
  { env, commandOptions }: { readonly env: Variables; readonly commandOptions: InvocationOptions },
  command: NextCommand,
  args: readonly string[],
  { resumeAt, lostHandlers }: { readonly resumeAt: string; readonly lostHandlers?: PlaybookReport['lostHandlers'] },
): Readonly<Record<'remark' | 'line', string>> {
  const resumed = resumeArguments(args, resumeAt);
  const hidden = ` Values of -e may be secret, so put them in place of "${hiddenValues}".`;
  return {
    remark:
      (lostHandlers === undefined ? resumeRemark : resumeRemarkAfterLoss) +
      (resumed.includes(hiddenValues) ? hidden : ''),
    line: assignments(env) + formatCommand([...command, ...resumed], commandOptions),
  };
}

export function explainNoResume(reason: NoResumeReason): string {
  return `There is no resume command, because ${obstacles[reason]}.`;
}

/** The variables that select the lab and the project's files. The user may have set them for one command only. */
export function assignments(env: Variables): string {
  return ['PADDOCK_HOME', 'ANSIBLE_CONFIG', 'ANSIBLE_INVENTORY', 'ANSIBLE_ROLES_PATH']
    .map((name) => (env[name] ? `${name}=${shellQuote([env[name]])} ` : ''))
    .join('');
}
