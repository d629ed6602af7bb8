// The advice that follows the output of the user's own Ansible command.
import { adviseOnResuming, explainNoResume } from '../../ui/playbook-advice.ts';
import type { Caller } from '../render.ts';
import type { AnsibleRequest, AnsibleResult } from './ansible.ts';

const ansibleUsageExit = 2;

export function ansibleAdvice(
  { exitCode, resumeAt, lostHandlers, noResumeReason }: AnsibleResult,
  { program, args }: AnsibleRequest,
  caller: Caller,
): readonly string[] {
  const lines: string[] = [];
  const misplaced = args.map((word) => /^--(?:lab|home|remote|json|yaml)(?==|$)/u.exec(word)?.[0]).find(Boolean);
  if (exitCode === ansibleUsageExit && misplaced !== undefined)
    lines.push(`paddock: put ${misplaced} before ${program}`);
  if (resumeAt !== undefined) {
    const { remark, line } = adviseOnResuming(caller, [program], args, { resumeAt, lostHandlers });
    lines.push(remark, `next: ${line}`);
  }
  if (noResumeReason !== undefined) lines.push(explainNoResume(noResumeReason));
  return lines;
}
