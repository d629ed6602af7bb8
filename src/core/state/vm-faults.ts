// The faults that belong to a running VM: a pause, and stalled, failing or slow disks.
import * as z from 'zod';
import { type Infer, positiveInt, text } from '../base/schema.ts';

/** `disk` is a mount path, the name of a raw disk, or `/`. */
export type VmFault = Infer<typeof vmFaultSchema>;
const vmFaultSchema = z.lazy(() =>
  z.discriminatedUnion('kind', [
    z.strictObject({ kind: z.literal('pause') }),
    z.strictObject({ kind: z.enum(['disk_stall', 'disk_errors']), disk: text }),
    z.strictObject({ kind: z.literal('disk_iops'), disk: text, iops: positiveInt }),
  ]),
);

export type DiskFault = Exclude<VmFault, { kind: 'pause' }>;

/** The record names a process, so the faults end with it, however it exits. */
export type VmFaultRecord = Infer<typeof vmFaultRecordSchema>;
export const vmFaultRecordSchema = z.lazy(() =>
  z.strictObject({ pid: positiveInt, startTime: text.nullable(), faults: z.array(vmFaultSchema) }),
);

export function describeVmFault(fault: VmFault): string {
  switch (fault.kind) {
    case 'pause':
      return 'the VM is paused';
    case 'disk_stall':
      return `disk ${fault.disk} is stalled`;
    case 'disk_errors':
      return `disk ${fault.disk} returns I/O errors`;
    case 'disk_iops':
      return `disk ${fault.disk} is limited to ${fault.iops} IOPS`;
  }
}
