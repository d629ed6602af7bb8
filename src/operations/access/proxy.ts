// `proxy`: keeps a SOCKS proxy into the lab open while its nodes come and go. Takes no lock.
import { fail, failure, type Failure, ok, type Reason, type Result } from '../../core/errors/result.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { GuestAccess, LabOverview } from '../../engine/guests/guest-access.ts';

interface LabProxyRequest {
  /** Null tries the control node, then the others. */
  readonly node: string | null;
  /** 0 selects a free port. */
  readonly port: number;
  readonly signal: AbortSignal;
  /** Called again after each reconnection. */
  readonly onListening: (proxy: { readonly node: string; readonly port: number }) => Promise<void>;
}

const reconnectDelayMs = 1000;
const reconnectTimeoutMs = 10 * 60_000;
/** In these conditions, a node returns without being started again. */
const temporaryReasons: ReadonlySet<Reason> = new Set([
  'node_suspended',
  'vm_paused',
  'fault_active',
  'guest_not_ready',
  'remote_unreachable',
]);

/**
 * Runs until the signal aborts. Fails at once if no node accepts the first connection. After losing a connection, it
 * waits for a limited time as long as a node can be expected to return.
 */
export async function serveProxy(ports: GuestAccess, request: LabProxyRequest): Promise<Result<void>> {
  const port = await choosePort(ports, request.port);
  if (!port.ok) return port;
  const fixed = { ...request, port: port.value };
  let served = await serveThroughAnyNode(ports, fixed, await ports.overview());
  while (served.ok && !request.signal.aborted) served = await reconnect(ports, fixed);
  return request.signal.aborted ? ok(undefined) : served;
}

/** Succeeds once a new connection has served and ended, or the signal aborts. */
async function reconnect(ports: GuestAccess, request: LabProxyRequest): Promise<Result<void>> {
  const { clock, events } = ports;
  const deadlineMs = clock.monotonicMs() + reconnectTimeoutMs;
  for (let attempt = 1; ; attempt += 1) {
    await clock.sleep(reconnectDelayMs, request.signal);
    if (request.signal.aborted) return ok(undefined);
    // Another program may have taken the port since the last connection.
    const port = await choosePort(ports, request.port);
    if (!port.ok) return port;
    const before = await ports.overview();
    const served = await serveThroughAnyNode(ports, request, before);
    if (served.ok || clock.monotonicMs() >= deadlineMs) return served;
    const isTemporary = served.failures.some(({ reason }) => temporaryReasons.has(reason));
    if (!isTemporary && !isChanging(before, await ports.overview())) return served;
    const what = `${request.node ?? 'a node'} to accept the proxy again`;
    if (attempt === 1) events.emit({ kind: 'waiting', node: null, what, timeoutMs: reconnectTimeoutMs });
  }
}

/** A restore or a restart stops its nodes for a while. It may also have finished during the failed attempt. */
function isChanging(before: LabOverview, after: LabOverview): boolean {
  return after.hasOpenOperation || before.version !== after.version;
}

async function choosePort({ resources }: GuestAccess, port: number): Promise<Result<number>> {
  if (port === 0) return resources.freeLoopbackPort([]);
  const problem = await resources.checkPort('127.0.0.1', port);
  return problem === null ? ok(port) : fail(failure('proxy_port_unavailable', { port }));
}

async function serveThroughAnyNode(
  ports: GuestAccess,
  request: LabProxyRequest,
  { nodes }: LabOverview,
): Promise<Result<void>> {
  const { port, signal } = request;
  const failures: Failure[] = [];
  // Without any nodes, `findGuest` reports the reason.
  for (const node of request.node === null && nodes.length > 0 ? nodes : [request.node]) {
    const target = await ports.findGuest({ node, command: 'proxy', signal });
    const served = target.ok
      ? await ports.guest.proxy(target.value, {
          port,
          signal,
          onListening: () => request.onListening({ node: target.value.name, port }),
          onProhibited: () => {
            ports.events.emit({
              kind: 'warning',
              node: target.value.name,
              warning: warning('forwarding_prohibited', {}),
            });
          },
        })
      : target;
    if (served.ok || signal.aborted) return served;
    failures.push(...served.failures);
  }
  return fail(...failures);
}
