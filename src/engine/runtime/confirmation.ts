// Confirms destructive changes with the user, and checks that the confirmed change is the change that runs.
import type { NodeName } from '../../core/base/primitives.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { Grant } from '../../core/plan/actions.ts';
import { lanedHash, type CurrentPlan, planChanged } from '../../core/plan/hash.ts';
import type { Confirmation } from '../../ports/host.ts';
import type { EnginePorts } from './ports.ts';

/** Fails with `confirmation_required` if there is no terminal, and with `declined` for any unexpected answer. */
export async function requireConfirmation(
  { approver }: Pick<EnginePorts, 'approver'>,
  question: Confirmation,
): Promise<Result<void>> {
  const answer = await approver.confirm(question);
  const { command, nonInteractiveCommand: next } = question;
  if (answer.kind === 'approved') return ok(undefined);
  if (answer.kind === 'no_terminal') return fail(failure('confirmation_required', { command, next }));
  return fail(failure('declined', { command, typed: answer.typed, expected: question.expected }));
}

/** The user confirms a single node by typing its name, and anything else by typing the command. */
export function expectedAnswer(command: string, grants: readonly Grant[]): string {
  const [only] = grants;
  return grants.length === 1 && typeof only?.node === 'string' ? only.node : command;
}

/** Fails with `plan_changed` if the change differs from the approved change. A null hash approves any change. */
export function requireUnchanged(approvedHash: string | null, current: CurrentPlan): Result<void> {
  return approvedHash === null || approvedHash === current.hash
    ? ok(undefined)
    : fail(planChanged(approvedHash, current));
}

/** Identifies a change that has no plan hash. `next` is the command that shows the change again. */
export function fingerprintChange(
  { identifiers }: Pick<EnginePorts, 'identifiers'>,
  items: readonly { readonly node: NodeName; readonly details: unknown }[],
  next: CurrentPlan['next'],
): CurrentPlan {
  const itemsByNode = new Map(items.map(({ node }) => [node, items.filter((item) => item.node === node)]));
  const nodes = [...itemsByNode.keys()].map((node) => ({ node, now: 'different from the prompt', changes: [] }));
  return { hash: lanedHash({ shared: null, named: itemsByNode }, identifiers.sha256), nodes, shared: [], next };
}
