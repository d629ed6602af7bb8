// Adds the likely cause to the failure of a guest that did not answer after its boot.
import type { Failure } from '../../core/errors/result.ts';
import { getNodeRecord, type NodeContext, vmTarget } from '../runtime/context.ts';

export async function addBootHint(context: NodeContext, problem: Failure): Promise<Failure> {
  if (problem.reason !== 'guest_not_ready') return problem;
  const cause = await findLikelyCause(context);
  return cause === null ? problem : { ...problem, lastError: `${problem.lastError}; ${cause}` };
}

async function findLikelyCause(context: NodeContext): Promise<string | null> {
  const record = getNodeRecord(context);
  const vm = await context.ports.hypervisor.inspectVm(vmTarget(context.ports.layout, record));
  if (vm.ok && vm.value.isInEmergencyMode)
    return 'systemd is in emergency mode, usually because a file system did not mount or the host was overloaded';
  // Invalid user data makes cloud-init discard its whole configuration, including the login user.
  return record.guest === null && record.spec.userDataSha256 !== null
    ? 'its user data may have prevented cloud-init from creating the login user'
    : null;
}
