// `tunnel`: mirrors the TCP forwards of a remote lab on this machine's loopback interface, as they come and go.
import { setTimeout as sleep } from 'node:timers/promises';
import { ok, type Result, usageError } from '../../core/errors/result.ts';
import type { OperationContext } from '../../lab/context.ts';
import { openTunnel, type Tunnel } from '../../lab/remote/adapters.ts';
import { type RemoteLab, requireSameLab } from '../../lab/remote/lab.ts';
import type { OpenForward } from '../access/port.ts';
import type { RequestOf } from '../call.ts';
import { callServer } from './call.ts';

const pollIntervalMs = 2000;
const maxRetryDelayMs = 15_000;
const reconnectTimeoutMs = 60 * 60_000;

/** Runs until the signal aborts. Fails at once if the first connection fails. */
export async function serveTunnel(
  lab: RemoteLab,
  request: RequestOf<'tunnel'>,
  context: OperationContext,
): Promise<Result<null>> {
  const { signal } = context;
  const list = async (): Promise<Result<readonly OpenForward[]>> => {
    const same = await requireSameLab(lab);
    return same.ok ? callServer(lab, 'open forwards', request, context) : same;
  };
  let forwards = await list();
  if (!forwards.ok) return forwards;
  const events = await lab.events();
  const note = (text: string): void => {
    events.emit({ kind: 'note', text });
  };
  for (const { node, guestPort } of forwards.value.filter(isUdp))
    note(`note: ${node}: ${guestPort}/udp is not tunneled, because SSH carries only TCP`);
  if (forwards.value.every(isUdp)) {
    return usageError('no TCP forward is open; add one to vm_ports and run up in this lab');
  }

  const tunnels = new Tunnels(lab, context, note);
  try {
    while (forwards.ok) {
      const mirrored = await tunnels.mirror(forwards.value.filter((forward) => !isUdp(forward)));
      if (!mirrored.ok) return mirrored;
      await pause(pollIntervalMs, signal);
      if (signal.aborted) return ok(null);
      forwards = await list();
      if (!isUnreachable(forwards)) continue;
      note(`the connection to ${lab.record.server} was lost; reconnecting`);
      forwards = await retry(list, signal);
      if (forwards.ok) note(`reconnected to ${lab.record.server}`);
    }
    return signal.aborted ? ok(null) : forwards;
  } finally {
    await tunnels.mirror([]);
  }
}

/** A refused login or host key is not retried. */
async function retry<T>(attempt: () => Promise<Result<T>>, signal: AbortSignal): Promise<Result<T>> {
  const deadlineMs = performance.now() + reconnectTimeoutMs;
  for (let delayMs = pollIntervalMs / 2; ; delayMs = Math.min(2 * delayMs, maxRetryDelayMs)) {
    await pause(delayMs, signal);
    const result = await attempt();
    if (!isUnreachable(result) || performance.now() > deadlineMs) return result;
  }
}

export class Tunnels {
  readonly #open = new Map<string, Tunnel>();
  /** A substitute port stays the same while its node restarts. */
  readonly #localPorts = new Map<string, number>();
  readonly #lab: RemoteLab;
  readonly #context: Pick<OperationContext, 'onTunnel'>;
  readonly #note: (text: string) => void;

  constructor(lab: RemoteLab, context: Pick<OperationContext, 'onTunnel'>, note: (text: string) => void) {
    this.#lab = lab;
    this.#context = context;
    this.#note = note;
  }

  /** Opens and closes tunnels until there is one for each forward. */
  async mirror(forwards: readonly OpenForward[]): Promise<Result<void>> {
    const wanted = new Map(forwards.map((forward) => [JSON.stringify(forward), forward]));
    for (const [key, tunnel] of this.#open) {
      if (wanted.has(key)) continue;
      tunnel.close();
      this.#open.delete(key);
    }
    for (const [key, forward] of wanted) {
      const opened = this.#open.has(key) ? ok(undefined) : await this.#add(key, forward);
      if (!opened.ok) return opened;
    }
    return ok(undefined);
  }

  /** The forward as this machine has it. Undefined if it has no tunnel. */
  localForward(forward: OpenForward): OpenForward | undefined {
    const tunnel = this.#open.get(JSON.stringify(forward));
    return tunnel && { ...forward, hostAddress: '127.0.0.1', hostPort: tunnel.localPort };
  }

  async #add(key: string, { node, hostAddress, hostPort, guestPort }: OpenForward): Promise<Result<void>> {
    const tunnel = await openTunnel(this.#lab.connection.access, {
      address: hostAddress === '0.0.0.0' ? '127.0.0.1' : hostAddress,
      port: hostPort,
      localPort: this.#localPorts.get(key) ?? hostPort,
      onError: (detail) => {
        this.#note(`${node}: cannot connect to port ${guestPort}: ${detail}`);
      },
    });
    if (!tunnel.ok) return tunnel;
    const { localPort } = tunnel.value;
    this.#open.set(key, tunnel.value);
    this.#localPorts.set(key, localPort);
    if (localPort !== hostPort)
      this.#note(`note: port ${hostPort} is not available on this machine; using ${localPort}`);
    await this.#context.onTunnel?.({ node, guestPort, serverPort: hostPort, localPort });
    return ok(undefined);
  }
}

function isUdp({ protocol }: OpenForward): boolean {
  return protocol === 'udp';
}

function isUnreachable(result: Result<unknown>): boolean {
  return !result.ok && result.failures.every(({ reason }) => reason === 'remote_unreachable');
}

async function pause(ms: number, signal: AbortSignal): Promise<void> {
  await sleep(ms, undefined, { signal }).catch(() => undefined);
}
