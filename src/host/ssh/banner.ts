// Detects a guest's SSH server by reading its banner from the forwarded port, which is much cheaper than running ssh.
import { connect } from 'node:net';
import type { Clock } from '../../ports/host.ts';
import { addAbortListener } from '../system/exec.ts';

/** QEMU closes an unanswered connection after 75 s, which would be mistaken for a response from the guest. */
const probeTimeoutMs = 60_000;
const minIntervalMs = 1000;
/** The interval between probes as a fraction of the elapsed time. */
const backoffFraction = 1 / 4;
/** QEMU drops a probe after a second unless the guest has an address, so a longer interval delays a fast boot. */
const acceleratedBootMs = 30_000;
/** The interval once the guest's network is up but its SSH server is not. */
const retryIntervalMs = 100;
/** QEMU listens for as long as it runs, so persistent refusals mean that it has exited. */
const maxRefusedMs = 2000;

/** `greeted`: a banner arrived. `closed`: the connection ended without one. `silent`: the probe timed out. */
type ProbeResult = 'greeted' | 'refused' | 'closed' | 'silent';

/** Explains each unsuccessful result to the user. */
export const probeFailureMessages = {
  refused: 'nothing is listening on its ssh port, so QEMU has exited',
  closed: 'its ssh port closes connections',
  silent: 'its ssh server has not responded yet',
} as const satisfies { readonly [A in Exclude<ProbeResult, 'greeted'>]: string };

interface WaitOptions {
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** `greeting` waits for the banner. `answer` also accepts `closed`, which shows that the guest's network is up. */
  readonly until: 'greeting' | 'answer';
  readonly isAccelerated?: boolean;
}

/**
 * Probes the port until a banner arrives, QEMU exits or the timeout expires. Returns the last result.
 *
 * QEMU's user network holds early connections for up to 75 s and delivers all of them, even abandoned ones, when the
 * guest's network comes up. Each costs the guest a process, and Dropbear rejects an address that has five. Probes
 * therefore back off, and they all stay open because any of them may get the response.
 */
export async function waitForBanner(port: number, options: WaitOptions): Promise<ProbeResult> {
  const { clock, timeoutMs } = options;
  const done = new AbortController();
  const signal = AbortSignal.any([options.signal, done.signal]);
  const start = clock.monotonicMs();
  const steadyMs = options.isAccelerated === true ? acceleratedBootMs : 0;
  const probes: Promise<void>[] = [];
  const networkUp = new AbortController();
  let last: ProbeResult = 'silent';
  let notRefusedAt = start;
  const onResult = (result: ProbeResult): void => {
    if (signal.aborted) return;
    last = result;
    if (result !== 'refused') notRefusedAt = clock.monotonicMs();
    if (result === 'closed') networkUp.abort();
    if (result === 'closed' && options.until === 'answer') done.abort();
    if (result === 'greeted' || clock.monotonicMs() - notRefusedAt > maxRefusedMs) done.abort();
  };
  for (let elapsedMs = 0; !signal.aborted && elapsedMs < timeoutMs; elapsedMs = clock.monotonicMs() - start) {
    const probe = probeBanner(port, Math.min(probeTimeoutMs, timeoutMs - elapsedMs), signal).then(onResult);
    probes.push(probe);
    if (!networkUp.signal.aborted) {
      await clock.sleep(
        Math.max(minIntervalMs, (elapsedMs - steadyMs) * backoffFraction),
        AbortSignal.any([signal, networkUp.signal]),
      );
    }
    // Every probe now reaches the guest, so send one at a time. Concurrent probes would overload a slow guest,
    // and sshd starts dropping connections at ten.
    if (networkUp.signal.aborted) await probe;
    if (networkUp.signal.aborted) await clock.sleep(retryIntervalMs, signal);
  }
  await Promise.all(probes);
  return last;
}

/** QEMU accepts connections before the guest has a network, so only the banner proves that a server is running. */
function probeBanner(port: number, timeoutMs: number, signal: AbortSignal): Promise<ProbeResult> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port });
    let received = '';
    const finish = (result: ProbeResult): void => {
      clearTimeout(timer);
      removeAbortListener();
      // QEMU passes a reset on, so the server drops an abandoned probe before it starts a costly key exchange.
      if (result === 'silent' && socket.readyState === 'open') socket.resetAndDestroy();
      else socket.destroy();
      resolve(result);
    };
    const onAbort = (): void => {
      finish('silent');
    };
    const timer = setTimeout(finish, timeoutMs, 'silent');
    const removeAbortListener = addAbortListener(signal, onAbort);
    if (signal.aborted) onAbort();
    socket.setEncoding('latin1');
    socket.on('data', (text: string) => {
      received = (received + text).slice(0, 8);
      if (received.startsWith('SSH-')) finish('greeted');
    });
    socket.on('error', (error: NodeJS.ErrnoException) => {
      finish(error.code === 'ECONNREFUSED' ? 'refused' : 'closed');
    });
    socket.on('close', () => {
      finish('closed');
    });
  });
}
