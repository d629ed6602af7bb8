// The port forwards of a running VM. TCP forwards go through the VM's relay, and QEMU listens for UDP and SSH itself.
// The relay takes over the SSH port of a VM that has an SSH route, and the UDP ports of a restricted VM with a gateway.
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import { inventoryNetwork } from '../../../core/spec/nics.ts';
import type { PortForward } from '../../../core/spec/spec.ts';
import { relaySockets } from '../../../core/spec/vm.ts';
import { type LockCheck, runIfLockHeld } from '../../../core/state/permits.ts';
import { standardSshPort } from '../../../core/state/ssh-ports.ts';
import type { ForwardProblems, SshRoute, VmTarget, WantedForwards } from '../../../ports/backend.ts';
import { canUseSocketDirectory } from '../../process/runtime-files.ts';
import { briefly, isMissing, query } from '../../service-client/query.ts';
import { ensureService } from '../../service-client/supervisor.ts';
import { directoryOf, releaseVm, serveVm } from '../../service-client/vms.ts';
import type { RelayConfig, RelayState } from '../../service-protocol/relay.ts';
import type { QemuHost } from '../files.ts';
import { type Monitor, queryRunState, withMonitor } from '../monitor/monitor.ts';
import { forwardRule, guestEndpoint, hasHumanMonitor, hostEndpoint, isTcp, readForwards } from '../monitor/replies.ts';
import { findSwitchNics } from './private-network.ts';

const qmpTimeoutMs = 5_000;
const maxRetries = 20;
const retryMs = 250;

/** Removes and adds forwards until the VM has exactly `ports` and its SSH forward. Idempotent. */
export async function forwardPorts(
  target: VmTarget,
  { sshPort, sshRoute: ssh, login, ports }: WantedForwards,
  lock: LockCheck,
  host: QemuHost,
): Promise<Result<void>> {
  return withMonitor(target, qmpTimeoutMs, async (monitor) => {
    const listed = await queryQemuForwards(monitor, sshPort);
    if (!listed.ok) return listed;
    const direct = [...listed.value.direct, ...listed.value.ssh];
    const routed = ssh?.guestPorts.map((port) => sshForward(sshPort, port)) ?? [];
    const isRestricted = findSwitchNics(target, host.processes).some(({ gateway }) => gateway === 'refused');
    const relaysUdp = isRestricted && ssh?.fallbackAddresses !== undefined;
    const relayed = ports.filter((forward) => relaysUdp || isTcp(forward));
    const wanted = [...without(ports, relayed), ...(ssh ? [] : [sshForward(sshPort)])];
    const guestPorts = new Set([...relayed, ...routed].map(guestEndpoint));
    const unused = listed.value.internal.filter((forward) => !guestPorts.has(guestEndpoint(forward)));
    const removed = await removeQemuForwards(monitor, [...without(direct, wanted), ...unused]);
    if (!removed.ok) return removed;
    const served = await relayPorts(target, { forwards: relayed, ssh, login }, lock, host);
    if (!served.ok) return served;
    for (const missing of without(wanted, direct)) {
      const added = await retryWhileBusy(target, () => addQemuForward(monitor, missing));
      if (!added.ok) return added;
    }
    return ok(undefined);
  });
}

/** Releases the VM first, because its relay would add the internal forwards again. */
export function closeForwards(target: VmTarget, host: QemuHost): Promise<Result<void>> {
  return withMonitor(target, qmpTimeoutMs, async (monitor) => {
    const ended = await releaseVm(target, host);
    const info = ended.ok ? await runHmpCommand(monitor, 'info usernet') : ended;
    return info.ok ? removeQemuForwards(monitor, readForwards(info.value)) : info;
  });
}

/** Makes the VM's relay serve exactly these forwards. A VM that has never had any, nor an SSH route, has no relay. */
export async function relayPorts(
  target: VmTarget,
  wanted: Pick<RelayConfig, 'forwards' | 'ssh' | 'login'>,
  lock: LockCheck,
  host: QemuHost,
): Promise<Result<void>> {
  const { forwards, ssh } = wanted;
  if (forwards.length === 0 && !ssh && (await inspectRelay(target)) === 'none') return ok(undefined);
  const started = await ensureService(directoryOf(target), lock, host);
  if (!started.ok) return started;
  const config = { ...wanted, ...inventoryAccess(target, wanted, host) };
  return retryWhileBusy(target, async () => {
    const served = await runIfLockHeld(lock, () => serveVm(target, 'configureRelay', { config }));
    if (!served.ok) return served;
    const busySsh = ssh && !served.value.ssh ? [sshForward(ssh.hostPort)] : [];
    return ok([...busySsh, ...without(forwards, served.value.forwards)]);
  });
}

/** Empty unless the running VM routes through the gateway, from whose address the logins come. */
function inventoryAccess(
  target: VmTarget,
  { ssh, forwards }: RelayConfig,
  { processes }: QemuHost,
): Pick<RelayConfig, 'inventory' | 'datagrams'> {
  const address = ssh?.fallbackAddresses?.at(-1);
  const nic = findSwitchNics(target, processes).find(({ network }) => network === inventoryNetwork);
  if (address === undefined || nic?.gateway === undefined) return {};
  const [{ emulator }, sockets] = [nic, relaySockets(target.sockets)];
  const login = { nic: nic.socket, address, socket: sockets.login };
  const datagrams = { emulator, login: { ...login, socket: sockets.datagrams, protocol: 'udp' } } as const;
  return { inventory: { emulator, login }, ...(!forwards.every(isTcp) && { datagrams }) };
}

async function inspectRelay(target: VmTarget): Promise<RelayState | 'none' | 'unknown'> {
  const answer = await query(directoryOf(target), 'inspectRelay', { uuid: target.uuid }, briefly);
  if (answer.kind === 'answered') return answer.value ?? 'none';
  return isMissing(answer) ? 'none' : 'unknown';
}

export async function forwardProblems(target: VmTarget): Promise<ForwardProblems> {
  const { tunnel } = relaySockets(target.sockets);
  const relay = await inspectRelay(target);
  return {
    fullGuestPorts: typeof relay === 'string' ? [] : relay.fullPorts,
    ...(!canUseSocketDirectory(tunnel) && { unusableDirectory: dirname(tunnel) }),
  };
}

function sshForward(hostPort: number, guestPort = standardSshPort): PortForward {
  return { hostAddress: '127.0.0.1', hostPort, guestPort };
}

/** Lists the forwards that accept connections, except the one for SSH. Uses the monitor for queries. */
export async function listForwards(target: VmTarget, sshPort: number): Promise<Result<readonly PortForward[]>> {
  const ask = (monitor: Monitor) => queryQemuForwards(monitor, sshPort);
  const listed = await withMonitor(target, qmpTimeoutMs, ask, target.sockets.probe);
  if (!listed.ok) return listed;
  const relay = await inspectRelay(target);
  if (relay === 'unknown') return fail(failure('service_failed', { pid: null, detail: null }));
  return ok([...listed.value.direct, ...(relay === 'none' ? [] : relay.forwards)]);
}

export async function servedSshRoute(
  target: VmTarget,
  sshPort: number,
): Promise<SshRoute | 'direct' | 'closed' | 'unknown'> {
  const relay = await inspectRelay(target);
  if (relay === 'unknown') return relay;
  if (relay !== 'none' && relay.ssh !== null) return relay.ssh;
  const ask = (monitor: Monitor) => queryQemuForwards(monitor, sshPort);
  const listed = await withMonitor(target, qmpTimeoutMs, ask, target.sockets.probe);
  return listed.ok && listed.value.ssh.length === 0 ? 'closed' : 'direct';
}

/** QEMU lists an unanswered connection for 75 s, even if its client has given up. */
export async function unansweredPorts(target: VmTarget): Promise<readonly number[]> {
  const relay = await inspectRelay(target);
  if (relay === 'unknown' || (relay !== 'none' && relay.usesFallback)) return [];
  const ask = async (monitor: Monitor): Promise<Result<string>> => {
    const state = await queryRunState(monitor);
    return state.ok && state.value === 'running' ? runHmpCommand(monitor, 'info usernet') : ok('');
  };
  const info = await withMonitor(target, qmpTimeoutMs, ask, target.sockets.probe);
  const unanswered = info.ok ? [...info.value.matchAll(/^\s*TCP\[SYN_SENT\](?:\s+\S+){4}\s+(\d+)\s/gmu)] : [];
  return unanswered.map(([, port]) => Number(port));
}

interface QemuForwards {
  /** Empty if the relay has taken over the SSH port. */
  readonly ssh: readonly PortForward[];
  /** The user's forwards that QEMU serves itself. */
  readonly direct: readonly PortForward[];
  /** The loopback ports to which the relay connects. */
  readonly internal: readonly PortForward[];
}

async function queryQemuForwards(monitor: Monitor, sshPort: number): Promise<Result<QemuForwards>> {
  const info = await runHmpCommand(monitor, 'info usernet');
  if (!info.ok) return info;
  const listed = readForwards(info.value);
  const ssh = listed.filter((forward) => isTcp(forward) && forward.hostPort === sshPort);
  const all = without(listed, ssh);
  const internal = all.filter(isTcp);
  return ok({ ssh, internal, direct: without(all, internal) });
}

async function removeQemuForwards(monitor: Monitor, forwards: readonly PortForward[]): Promise<Result<void>> {
  for (const forward of forwards) {
    const removed = await runHmpCommand(monitor, `hostfwd_remove management ${hostEndpoint(forward)}`);
    if (!removed.ok) return removed;
  }
  return ok(undefined);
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
