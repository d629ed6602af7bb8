// Operations that inject faults into VMs, and that heal faults.
import { ok, type Result, usageError } from '../../core/errors/result.ts';
import type { FaultReport } from '../../core/report/reports.ts';
import type { DiskFault, VmFault } from '../../core/state/vm-faults.ts';
import type { OperationContext } from '../context.ts';
import { type NodesRequest, withScope } from './nodes.ts';

const maxIops = 1_000_000;

interface DiskFaultRequest {
  /** A node or a group. */
  readonly node: string;
  readonly disk: string;
  readonly stall?: boolean | undefined;
  readonly errors?: boolean | undefined;
  readonly iops?: number | undefined;
}

export async function injectDiskFault(
  request: DiskFaultRequest,
  context: OperationContext,
): Promise<Result<FaultReport>> {
  const fault = readDiskFault(request);
  return fault.ok ? inject(fault.value, [request.node], context) : fault;
}

function readDiskFault({ disk: path, stall, errors, iops }: DiskFaultRequest): Result<DiskFault> {
  const disk = path.replace(/(?<=.)\/+$/u, '');
  if ([stall, errors, iops !== undefined].filter(Boolean).length !== 1)
    return usageError('a disk fault needs exactly one of --stall, --errors and --iops');
  if (iops === undefined) return ok({ kind: stall === true ? 'disk_stall' : 'disk_errors', disk });
  if (Number.isInteger(iops) && iops >= 1 && iops <= maxIops) return ok({ kind: 'disk_iops', disk, iops });
  return usageError(`--iops ${iops}: expected a whole number from 1 to ${maxIops}`);
}

export function pause(
  { nodes }: { readonly nodes: readonly string[] },
  context: OperationContext,
): Promise<Result<FaultReport>> {
  return inject({ kind: 'pause' }, nodes, context);
}

function inject(fault: VmFault, nodes: readonly string[], context: OperationContext): Promise<Result<FaultReport>> {
  return withScope({ nodes }, context, async (ports, scope) => {
    const { injectFault } = await import('../../engine/commands/nodes/faults.ts');
    return injectFault(ports, fault, { scope, signal: context.signal });
  });
}

export function heal(request: NodesRequest, context: OperationContext): Promise<Result<FaultReport>> {
  return withScope(request, context, async (ports, scope) => {
    const { healAllFaults } = await import('../../engine/commands/nodes/faults.ts');
    return healAllFaults(ports, { scope, signal: context.signal });
  });
}
