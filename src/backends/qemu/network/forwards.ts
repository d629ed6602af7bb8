// The port forwards of a running VM. TCP forwards go through the VM's relay, and QEMU listens for UDP and SSH itself.
// The relay takes over the SSH port of a VM that has an SSH route, and the UDP ports of a restricted VM with a gateway.
// A VM that Paddock 0.2 or earlier launched has no monitor for a relay, so QEMU serves all of its forwards.
import { setTimeout as sleep } from 'node:timers/promises';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import type { PortForward } from '../../../core/spec/spec.ts';
import { type LockCheck, runIfLockHeld } from '../../../core/state/permits.ts';
import { standardSshPort } from '../../../core/state/ssh-ports.ts';
import type { SshRoute, VmTarget, WantedForwards } from '../../../ports/backend.ts';
import {
  configureRelay,
  type RelayConfig,
  relayedForwards,
  relayedSshRoute,
  usesLoginFallback,
} from '../../relay/supervisor.ts';
import type { QemuHost } from '../files.ts';
import { type Monitor, queryRunState, withMonitor } from '../monitor/monitor.ts';
import {
  forwardRule,
  guestEndpoint,
  hasChardev,
  hasHumanMonitor,
  hostEndpoint,
  isTcp,
  readForwards,
  relayChardev,
} from '../monitor/replies.ts';
import { findSwitchNics } from './private-network.ts';

const qmpTimeoutMs = 5_000;
const maxRetries = 20;
const retryMs = 250;

/** Removes and adds forwards until the VM has exactly `ports` and its SSH forward. Idempotent. */
export function forwardPorts(
  target: VmTarget,
  { sshPort, sshRoute, login, ports, onConnectionsEnded }: WantedForwards,
  lock: LockCheck,
  host: QemuHost,
): Promise<Result<void>> {
  return withMonitor(target, qmpTimeoutMs, async (monitor) => {
    const listed = await queryQemuForwards(monitor, sshPort);
    if (!listed.ok) return listed;
    const { internal, usesRelay } = listed.value;
    const direct = [...listed.value.direct, ...listed.value.ssh];
    const ssh = usesRelay ? sshRoute : undefined;
    const routed = ssh?.guestPorts.map((port) => sshForward(sshPort, port)) ?? [];
    const isRestricted = findSwitchNics(target, host.processes).some(({ gateway }) => gateway === 'refused');
    const relaysUdp = isRestricted && ssh?.fallbackAddresses !== undefined;
    const relayed = usesRelay ? ports.filter((forward) => relaysUdp || isTcp(forward)) : [];
    const wanted = [...without(ports, relayed), ...(ssh ? [] : [sshForward(sshPort)])];
    const guestPorts = new Set([...relayed, ...routed].map(guestEndpoint));
    const unused = internal.filter((forward) => !guestPorts.has(guestEndpoint(forward)));
    for (const obsolete of [...without(direct, wanted), ...unused]) {
      const removed = await runHmpCommand(monitor, `hostfwd_remove management ${hostEndpoint(obsolete)}`);
      if (!removed.ok) return removed;
    }
    const config = { forwards: relayed, ssh, login, onConnectionsEnded };
    const served = usesRelay ? await relayPorts(target, config, lock, host) : ok(undefined);
    if (!served.ok) return served;
    for (const missing of without(wanted, direct)) {
      const added = await retryWhileBusy(target, () => addQemuForward(monitor, missing));
      if (!added.ok) return added;
    }
    return ok(undefined);
  });
}

/** Ends the relay first, because it would add its internal forwards again. */
export function closeForwards(target: VmTarget, lock: LockCheck, host: QemuHost): Promise<Result<void>> {
  return withMonitor(target, qmpTimeoutMs, async (monitor) => {
    const ended = await relayPorts(target, { forwards: [] }, lock, host);
    const info = ended.ok ? await runHmpCommand(monitor, 'info usernet') : ended;
    if (!info.ok) return info;
    for (const forward of readForwards(info.value)) {
      const removed = await runHmpCommand(monitor, `hostfwd_remove management ${hostEndpoint(forward)}`);
      if (!removed.ok) return removed;
    }
    return ok(undefined);
  });
}

/** Makes the VM's relay serve exactly these forwards. */
export function relayPorts(
  target: VmTarget,
  config: RelayConfig,
  lock: LockCheck,
  host: QemuHost,
): Promise<Result<void>> {
  return retryWhileBusy(target, async () => {
    const served = await runIfLockHeld(lock, () => configureRelay(target, config, lock, host));
    if (!served.ok) return served;
    const busySsh = config.ssh && !served.value.ssh ? [sshForward(config.ssh.hostPort)] : [];
    return ok([...busySsh, ...without(config.forwards, served.value.forwards)]);
  });
}

function sshForward(hostPort: number, guestPort = standardSshPort): PortForward {
  return { hostAddress: '127.0.0.1', hostPort, guestPort };
}

/** Lists the forwards that accept connections, except the one for SSH. Uses the monitor for queries. */
export async function listForwards(target: VmTarget, sshPort: number): Promise<Result<readonly PortForward[]>> {
  const query = (monitor: Monitor) => queryQemuForwards(monitor, sshPort);
  const listed = await withMonitor(target, qmpTimeoutMs, query, target.sockets.probe);
  if (!listed.ok) return listed;
  const { direct, usesRelay } = listed.value;
  return ok([...direct, ...(usesRelay ? await relayedForwards(target) : [])]);
}

export async function servedSshRoute(target: VmTarget, sshPort: number): Promise<SshRoute | 'direct' | 'closed'> {
  const route = await relayedSshRoute(target);
  if (route !== null) return route;
  const query = (monitor: Monitor) => queryQemuForwards(monitor, sshPort);
  const listed = await withMonitor(target, qmpTimeoutMs, query, target.sockets.probe);
  return listed.ok && listed.value.ssh.length === 0 ? 'closed' : 'direct';
}

/** QEMU lists an unanswered connection for 75 s, even if its client has given up. */
export async function unansweredPorts(target: VmTarget): Promise<readonly number[]> {
  if (await usesLoginFallback(target)) return [];
  const query = async (monitor: Monitor): Promise<Result<string>> => {
    const state = await queryRunState(monitor);
    return state.ok && state.value === 'running' ? runHmpCommand(monitor, 'info usernet') : ok('');
  };
  const info = await withMonitor(target, qmpTimeoutMs, query, target.sockets.probe);
  const unanswered = info.ok ? [...info.value.matchAll(/^\s*TCP\[SYN_SENT\](?:\s+\S+){4}\s+(\d+)\s/gmu)] : [];
  return unanswered.map(([, port]) => Number(port));
}

interface QemuForwards {
  readonly usesRelay: boolean;
  /** Empty if the relay has taken over the SSH port. */
  readonly ssh: readonly PortForward[];
  /** The user's forwards that QEMU serves itself. */
  readonly direct: readonly PortForward[];
  /** The loopback ports to which the relay connects. */
  readonly internal: readonly PortForward[];
}

async function queryQemuForwards(monitor: Monitor, sshPort: number): Promise<Result<QemuForwards>> {
  const chardevs = await monitor.run('query-chardev');
  if (!chardevs.ok) return chardevs;
  const info = await runHmpCommand(monitor, 'info usernet');
  if (!info.ok) return info;
  const usesRelay = hasChardev(chardevs.value, relayChardev);
  const listed = readForwards(info.value);
  const ssh = listed.filter((forward) => isTcp(forward) && forward.hostPort === sshPort);
  const all = without(listed, ssh);
  const internal = usesRelay ? all.filter(isTcp) : [];
  return ok({ usesRelay, ssh, internal, direct: without(all, internal) });
}

/** Returns the forward if its port is busy. */
async function addQemuForward(monitor: Monitor, forward: PortForward): Promise<Result<readonly PortForward[]>> {
  const output = await runHmpCommand(monitor, `hostfwd_add management ${forwardRule(forward)}`);
  // hostfwd_add prints nothing on success.
  return output.ok ? ok(output.value.trim() === '' ? [] : [forward]) : output;
}

/** `open` returns the busy forwards. Retries briefly, because another node of the lab may be about to release a port. */
async function retryWhileBusy(
  { name: node }: VmTarget,
  open: () => Promise<Result<readonly PortForward[]>>,
): Promise<Result<void>> {
  for (let retries = 0; ; retries += 1) {
    const opened = await open();
    if (!opened.ok) return opened;
    const [busy] = opened.value;
    if (busy === undefined) return ok(undefined);
    if (retries === maxRetries)
      return fail(failure('port_taken', { node, address: busy.hostAddress, port: busy.hostPort, holder: null }));
    await sleep(retryMs);
  }
}

function without(forwards: readonly PortForward[], excluded: readonly PortForward[]): readonly PortForward[] {
  const rules = new Set(excluded.map(forwardRule));
  return forwards.filter((forward) => !rules.has(forwardRule(forward)));
}

/** Port forwards have no QMP commands, so they go through the human monitor. */
async function runHmpCommand(monitor: Monitor, line: string): Promise<Result<string>> {
  const reply = await monitor.run('human-monitor-command', { 'command-line': line });
  if (reply.ok) return ok(typeof reply.value === 'string' ? reply.value : '');
  // The installed QEMU may be another build than the one that runs this VM.
  const isRefused = reply.failures.some(({ reason }) => reason === 'vm_refused');
  const commands = isRefused ? await monitor.run('query-commands') : reply;
  const isMissing = commands.ok && !hasHumanMonitor(commands.value);
  return isMissing ? fail(failure('human_monitor_missing', { node: monitor.node })) : reply;
}
