// `ansible-playbook` and `ansible`, which give the user's terminal to Ansible.
import { ansibleAdvice } from '../operations/access/ansible-view.ts';
import type { AnsibleRequest } from '../operations/access/ansible.ts';
import { operations } from '../operations/call.ts';
import { perform } from '../operations/perform.ts';
import type { CommandResult, Invocation } from './command.ts';

export async function runAnsible(program: AnsibleRequest['program'], invocation: Invocation): Promise<CommandResult> {
  const request = { program, args: invocation.arguments, terminal: invocation.global.format === 'text' };
  if (!request.terminal) return perform('run ansible', request, invocation);
  const described = await operations['describe ansible'](request, invocation);
  if (!described.ok) return described;
  if (described.value !== null) return { kind: 'passed_through', exit: described.value };
  const result = await operations['run ansible'](request, invocation);
  if (!result.ok) return result;
  const { stderr } = invocation.environment.streams;
  for (const line of ansibleAdvice(result.value, request, invocation)) stderr.write(`${line}\n`);
  return { kind: 'passed_through', exit: result.value.exitCode };
}
