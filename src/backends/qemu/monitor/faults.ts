// Injects faults into a running VM. They sit above the qcow2 layer, so an image's own metadata never meets one.
import * as z from 'zod';
import { ok, type Result } from '../../../core/errors/result.ts';
import type { DiskFault } from '../../../core/state/vm-faults.ts';
import type { VmFaultSettings, VmTarget } from '../../../ports/backend.ts';
import { type Monitor, query, refused, withMonitor } from './monitor.ts';

/** A change waits for the requests that the disk has queued. */
const qmpTimeoutMs = 60_000;
const filterPrefix = 'errors-';
/** EIO. With ENOSPC, QEMU would pause the VM instead of reporting the error. */
const errno = 5;
/** Flushes pass, so that earlier writes still reach the file. */
const failingRequests = ['read', 'write', 'write-zeroes', 'discard'];
const noLimits = { bps: 0, bps_rd: 0, bps_wr: 0, iops: 0, iops_rd: 0, iops_wr: 0 };

const mediumReply = z.object({ 'node-name': z.string(), bps: z.number(), iops: z.number() });
const drivesReply = z.array(z.object({ qdev: z.string().optional(), inserted: mediumReply.optional() }));
const nodesReply = z.array(z.object({ 'node-name': z.string() }));

interface Drive extends z.infer<typeof mediumReply> {
  /** The device's path in QEMU's object tree. */
  readonly path: string;
  readonly serial: string;
}

type Command = readonly [name: string, args: object];

export function setFaults(target: VmTarget, { disks, runState }: VmFaultSettings): Promise<Result<void>> {
  return withMonitor(target, qmpTimeoutMs, async (monitor) => {
    const drives = await queryDrives(monitor);
    if (!drives.ok) return drives;
    const absent = [...disks].find(([serial]) => drives.value.every((drive) => drive.serial !== serial));
    if (absent !== undefined) return refused(monitor, 'query-block', `the VM has no disk ${absent[1].disk}`);
    const nodes = await query(monitor, nodesReply, 'query-named-block-nodes', { flat: true });
    if (!nodes.ok) return nodes;
    const nodeNames = nodes.value.map((node) => node['node-name']);
    const commands = drives.value.flatMap((drive) => {
      const fault = disks.get(drive.serial);
      return [...filterCommands(drive, fault, nodeNames), ...throttleCommands(drive, fault)];
    });
    if (runState !== 'unchanged') commands.push([runState === 'paused' ? 'stop' : 'cont', {}]);
    for (const [name, args] of commands) {
      const reply = await monitor.run(name, args);
      // In a QEMU without the human monitor, a stall begins one request later.
      if (!reply.ok && name !== 'human-monitor-command') return reply;
    }
    return ok(undefined);
  });
}

async function queryDrives(monitor: Monitor): Promise<Result<readonly Drive[]>> {
  const listed = await query(monitor, drivesReply, 'query-block');
  if (!listed.ok) return listed;
  const drives: Drive[] = [];
  for (const { qdev: path, inserted } of listed.value) {
    if (inserted === undefined || path?.endsWith('/virtio-backend') !== true) continue;
    const serial = await query(monitor, z.string(), 'qom-get', { path, property: 'serial' });
    if (!serial.ok) return serial;
    drives.push({ ...inserted, path, serial: serial.value });
  }
  return ok(drives);
}

/** An interrupted change can have left a filter that exists but is not attached. */
function filterCommands(drive: Drive, fault: DiskFault | undefined, nodeNames: readonly string[]): readonly Command[] {
  const image = drive['node-name'].replace(filterPrefix, '');
  const filter = filterPrefix + image;
  const top = fault?.kind === 'disk_errors' ? filter : image;
  const commands: Command[] = [];
  if (top === filter && !nodeNames.includes(filter)) {
    const rules = failingRequests.map((iotype) => ({ event: 'none', iotype, errno }));
    const node = { driver: 'blkdebug', 'node-name': filter, image, discard: 'unmap', 'inject-error': rules };
    commands.push(['blockdev-add', node]);
  }
  if (drive['node-name'] !== top) commands.push(['qom-set', { path: drive.path, property: 'drive', value: top }]);
  if (top === image && nodeNames.includes(filter)) commands.push(['blockdev-del', { 'node-name': filter }]);
  return commands;
}

/** A stall is a limit of one byte per second. */
function throttleCommands({ path: id, ...drive }: Drive, fault: DiskFault | undefined): readonly Command[] {
  const bps = fault?.kind === 'disk_stall' ? 1 : 0;
  const iops = fault?.kind === 'disk_iops' ? fault.iops : 0;
  const commands: Command[] = [];
  if (drive.bps !== bps || drive.iops !== iops) {
    // Removing the old limit releases the requests that wait for it.
    if (drive.bps + drive.iops > 0) commands.push(['block_set_io_throttle', { id, ...noLimits }]);
    if (bps + iops > 0) commands.push(['block_set_io_throttle', { id, ...noLimits, bps, iops }]);
  }
  // QEMU lets the first request pass. This read takes its place, and uses up the allowance of 12 days.
  if (bps > 0) commands.push(['human-monitor-command', { 'command-line': `qemu-io -d ${id} "aio_read -q 0 1M"` }]);
  return commands;
}
