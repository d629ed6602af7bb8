// Starts, inspects and stops the switch and the uplinks of a lab. The contract is documented in ports/network.ts.
import { existsSync } from 'node:fs';
import { connect } from 'node:net';
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import pLimit from 'p-limit';
import { ok, type Result } from '../../core/errors/result.ts';
import type { TapState } from '../../core/network/bridge.ts';
import { gatewayNetdev } from '../../core/network/gateway.ts';
import { hostDevice, hostDeviceState } from '../../core/network/host-link.ts';
import type { SwitchStatus } from '../../core/report/reports.ts';
import { isIpv6 } from '../../core/spec/addresses.ts';
import { inventoryNetwork } from '../../core/spec/nics.ts';
import { adviseOnCrash } from '../../core/spec/vm.ts';
import { type LockCheck, runIfLockHeld } from '../../core/state/permits.ts';
import type {
  CaptureBatch,
  CaptureFilter,
  ConnectPurpose,
  HostNetwork,
  LabSwitch,
  SwitchConfig,
  SwitchObservation,
} from '../../ports/network.ts';
import { poll } from '../process/poll.ts';
import { readLogTail } from '../process/runtime-files.ts';
import { terminate } from '../process/terminate.ts';
import { findSwitchNics, flushTransmitQueue, isOutdatedVm } from '../qemu/network/private-network.ts';
import { findServices } from '../service-client/processes.ts';
import { briefly, isMissing, query, resultOf } from '../service-client/query.ts';
import { ensureService, inspectService, type ServiceHost, stopServiceIfUnused } from '../service-client/supervisor.ts';
import { serviceBuild, serviceSocket } from '../service-protocol/calls.ts';
import { readBatches } from '../service-protocol/capture.ts';
import { encodeMessage } from '../service-protocol/messages.ts';
import { readRefusalLog } from '../service-protocol/refusal-log.ts';
import { type PortConfig, type SwitchState, usesGateway } from '../service-protocol/switch.ts';
import { changeCarriers, type Link, planCarriers } from './carriers.ts';
import {
  findUplinks,
  isUplinkComplete,
  launchUplink,
  tapNetdev,
  type Uplink,
  uplinkFiles,
  uplinkKinds,
  type UplinkLaunch,
  uplinkPort,
} from './uplink.ts';

const replyTimeoutMs = 3_000;
const linkTimeoutMs = 1_000;

export interface SwitchHost extends ServiceHost {
  readonly hostNetwork: HostNetwork;
  /** The lab's runtime directory. */
  readonly directory: string;
}

interface ConnectRequest extends SwitchConfig {
  readonly purpose: ConnectPurpose;
}

interface CaptureRequest {
  readonly filter: CaptureFilter;
  readonly signal: AbortSignal;
  readonly onBatch: (batch: CaptureBatch) => void;
}

export function createLabSwitch(host: SwitchHost): LabSwitch {
  // Nodes start and stop in parallel, but share one switch.
  const serialize = pLimit(1);
  return {
    isOutdated: (vm) => isOutdatedVm(vm, host.processes),
    inspect: (config) => inspectSwitch(config, host),
    connect: (lock, config, purpose) =>
      serialize(() => runIfLockHeld(lock, () => connectLinks({ ...config, purpose }, lock, host))),
    stopIfUnused: (lock, config) =>
      serialize(async () => {
        if (findLinks(config, host).length > 0) return ok(undefined);
        const stopped = await stopUplinks(host.directory, lock, host);
        return stopped.ok ? stopServiceIfUnused(host.directory, lock, host) : stopped;
      }),
    async probe({ vm, ...connections }) {
      const nic = findSwitchNics(vm, host.processes).find(({ network }) => network === inventoryNetwork);
      if (nic !== undefined) await query(host.directory, 'probe', { ...connections, nic: nic.socket }, briefly);
    },
    capture: (filter, signal, onBatch) => capture({ filter, signal, onBatch }, host),
    async readRefusals(logs) {
      await query(host.directory, 'inspect', {}, briefly);
      return logs.map(readRefusalLog);
    },
  };
}

function findLinks({ members }: SwitchConfig, { processes }: SwitchHost): readonly Link[] {
  return members.flatMap((member) =>
    findSwitchNics(member.vm, processes).map(({ socket, netdev, network, emulator, gateway }) => ({
      ...member,
      netdev,
      network,
      emulator,
      port: {
        socket,
        ...(network === inventoryNetwork ? gateway && { gateway } : { network }),
        ...(network === inventoryNetwork && gateway === 'refused' && { filter: member.filter }),
        ...member.conditionsOn(network),
      },
    })),
  );
}

async function inspectSwitch(config: SwitchConfig, host: SwitchHost): Promise<SwitchObservation | null> {
  const links = findLinks(config, host);
  if (links.length === 0) return null;
  const linksIn = async (
    reply: SwitchState | null,
    directory: string,
  ): Promise<Omit<SwitchStatus, 'state' | 'pid'>> => ({
    pending: pendingNodes(links, reply),
    ...(config.hostSubnet !== null && {
      hostConnected:
        hasUplink(reply, { kind: 'host', directory }) && (await tapState(config.hostSubnet, host)) === 'connected',
    }),
    ...(await inspectGateway(links, { reply, directory }, host)),
  });
  for (const directory of runtimeDirectories(links, host)) {
    const { state, pid, network: reply = null } = await inspectService(directory, host);
    if (state === 'not_running') continue;
    return {
      state: state === 'former' ? 'outdated' : state,
      pid,
      ...(reply !== null && isStale(reply, config) && { isStale: true }),
      ...(await linksIn(reply, directory)),
    };
  }
  return { state: 'not_running', pid: null, ...(await linksIn(null, host.directory)) };
}

function isStale({ hosts, ports }: SwitchState, config: SwitchConfig): boolean {
  if (config.hosts && !isDeepStrictEqual(hosts, config.hosts)) return true;
  const gateway = ports.find((port) => port.gateway === 'self');
  if (gateway === undefined || config.serverAddresses === undefined) return false;
  return !isDeepStrictEqual(gateway.blocked ?? [], blockedAddresses(config));
}

/** The gateway has no IPv6. */
function blockedAddresses({ serverAddresses = [] }: SwitchConfig): readonly string[] {
  return serverAddresses.filter((address) => !isIpv6(address));
}

function pendingNodes(links: readonly Link[], reply: SwitchState | null): readonly string[] {
  const connected = new Map(reply?.ports.map(({ node: _, ...port }) => [port.socket, port]));
  const pending = links.filter(({ port }) => !isDeepStrictEqual(connected.get(port.socket), port));
  return [...new Set(pending.map(({ vm }) => vm.name))];
}

async function inspectGateway(
  links: readonly Link[],
  { reply, directory }: { readonly reply: SwitchState | null; readonly directory: string },
  { processes }: SwitchHost,
): Promise<Pick<SwitchStatus, 'gateway' | 'gatewayAdvice'>> {
  const nodes = gatewayClients(links);
  if (nodes.length === 0) return {};
  const uplink = { kind: 'gateway', directory } as const;
  const connected = hasUplink(reply, uplink) && (await isUplinkComplete(uplink, processes));
  const pid = findUplinks(uplink, processes)[0]?.pid ?? null;
  const gatewayAdvice = pid === null ? adviseOnCrash(readLogTail(uplinkFiles(uplink).log) ?? '') : '';
  return { gateway: { connected, pid, nodes }, ...(gatewayAdvice !== '' && { gatewayAdvice }) };
}

function gatewayClients(links: readonly Link[]): readonly string[] {
  return [...new Set(links.filter(({ port }) => usesGateway(port)).map(({ vm }) => vm.name))];
}

function hasUplink(reply: SwitchState | null, uplink: Uplink): boolean {
  return reply?.ports.some(({ socket }) => socket === uplinkFiles(uplink).socket) === true;
}

async function tapState(subnet: string, { hostNetwork }: SwitchHost): Promise<TapState> {
  const devices = await hostNetwork.inspect();
  return devices.ok ? hostDeviceState(devices.value, subnet) : 'missing';
}

/** If the lab directory was moved, running VMs and their switch still use the previous runtime directory. */
function runtimeDirectories(links: readonly Link[], { directory }: SwitchHost): readonly string[] {
  return [...new Set([directory, ...links.map(({ port }) => dirname(port.socket))])];
}

async function connectLinks(config: ConnectRequest, lock: LockCheck, host: SwitchHost): Promise<Result<void>> {
  const wanted = findLinks(config, host);
  const [first] = wanted;
  if (first === undefined) return ok(undefined);
  const { directory } = host;
  const started = await ensureService(directory, lock, host);
  if (!started.ok) return started;
  const { purpose } = config;
  const uplinks = await wantedUplinks(config, wanted, host);
  const inspected = resultOf(await query(directory, 'inspect', {}), directory, host);
  if (!inspected.ok) return inspected;
  const current = inspected.value.network;
  let links = planCarriers(wanted, current, purpose);
  const ports = (): readonly PortConfig[] => [
    ...links.map(({ port, vm }) => ({ ...port, node: vm.name })),
    ...uplinks.map((uplink) => uplinkPort(uplink, blockedAddresses(config))),
  ];
  const configure = async (): Promise<Result<SwitchState>> =>
    resultOf(await query(directory, 'configureSwitch', { ports: ports(), hosts: config.hosts ?? {} }), directory, host);
  const taken = current === null ? await takeOver(links, lock, host) : ok(undefined);
  if (!taken.ok) return taken;
  const configured = await configure();
  if (!configured.ok) return configured;
  const carriers = await changeCarriers(links, purpose);
  ({ links } = carriers);
  const apply = (kind: Uplink['kind']): Promise<Result<void>> => {
    const uplink = uplinks.find((each) => each.kind === kind);
    if (uplink === undefined) return stopUnusedUplink({ kind, directory }, lock, host);
    return ensureUplink({ ...uplink, emulator: first.emulator, reconnect: configure }, lock, host);
  };
  const linked = { gateway: await apply('gateway'), host: await apply('host') };
  const isComplete = (reply: SwitchState): boolean =>
    pendingNodes(links, reply).length === 0 && uplinks.every((each) => !linked[each.kind].ok || hasUplink(reply, each));
  // The switch keeps retrying a link that takes longer, and `inspect` reports it meanwhile.
  let last = configured as Result<SwitchState>;
  await poll(async () => !(last = await configure()).ok || isComplete(last.value), linkTimeoutMs);
  if (!last.ok) return last;
  if (purpose === 'carrier') return carriers.result;
  if (purpose === 'gateway') return linked.gateway;
  return purpose === 'host link' ? linked.host : ok(undefined);
}

/** Frees the VMs from an earlier switch. Its uplinks end with it, so that the new switch finds them without waiting frames. */
async function takeOver(links: readonly Link[], lock: LockCheck, host: SwitchHost): Promise<Result<void>> {
  for (const directory of runtimeDirectories(links, host)) {
    // The service of a lab that was moved keeps its relays, because no other can reach the monitors of those VMs.
    const answer =
      directory === host.directory ? null : await query(directory, 'configureSwitch', { ports: [], hosts: {} });
    const mustEnd = answer !== null && isMissing(answer);
    const freed = answer === null || mustEnd ? ok(undefined) : resultOf(answer, directory, host);
    if (!freed.ok) return freed;
    const found = mustEnd ? findServices(directory, host.processes) : [];
    const ended = await terminate({ found, files: [] }, lock, host.processes);
    const stopped = ended.ok ? await stopUplinks(directory, lock, host) : ended;
    if (!stopped.ok) return stopped;
  }
  const orphaned = new Set(links.filter(({ isStarting }) => !isStarting).map(({ vm }) => vm));
  await Promise.all(Array.from(orphaned, flushTransmitQueue));
  return lock.stillOwned();
}

interface WantedUplink extends Uplink {
  readonly netdev: object;
  readonly isWorking: () => Promise<boolean>;
}

async function wantedUplinks(
  { hostSubnet }: SwitchConfig,
  links: readonly Link[],
  host: SwitchHost,
): Promise<readonly WantedUplink[]> {
  const { directory, processes } = host;
  const uplinks: WantedUplink[] = [];
  if (hostSubnet !== null && (await tapState(hostSubnet, host)) !== 'missing') {
    // A link cannot use a device that was deleted and created again.
    const isWorking = async (): Promise<boolean> => (await tapState(hostSubnet, host)) === 'connected';
    uplinks.push({ kind: 'host', directory, netdev: tapNetdev(hostDevice(hostSubnet).device), isWorking });
  }
  if (gatewayClients(links).length > 0) {
    const gateway = { kind: 'gateway', directory } as const;
    uplinks.push({ ...gateway, netdev: gatewayNetdev, isWorking: () => isUplinkComplete(gateway, processes) });
  }
  return uplinks;
}

async function ensureUplink(
  uplink: WantedUplink & UplinkLaunch,
  lock: LockCheck,
  host: SwitchHost,
): Promise<Result<void>> {
  const isRunning = existsSync(uplinkFiles(uplink).socket) && findUplinks(uplink, host.processes).length > 0;
  if (isRunning && (await uplink.isWorking())) return ok(undefined);
  const stopped = await stopUplink(uplink, lock, host);
  return stopped.ok ? launchUplink(uplink) : stopped;
}

/** A lab that never had the uplink need not search the process table for it. */
async function stopUnusedUplink(uplink: Uplink, lock: LockCheck, host: SwitchHost): Promise<Result<void>> {
  return existsSync(uplinkFiles(uplink).log) ? stopUplink(uplink, lock, host) : ok(undefined);
}

function stopUplink(uplink: Uplink, lock: LockCheck, host: SwitchHost): Promise<Result<void>> {
  const files = Object.values(uplinkFiles(uplink));
  return terminate({ found: findUplinks(uplink, host.processes), files }, lock, host.processes);
}

async function stopUplinks(directory: string, lock: LockCheck, host: SwitchHost): Promise<Result<void>> {
  for (const kind of uplinkKinds) {
    const stopped = await stopUnusedUplink({ kind, directory }, lock, host);
    if (!stopped.ok) return stopped;
  }
  return ok(undefined);
}

async function capture({ filter, signal, onBatch }: CaptureRequest, { directory }: SwitchHost): Promise<boolean> {
  const answer = await query(directory, 'inspect', {});
  if (answer.kind !== 'answered' || answer.value.network === null) return false;
  const socket = connect({ path: serviceSocket(directory) }).on('error', () => undefined);
  const value = { ...filter, network: filter.network === inventoryNetwork ? '' : filter.network };
  socket.write(encodeMessage({ protocol: serviceBuild(), name: 'capture', value }));
  readBatches(socket, onBatch);
  // The switch answers with the rest of its backlog and the last count of dropped frames.
  const stop = (): void => {
    socket.end().setTimeout(replyTimeoutMs, () => socket.destroy());
  };
  if (signal.aborted) stop();
  signal.addEventListener('abort', stop);
  await new Promise((resolve) => socket.on('close', resolve));
  signal.removeEventListener('abort', stop);
  return true;
}
