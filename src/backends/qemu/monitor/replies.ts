// Pure parsers for QEMU's output: QMP messages and replies, the port forward table and the process log.
// Reply parsers return null for a malformed reply.
import * as z from 'zod';
import { isRecord, parseJson } from '../../../core/base/schema.ts';
import { managementAddress, type PortForward } from '../../../core/spec/spec.ts';
import type { DiskStall, VmExitKind, VmExit } from '../../../core/spec/vm.ts';

/** One line from a QMP server. An `unreadable` line is not valid QMP. */
export type QmpMessage =
  | { readonly kind: 'greeting' }
  | { readonly kind: 'return'; readonly id: string | null; readonly value: unknown }
  | { readonly kind: 'error'; readonly id: string | null; readonly errorClass: string; readonly description: string }
  | { readonly kind: 'event'; readonly event: string; readonly data: unknown }
  | { readonly kind: 'unreadable'; readonly start: string };

/** Parses one line as specified in QEMU's docs/interop/qmp-spec. */
export function readQmpMessage(line: string): QmpMessage {
  const message = parseObject(line);
  if (message === null) return unreadable(line);
  const id = typeof message['id'] === 'string' ? message['id'] : null;
  if ('QMP' in message) return { kind: 'greeting' };
  if ('return' in message) return { kind: 'return', id, value: message['return'] };
  if (typeof message['event'] === 'string') return { kind: 'event', event: message['event'], data: message['data'] };
  const error = message['error'];
  if (!isRecord(error)) return unreadable(line);
  return { kind: 'error', id, errorClass: stringOrEmpty(error['class']), description: stringOrEmpty(error['desc']) };
}

function unreadable(line: string): QmpMessage {
  return { kind: 'unreadable', start: line.slice(0, 80) };
}

function parseObject(line: string): Record<string, unknown> | null {
  const value = parseJson(line);
  return isRecord(value) ? value : null;
}

function stringOrEmpty(value: unknown): string {
  return typeof value === 'string' ? value : '';
}

const uuidReply = z.object({ UUID: z.string() });
const nameReply = z.object({ name: z.string().optional() });
const statusReply = z.object({ status: z.string(), running: z.boolean() });
const cpusReply = z.array(z.unknown());
const blockStatsReply = z.array(z.object({ stats: z.object({ idle_time_ns: z.number().optional() }) }));
const memoryReply = z.object({ 'base-memory': z.number(), 'plugged-memory': z.number().optional() });

/** Parses the replies to `query-uuid` and `query-name`. */
export function readIdentity(
  uuid: unknown,
  name: unknown,
): { readonly uuid: string; readonly name: string | null } | null {
  const parsedUuid = uuidReply.safeParse(uuid);
  const parsedName = nameReply.safeParse(name);
  if (!parsedUuid.success || !parsedName.success) return null;
  return { uuid: parsedUuid.data.UUID.toLowerCase(), name: parsedName.data.name ?? null };
}

/** Parses the reply to `query-blockstats`, in which a disk that was never used has no idle time. */
export function readDiskIdleMs(reply: unknown): number | null {
  const times = blockStatsReply.safeParse(reply).data?.flatMap(({ stats }) => stats.idle_time_ns ?? []) ?? [];
  return times.length === 0 ? null : Math.min(...times) / 1e6;
}

/** The run state after a `stop` command. A VM that has never run is in `prelaunch` instead. */
export const pausedState = 'paused';

/** The run state after the VM's memory was saved. */
export const migratedState = 'postmigrate';

/** Parses `query-status`. */
export function readStatus(reply: unknown): { readonly status: string; readonly running: boolean } | null {
  return statusReply.safeParse(reply).data ?? null;
}

const commandsReply = z.lazy(() => z.array(z.object({ name: z.string() })));

/** Parses `query-commands`. Only a list that lacks the command proves its absence. */
export function hasHumanMonitor(reply: unknown): boolean {
  return commandsReply.safeParse(reply).data?.some(({ name }) => name === 'human-monitor-command') ?? true;
}

/** Parses `query-cpus-fast`. */
export function readCpuCount(reply: unknown): number | null {
  return cpusReply.safeParse(reply).data?.length ?? null;
}

/** Parses `query-memory-size-summary` into the sum of boot and hot-plugged memory. */
export function readMemoryBytes(reply: unknown): number | null {
  const summary = memoryReply.safeParse(reply).data;
  return summary === undefined ? null : summary['base-memory'] + (summary['plugged-memory'] ?? 0);
}

const chardevsReply = z.array(z.object({ label: z.string(), filename: z.string() }));

/** True if `query-chardev` lists this character device. */
export function hasChardev(reply: unknown, id: string): boolean {
  return (chardevsReply.safeParse(reply).data ?? []).some((entry) => entry.label === id);
}

/** True if `query-chardev` shows a client connected to this character device. */
export function hasClient(reply: unknown, id: string): boolean {
  const chardev = (chardevsReply.safeParse(reply).data ?? []).find((entry) => entry.label === id);
  return chardev !== undefined && !chardev.filename.startsWith('disconnected:');
}

/** A CPU slot, with the driver and properties that `device_add` needs to fill it. */
export interface CpuSlot {
  readonly type: string;
  readonly props: Readonly<Record<string, unknown>>;
  readonly isOccupied: boolean;
}

const slotsReply = z.array(
  z.object({ type: z.string(), props: z.record(z.string(), z.unknown()), 'qom-path': z.string().optional() }),
);

/** Parses `query-hotpluggable-cpus` into slots in the order in which to fill them. */
export function readCpuSlots(reply: unknown): readonly CpuSlot[] | null {
  const slots = slotsReply.safeParse(reply).data;
  if (slots === undefined) return null;
  // QEMU lists the highest slot first, but guests number their CPUs in ascending slot order.
  return slots
    .map((slot) => ({ type: slot.type, props: slot.props, isOccupied: slot['qom-path'] !== undefined }))
    .reverse();
}

/** A virtio-mem device. */
export interface MemoryDevice {
  /** The memory that the guest has actually plugged. */
  readonly sizeBytes: number;
  readonly maxBytes: number;
}

const devicesReply = z.array(
  z.object({
    type: z.string(),
    data: z.object({
      id: z.string().optional(),
      size: z.number(),
      'max-size': z.number().optional(),
    }),
  }),
);

/** Finds a virtio-mem device in `query-memory-devices`. */
export function readMemoryDevice(reply: unknown, id: string): MemoryDevice | null {
  const device = devicesReply
    .safeParse(reply)
    .data?.find((entry) => entry.data.id === id && entry.type === 'virtio-mem');
  if (device === undefined) return null;
  const { size, 'max-size': max = 0 } = device.data;
  return { sizeBytes: size, maxBytes: max };
}

/** An image that a VM has open. */
export interface LiveImage {
  readonly nodeName: string;
  readonly virtualSizeBytes: number;
}

const blockNodesReply = z.array(
  z.object({
    'node-name': z.string(),
    drv: z.string(),
    image: z.object({ filename: z.string(), 'virtual-size': z.number() }),
  }),
);

/** Finds the qcow2 node of a file in `query-named-block-nodes`. */
export function readLiveImage(reply: unknown, file: string): LiveImage | null {
  const nodes = blockNodesReply.safeParse(reply).data ?? [];
  const found = nodes.find((node) => node.drv === 'qcow2' && node.image.filename === file);
  return found === undefined ? null : { nodeName: found['node-name'], virtualSizeBytes: found.image['virtual-size'] };
}

/** True if `query-named-block-nodes` lists a node that QEMU may not write to. Reported since QEMU 10. */
export function hasInactiveNode(reply: unknown): boolean {
  return Array.isArray(reply) && reply.some((node) => isRecord(node) && node['active'] === false);
}

const blockReply = z.array(
  z.object({
    'io-status': z.string().optional(),
    inserted: z.object({ file: z.string() }).optional(),
  }),
);

/** Finds the first disk with an I/O error in `query-block`. */
export function readDiskStall(reply: unknown): DiskStall | null {
  const disks = blockReply.safeParse(reply).data ?? [];
  const stalled = disks.find((disk) => disk['io-status'] !== undefined && disk['io-status'] !== 'ok');
  if (stalled?.inserted === undefined) return null;
  return { file: stalled.inserted.file, noSpace: stalled['io-status'] === 'nospace' };
}

/** Parses the port forwards in `info usernet`, which prints the wildcard address as `*`. */
export function readForwards(text: string): readonly PortForward[] {
  return [...text.matchAll(/^\s*(TCP|UDP)\[HOST_FORWARD\]\s+\S+\s+(\S+)\s+(\d+)\s+(\S+)\s+(\d+)\s/gm)].map(
    ([, protocol, hostAddress = '', hostPort, guestAddress = managementAddress, guestPort]) => ({
      hostAddress: hostAddress === '*' ? '0.0.0.0' : hostAddress,
      hostPort: Number(hostPort),
      guestPort: Number(guestPort),
      ...([managementAddress, '0.0.0.0'].includes(guestAddress) ? {} : { guestAddress }),
      ...(protocol === 'UDP' ? { protocol: 'udp' as const } : {}),
    }),
  );
}

/** QEMU's file descriptors for the TCP sockets of its user networks. */
export interface TcpSockets {
  readonly all: readonly number[];
  /** The forwarded connections that the guest has not answered. */
  readonly unanswered: readonly number[];
}

/** Parses the TCP sockets in `info usernet`. */
export function readTcpSockets(text: string): TcpSockets {
  const rows = [...text.matchAll(/^\s*TCP\[(\w+)\]\s+(\d+)\s/gm)];
  return {
    all: rows.map(([, , descriptor]) => Number(descriptor)),
    unanswered: rows.filter(([, state]) => state === 'SYN_SENT').map(([, , descriptor]) => Number(descriptor)),
  };
}

/** Formats a rule for `hostfwd` and `hostfwd_add`. */
export function forwardRule(forward: PortForward): string {
  return `${hostEndpoint(forward)}-${forward.guestAddress ?? ''}:${forward.guestPort}`;
}

/** Formats the host half of a rule, which is the argument of `hostfwd_remove`. */
export function hostEndpoint({ hostAddress, hostPort, protocol }: Omit<PortForward, 'guestPort'>): string {
  return `${protocol ?? 'tcp'}:${hostAddress}:${hostPort}`;
}

/** Identifies the guest port that a forward leads to. */
export function guestEndpoint({ guestAddress, guestPort, protocol }: PortForward): string {
  return `${protocol ?? 'tcp'}:${guestAddress ?? managementAddress}:${guestPort}`;
}

export function isTcp({ protocol }: PortForward): boolean {
  return protocol === undefined;
}

/** The files left by an exited QEMU that show why it exited. */
export interface ExitEvidence {
  /** The end of QEMU's log, or null if it is unreadable. */
  readonly log: string | null;
  /** The end of the guest's console output, or null if it is unreadable. */
  readonly serialLog: string | null;
  /** QEMU deletes its sockets on a clean exit. */
  readonly hasSockets: boolean;
}

/** Written to QEMU's log before each launch. Existing logs contain this text, so it must not change. */
export const launchMarker = 'paddock: launches QEMU';

/** The trace event that logs the shutdown cause. A build without it only prints a warning. */
export const shutdownEvent = 'qemu_system_shutdown_request';

/** Numbers of QEMU's ShutdownCause, the same since 5.0; see qapi/run-state.json. */
const shutdownCauses: { readonly [reason: string]: VmExitKind } = {
  '2': 'by_monitor',
  '4': 'by_signal',
  '6': 'by_guest',
};

/**
 * virtiofsd shares the log. Lines of the C version start with a function name, those of the Rust version with a date.
 */
const virtiofsdLine = /^(?:(?:virtio|fv|lo|fuse|stop_all_queues)(?:_\w+)?:|\[\d{4}-)/u;

/** Without open file description locks, as on macOS, QEMU prints a warning whose second line has no prefix. */
const warningLine = /warning:|locks can be lost unexpectedly/u;

/** The lines that the most recently launched QEMU wrote to its log, without its warnings. */
export function lastRunLines(log: string | null): readonly string[] {
  const lines = (log ?? '').split('\n').map((line) => line.trim());
  return lines
    .slice(lines.lastIndexOf(launchMarker) + 1)
    .filter((line) => line !== '' && !virtiofsdLine.test(line) && !warningLine.test(line));
}

/** Finds why QEMU failed to load saved memory. Later errors are consequences of the first. */
export function parseLoadError(log: string | null): string | null {
  return lastRunLines(log)[0] ?? null;
}

/** Determines why the most recently launched QEMU exited. It must be proven gone. */
export function parseExitCause({ log, serialLog, hasSockets }: ExitEvidence): VmExit {
  const lastRun = lastRunLines(log);
  const signal = lastRun.findLast((line) => line.includes('terminating on signal'));
  if (signal !== undefined) return { kind: 'by_signal', output: signal };
  const event = lastRun.findLast((line) => line.includes(shutdownEvent));
  const kind = shutdownCauses[/reason=(\d+)/u.exec(event ?? '')?.[1] ?? ''];
  if (kind !== undefined) return { kind, output: null };
  if (hasSockets) return { kind: 'killed', output: lastRun.at(-1) ?? null };
  // Some builds, such as that of EL9, log no trace events.
  return { kind: /reboot: Power down\s*$/u.test(serialLog ?? '') ? 'by_guest' : 'unexplained', output: null };
}
