// `ansible-playbook` and `ansible`: run the user's own Ansible command against the lab.
import type { AnsibleRequest } from '../operations/access/ansible.ts';
import { operations } from '../operations/call.ts';
import { type CommandResult, type Invocation, passedThrough } from './command.ts';
import { adviseOnResuming, explainNoResume } from './playbook-advice.ts';

const ansibleUsageExit = 2;

export async function runAnsible(program: AnsibleRequest['program'], invocation: Invocation): Promise<CommandResult> {
  const { arguments: args, env, cwd, signal } = invocation;
  const terminal = invocation.global.format === 'text';
  const question = args.find((word) => ['-h', '--help', '--version'].includes(word));
  if (question !== undefined && terminal) {
    const { describeAnsible } = await import('../lab/adapters.ts');
    const exit = await describeAnsible(program, question, { env, cwd: cwd ?? '/', signal });
    return passedThrough(exit);
  }
  const result = await operations['run ansible']({ program, args, terminal }, invocation);
  if (!result.ok) return result;
  const exit = result.value.exitCode;
  if (!terminal) return { kind: 'result', exit, json: result.value, text: '' };
  const misplaced = args.map((word) => /^--(?:lab|home|remote|json|yaml)(?==|$)/u.exec(word)?.[0]).find(Boolean);
  if (exit === ansibleUsageExit && misplaced !== undefined)
    invocation.environment.streams.stderr.write(`paddock: put ${misplaced} before ${program}\n`);
  if (result.value.resumeAt !== undefined) {
    const { resumeAt, lostHandlers } = result.value;
    const { remark, line } = adviseOnResuming(invocation, [program], args, { resumeAt, lostHandlers });
    invocation.environment.streams.stderr.write(`${remark}\nnext: ${line}\n`);
  }
  if (result.value.noResumeReason !== undefined)
    invocation.environment.streams.stderr.write(`${explainNoResume(result.value.noResumeReason)}\n`);
  return { kind: 'passed_through', exit };
}
