// Launches QEMU for the start step, without memory headroom if the host cannot provide it.
import { ok, type Result } from '../../core/errors/result.ts';
import type { ActionOf } from '../../core/plan/actions.ts';
import type { Running } from '../../core/state/permits.ts';
import type { ProcessIdentity } from '../../core/state/process-identity.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { VmConfig } from '../../ports/backend.ts';
import { isRecordedProcess } from '../inspect/vms.ts';
import type { NodeContext } from '../runtime/context.ts';
import { restartShareServers } from './shares.ts';

interface LaunchedVm {
  readonly identity: ProcessIdentity;
  /** The configuration that QEMU accepted. */
  readonly config: VmConfig;
}

/**
 * Strict overcommit or a small address space can make QEMU reject the headroom. Its messages vary, so any exit leads to
 * a second attempt. Saved memory gets none, because it loads only with the headroom that it was saved with.
 */
export async function launchVm(
  context: NodeContext,
  permit: Running<ActionOf<'start_vm'>>,
  config: VmConfig,
): Promise<Result<LaunchedVm>> {
  const { hypervisor, store, events } = context.ports;
  const launch = async (attempt: VmConfig): Promise<Result<LaunchedVm>> => {
    const mayTerminate = async (child: ProcessIdentity) => !(await isRecordedProcess(store, permit, child));
    const launched = await hypervisor.launch(permit, attempt, mayTerminate);
    return launched.ok ? ok({ identity: launched.value, config: attempt }) : launched;
  };
  const first = await launch(config);
  if (first.ok || config.hotplugMemoryBytes === 0 || config.awaitsMemory === true) return first;
  const exited = first.failures.find((each) => each.reason === 'qemu_exited');
  if (exited === undefined || exited.command.timedOut || context.signal.aborted) return first;
  const hasServers = config.shares.some(({ transport }) => transport === 'virtiofs');
  const served = hasServers ? await restartShareServers(context, permit) : ok(undefined);
  const second = served.ok ? await launch({ ...config, hotplugMemoryBytes: 0 }) : first;
  if (second.ok) {
    const output = exited.command.stderr.trim().split('\n').at(-1) ?? '';
    events.emit({ kind: 'warning', node: context.name, warning: warning('no_memory_headroom', { output }) });
  }
  return second;
}
