// The operation that copies the selected lab into a new lab.
import { ok, type Result } from '../../core/errors/result.ts';
import { type OperationContext, withPorts } from '../context.ts';
import type { LabPorts } from '../environment.ts';
import type { Change, ChangeRequest } from './changes.ts';

interface CloneRequest extends Pick<ChangeRequest, 'parallel'> {
  /** A lab name, or the absolute path of a temporary lab's directory. */
  readonly target: { readonly name: string } | { readonly home: string };
  /** Absent to clone the lab as it is now. */
  readonly snapshot?: string | null | undefined;
  readonly diskOnly?: boolean | undefined;
  readonly keepClock?: boolean | undefined;
  readonly writableShares?: boolean | undefined;
}

export interface Cloned extends Change {
  /** The lab directory of the clone. */
  readonly home: string;
}

export function clone(request: CloneRequest, context: OperationContext): Promise<Result<Cloned>> {
  const { target, snapshot = null, diskOnly = false, keepClock = false, writableShares = false, parallel } = request;
  const options = { snapshot, diskOnly, keepClock, writableShares, parallel, signal: context.signal };
  return withPorts(context, async (source) => {
    const { cloneLab } = await import('../../engine/commands/clone.ts');
    const fill = async (ports: LabPorts): Promise<Result<Cloned>> => {
      const report = await cloneLab(source, ports, { ...options, isTemporary: 'home' in target });
      return report.ok ? ok({ report: report.value, scope: null, home: ports.layout.home }) : report;
    };
    if ('name' in target) {
      const { withNewLab } = await import('../new-lab.ts');
      return withNewLab(context, { name: target.name, project: context.selected?.project ?? null }, fill);
    }
    const ports = await context.portsOf({ ...target, name: null, project: null, selectedBy: 'home', manifest: null });
    return ports.ok ? fill(ports.value) : ports;
  });
}
