// Launches a VM together with its port relay.
import type { Result } from '../../../core/errors/result.ts';
import type { LockCheck } from '../../../core/state/permits.ts';
import type { ProcessIdentity } from '../../../core/state/process-identity.ts';
import type { VmConfig } from '../../../ports/backend.ts';
import { releaseVm } from '../../service-client/vms.ts';
import type { QemuHost } from '../files.ts';
import { isTcp } from '../monitor/replies.ts';
import { forwardPorts, relayPorts } from '../network/forwards.ts';
import { readResolverConfig } from '../network/name-servers.ts';
import { vmProcess } from './args.ts';
import { discardVm, launchVm } from './launch.ts';

/** If a forward cannot be opened, the VM is terminated before its guest has run. */
export async function launchWithRelay(
  config: VmConfig,
  { lock, canKill }: { readonly lock: LockCheck; readonly canKill: (launched: ProcessIdentity) => Promise<boolean> },
  host: QemuHost,
): Promise<Result<ProcessIdentity>> {
  const { processes } = host;
  const launched = await launchVm(vmProcess(config, readResolverConfig().searchDomains), { lock, canKill, processes });
  const { sshPort, sshRoute, login, forwards: ports } = config.management;
  const forwards = ports.filter(isTcp);
  if (!launched.ok || (forwards.length === 0 && sshRoute === undefined)) return launched;
  const target = { ...config, process: launched.value };
  const relayed =
    sshRoute === undefined
      ? await relayPorts(target, { forwards, login }, lock, host)
      : await forwardPorts(target, { sshPort, sshRoute, login, ports }, lock, host);
  if (relayed.ok) return launched;
  if (await canKill(launched.value)) {
    await discardVm(target, processes);
    await releaseVm(target, host);
  }
  return relayed;
}
