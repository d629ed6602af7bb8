// `network capture`: writes the frames on a lab's networks as pcap. Locks only to replace a switch that cannot capture.
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import { networkMembers, selectNetwork } from '../../core/network/networks.ts';
import { pcapFileHeader } from '../../core/network/pcap.ts';
import { selectNodes } from '../../core/plan/desired.ts';
import { inventoryNetwork } from '../../core/spec/nics.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { hasOutdatedVm, switchConfig } from '../../engine/inspect/network.ts';
import { withLock } from '../../engine/runtime/lock.ts';
import { verifyState } from '../../engine/runtime/mutation.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import { restoreService } from '../../engine/runtime/service-repair.ts';
import type { CaptureBatch, CaptureFilter } from '../../ports/network.ts';

interface CaptureRequest extends CaptureFilter {
  readonly signal: AbortSignal;
  /** Receives the file header, then whole records. False means that the bytes were not written, and ends the capture. */
  readonly write: (bytes: Uint8Array) => Promise<boolean>;
}

export interface CaptureReport {
  /** The frames that were written. */
  readonly frames: number;
  /** The frames that are missing because the reader was too slow. */
  readonly dropped: number;
}

const command = 'network capture';
const reconnectDelayMs = 250;
const maxQueuedBytes = 16 * 1024 * 1024;
/** A write to the client of a remote lab costs a round trip, so waiting batches are joined up to this size. */
const maxWriteBytes = 1024 * 1024;

/** Runs until the signal aborts, the destination closes or the lab is purged. It outlasts a restart of the switch. */
export async function capture(ports: EnginePorts, request: CaptureRequest): Promise<Result<CaptureReport>> {
  const filter = await resolveFilter(ports, request);
  if (!filter.ok) return markNothingChanged(filter);
  const queue = new FrameQueue(request.write);
  const signal = AbortSignal.any([request.signal, queue.closed]);
  let isAttached = false;
  const attach = async (): Promise<boolean> => {
    const wasAttached = await ports.labSwitch.capture(filter.value, signal, (batch) => {
      if (!isAttached) ports.events.emit({ kind: 'note', text: `capturing ${describeFilter(filter.value)}` });
      isAttached = true;
      queue.add(batch);
    });
    isAttached = false;
    return wasAttached;
  };
  if (!(await attach())) {
    const replaced = await withLock(ports, { command, signal }, async (session) => {
      const restored = await restoreService(ports, session);
      return restored.ok ? ports.labSwitch.connect(session, switchConfig(ports, session.state)) : restored;
    });
    if (!replaced.ok) return replaced;
    await attach();
  }
  for (let isNewGap = true; !signal.aborted && (await labExists(ports)); ) {
    if (isNewGap) ports.events.emit({ kind: 'warning', node: null, warning: warning('capture_interrupted', {}) });
    await ports.clock.sleep(reconnectDelayMs, signal);
    isNewGap = await attach();
  }
  return ok(await queue.finish());
}

async function resolveFilter(ports: EnginePorts, request: CaptureFilter): Promise<Result<CaptureFilter>> {
  const verified = await verifyState(ports, await ports.store.read());
  if (!verified.ok) return verified;
  const state = verified.value;
  const lab = state?.lab ?? null;
  if (state === null || lab === null) return fail(failure('no_deployment', { command }));
  const existing = Object.values(state.nodes).filter(({ phase }) => phase !== 'destroyed');
  const selected = selectNodes(request.node === null ? null : [request.node], { nodes: existing, skipped: [] });
  if (!selected.ok) return selected;
  const node = selected.value?.[0] ?? null;
  const members = networkMembers(state);
  const named = request.network === null ? ok(null) : selectNetwork(request.network, [...members.keys()]);
  if (!named.ok) return named;
  const network = named.value;
  const networks = [...members]
    .filter(([name, nodes]) => (network ?? name) === name && (node === null || nodes.includes(node)))
    .map(([name]) => name);
  if (networks.length === 0) return usageError(`${String(node)}: no NIC on network ${String(network)}`);
  if (lab.runtime.network === 'bridge' && networks.includes(inventoryNetwork))
    return fail(failure('switch_required', { command }));
  if (hasOutdatedVm(ports, existing)) return fail(failure('network_outdated', {}));
  const isRunning = (await ports.labSwitch.inspect(switchConfig(ports, state))) !== null;
  return isRunning ? ok({ node, network }) : fail(failure('nothing_to_capture', {}));
}

function describeFilter({ node, network }: CaptureFilter): string {
  const networks = network === null ? 'all networks' : `network ${network}`;
  return `${node === null ? '' : `${node} `}on ${networks}; press Ctrl-C to stop`;
}

/** A state that cannot be read is no proof of a purge. */
async function labExists({ store }: EnginePorts): Promise<boolean> {
  const state = await store.read();
  return !state.ok || (state.value?.lab ?? null) !== null;
}

/** Accepts batches at any rate, and drops those that the destination has no time for. */
class FrameQueue {
  readonly #write: CaptureRequest['write'];
  readonly #closing = new AbortController();
  readonly #batches: CaptureBatch[] = [];
  readonly #counts = { frames: 0, dropped: 0 };
  #queuedBytes = 0;
  #writing: Promise<void> | null = null;
  #hasHeader = false;

  constructor(write: CaptureRequest['write']) {
    this.#write = write;
  }

  /** Aborts when the destination accepts no more. */
  get closed(): AbortSignal {
    return this.#closing.signal;
  }

  add(batch: CaptureBatch): void {
    const fits = this.#queuedBytes < maxQueuedBytes;
    this.#counts.dropped += batch.dropped + (fits ? 0 : batch.frames);
    if (!fits) return;
    this.#batches.push(batch);
    this.#queuedBytes += batch.records.length;
    this.#writing ??= this.#drain();
  }

  /** Even a capture that never reached the switch leaves a valid file. */
  async finish(): Promise<CaptureReport> {
    this.add({ records: new Uint8Array(), frames: 0, dropped: 0 });
    await this.#writing;
    return this.#counts;
  }

  async #drain(): Promise<void> {
    if (!this.#hasHeader) await this.#send(pcapFileHeader(), 0);
    this.#hasHeader = true;
    do {
      let size = 0;
      const end = this.#batches.findIndex(
        ({ records }, index) => (size += records.length) > maxWriteBytes && index > 0,
      );
      const batches = this.#batches.splice(0, end === -1 ? Infinity : end);
      const bytes = Buffer.concat(batches.map(({ records }) => records));
      await this.#send(
        bytes,
        batches.reduce((total, { frames }) => total + frames, 0),
      );
      this.#queuedBytes -= bytes.length;
    } while (this.#batches.length > 0);
    this.#writing = null;
  }

  async #send(bytes: Uint8Array, frames: number): Promise<void> {
    if (bytes.length === 0) return;
    if (this.closed.aborted || !(await this.#write(bytes))) this.#closing.abort();
    this.#counts[this.closed.aborted ? 'dropped' : 'frames'] += frames;
  }
}
