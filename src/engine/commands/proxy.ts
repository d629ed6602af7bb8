// `proxy`: keeps a SOCKS proxy into the lab open while its nodes come and go. Takes no lock.
import { fail, failure, type Failure, ok, type Reason, type Result } from '../../core/errors/result.ts';
import type { LabState } from '../../core/state/model.ts';
import { readBestEffortState } from '../inspect/state.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { findGuest, labHosts } from './access.ts';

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
/** A node in one of these conditions continues or finishes booting without being started again. */
const temporaryReasons: ReadonlySet<Reason> = new Set(['node_suspended', 'vm_paused', 'guest_not_ready']);

/**
 * Runs until the signal aborts. Fails at once if no node accepts the first connection. After losing a connection, it
 * waits for a limited time as long as a node can be expected to return.
 */
export async function serveProxy(ports: EnginePorts, request: LabProxyRequest): Promise<Result<void>> {
  const port = await choosePort(ports, request.port);
  if (!port.ok) return port;
  const fixed = { ...request, port: port.value };
  let served = await serveThroughAnyNode(ports, fixed, await readDocument(ports));
  while (served.ok && !request.signal.aborted) served = await reconnect(ports, fixed);
  return request.signal.aborted ? ok(undefined) : served;
}

/** Succeeds once a new connection has served and ended, or the signal aborts. */
async function reconnect(ports: EnginePorts, request: LabProxyRequest): Promise<Result<void>> {
  const { clock, events } = ports;
  const deadlineMs = clock.monotonicMs() + reconnectTimeoutMs;
  for (let attempt = 1; ; attempt += 1) {
    await clock.sleep(reconnectDelayMs, request.signal);
    if (request.signal.aborted) return ok(undefined);
    // Another program may have taken the port since the last connection.
    const port = await choosePort(ports, request.port);
    if (!port.ok) return port;
    const before = await readDocument(ports);
    const served = await serveThroughAnyNode(ports, request, before);
    if (served.ok || clock.monotonicMs() >= deadlineMs) return served;
    const isTemporary = served.failures.some(({ reason }) => temporaryReasons.has(reason));
    if (!isTemporary && !isChanging(before, await readDocument(ports))) return served;
    const what = `${request.node ?? 'a node'} to accept the proxy again`;
    if (attempt === 1) events.emit({ kind: 'waiting', node: null, what, timeoutMs: reconnectTimeoutMs });
  }
}

/** A restore or a restart stops its nodes for a while. It may also have finished during the failed attempt. */
function isChanging(before: LabState | null, after: LabState | null): boolean {
  return after?.operation?.status === 'open' || before?.version !== after?.version;
}

async function choosePort({ resources }: EnginePorts, port: number): Promise<Result<number>> {
  if (port === 0) return resources.freeLoopbackPort([]);
  const problem = await resources.checkPort('127.0.0.1', port);
  return problem === null ? ok(port) : fail(failure('proxy_port_unavailable', { port }));
}

async function serveThroughAnyNode(
  ports: EnginePorts,
  request: LabProxyRequest,
  state: LabState | null,
): Promise<Result<void>> {
  const { port, signal } = request;
  const failures: Failure[] = [];
  for (const node of request.node === null ? candidateNodes(state) : [request.node]) {
    const target = await findGuest(ports, { node, command: 'proxy', signal });
    const served = target.ok
      ? await ports.guest.proxy(target.value, {
          port,
          signal,
          onListening: () => request.onListening({ node: target.value.name, port }),
        })
      : target;
    if (served.ok || signal.aborted) return served;
    failures.push(...served.failures);
  }
  return fail(...failures);
}

/** Without any nodes, the single null entry lets `findGuest` report the reason. */
function candidateNodes(state: LabState | null): readonly (string | null)[] {
  const control = state?.lab?.control;
  const names = labHosts(state).map(({ name }) => name);
  return names.length === 0 ? [null] : names.toSorted((a, b) => Number(b === control) - Number(a === control));
}

async function readDocument(ports: EnginePorts): Promise<LabState | null> {
  const state = await readBestEffortState(ports);
  return state.ok ? state.value.state : null;
}
