// Launches QEMU for the start step. Tries again if a host port was just taken, or the host has no memory headroom.
import { lastLine } from '../../core/base/text.ts';
import { type Failure, ok, type Result } from '../../core/errors/result.ts';
import type { ActionOf } from '../../core/plan/actions.ts';
import type { Running } from '../../core/state/permits.ts';
import type { ProcessIdentity } from '../../core/state/process-identity.ts';
import { formatForwards } from '../../core/state/queries.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { VmConfig } from '../../ports/backend.ts';
import { isRecordedProcess } from '../inspect/vms.ts';
import { getNodeRecord, type NodeContext } from '../runtime/context.ts';
import type { RecordUpdate } from '../runtime/step-runner.ts';
import { settleForwards } from './host-ports.ts';
import { restartShareServers } from './shares.ts';
import { buildVmConfig } from './vm-config.ts';

interface LaunchedVm {
  readonly identity: ProcessIdentity;
  /** The configuration that QEMU accepted. */
  readonly config: VmConfig;
}

/** Another lab can take a port between the check and the launch. If a forward then moves, QEMU is launched again. */
export async function launchOnFreePorts(
  context: NodeContext,
  permit: Running<ActionOf<'start_vm'>>,
  record: RecordUpdate,
): Promise<Result<LaunchedVm>> {
  const forwards = await settleForwards(context, record, 'stopped');
  if (!forwards.ok) return forwards;
  const config = await buildVmConfig({ ...context, forwards: forwards.value }, getNodeRecord(context));
  if (!config.ok) return config;
  const first = await launchVm(context, permit, config.value);
  if (first.ok || !first.failures.some(mayMeanBusyPort) || context.signal.aborted) return first;
  const moved = await settleForwards(context, record, 'stopped');
  if (!moved.ok || formatForwards(moved.value).join() === formatForwards(forwards.value).join()) return first;
  const management = { ...config.value.management, forwards: moved.value };
  const served = await renewShareServers(context, permit, config.value);
  return served.ok ? launchVm(context, permit, { ...config.value, management }) : first;
}

/** QEMU itself opens UDP ports, and exits if it cannot. */
function mayMeanBusyPort(failure: Failure): boolean {
  return failure.reason === 'port_taken' || (failure.reason === 'qemu_exited' && !failure.command.timedOut);
}

/**
 * Strict overcommit or a small address space can make QEMU reject the headroom. Its messages vary, so any exit leads to
 * a second attempt. Saved memory gets none, because it loads only with the headroom that it was saved with.
 */
async function launchVm(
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
  const served = await renewShareServers(context, permit, config);
  const second = served.ok ? await launch({ ...config, hotplugMemoryBytes: 0 }) : first;
  if (second.ok) {
    const output = lastLine(exited.command.stderr);
    events.emit({ kind: 'warning', node: context.name, warning: warning('no_memory_headroom', { output }) });
  }
  return second;
}

/** A share server exits with the QEMU process that connected to it. */
async function renewShareServers(
  context: NodeContext,
  permit: Running<ActionOf<'start_vm'>>,
  { shares }: VmConfig,
): Promise<Result<void>> {
  const hasServers = shares.some(({ transport }) => transport === 'virtiofs');
  return hasServers ? restartShareServers(context, permit) : ok(undefined);
}
