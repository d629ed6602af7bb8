// Carries out the calls of service-protocol/calls.ts.
import type { Socket } from 'node:net';
import pLimit from 'p-limit';
import type { Uuid } from '../../core/base/primitives.ts';
import type { PortForward } from '../../core/spec/spec.ts';
import { appendPrivateLog } from '../process/runtime-files.ts';
import { openQmp, type QmpClient } from '../qemu/monitor/qmp.ts';
import { isTcp } from '../qemu/monitor/replies.ts';
import type { Calls, RequestOf, ResultOf, VmAccess } from '../service-protocol/calls.ts';
import type { SwitchState } from '../service-protocol/switch.ts';
import { messageOf, type ProblemLog, problemLog } from './common/problem-log.ts';
import { Relay } from './relay/relay.ts';
import { Capture } from './switch/capture.ts';
import { probeFrames } from './switch/datagram-frames.ts';
import { LearningSwitch } from './switch/learning-switch.ts';
import { NameTable } from './switch/names.ts';
import { Watchdogs } from './switch/watchdog.ts';
import { WatcherThread } from './watcher/thread.ts';

const monitorTimeoutMs = 10_000;

interface Vm {
  readonly monitor: QmpClient;
  /** A client sees only a reset, so the cause goes to QEMU's log. */
  readonly log: ProblemLog;
  relay?: Relay;
  watcher?: WatcherThread | undefined;
  /** The TCP forwards that the relay was asked to serve. */
  forwards: readonly PortForward[];
}

type Reply<Name extends keyof Calls> = Promise<ResultOf<Name>>;

export class Service implements Omit<Calls, 'capture'> {
  readonly #names = new NameTable();
  readonly #network = new LearningSwitch(Math.random, this.#names);
  readonly #watchdogs = new Watchdogs();
  readonly #vms = new Map<Uuid, Vm>();
  /** The changes to one VM take turns. A VM that does not answer delays no other. */
  readonly #turns = new Map<Uuid, ReturnType<typeof pLimit>>();
  #isSwitchConfigured = false;

  get hasVms(): boolean {
    const isVm = ({ state, config }: LearningSwitch['ports'][number]): boolean =>
      state !== 'down' && config.hostMonitor === undefined;
    return this.#isServing() || this.#network.ports.some(isVm);
  }

  saveLogs(): void {
    this.#network.saveLogs();
  }

  reconnect(): void {
    this.#network.reconnect();
    for (const { config } of this.#network.ports)
      if (config.hostMonitor !== undefined) this.#watchdogs.watch(config.hostMonitor);
  }

  inspect(): ResultOf<'inspect'> {
    this.saveLogs();
    const vms = [...this.#vms];
    return {
      pid: process.pid,
      network: this.#isSwitchConfigured ? this.#switchState() : null,
      relayed: vms.filter(([, { relay }]) => relay !== undefined).map(([uuid]) => uuid),
      watched: vms.filter(([, { watcher }]) => watcher?.isRunning === true).map(([uuid]) => uuid),
      autoHostPorts: vms.flatMap(([, { watcher }]) => watcher?.hostPorts ?? []),
    };
  }

  configureSwitch({ ports, hosts }: SwitchState): SwitchState {
    this.#isSwitchConfigured = true;
    this.#names.hosts = hosts;
    this.#network.configure(ports);
    this.reconnect();
    return this.#switchState();
  }

  probe({ nic, mac, connections }: RequestOf<'probe'>): null {
    this.#network.ports.find(({ config }) => config.socket === nic)?.send(probeFrames(mac, connections));
    return null;
  }

  capture(filter: RequestOf<'capture'>, client: Socket): null {
    const capture = new Capture(client, filter);
    this.#network.captures.add(capture);
    client.on('close', () => this.#network.captures.delete(capture));
    return null;
  }

  /** The forwards of `vm_ports` come first, so the lab's automatic ports make room for them. */
  configureRelay({ vm: access, config }: RequestOf<'configureRelay'>): Reply<'configureRelay'> {
    return this.#withVm(access, async (vm) => {
      vm.forwards = config.forwards.filter(isTcp);
      await Promise.all(Array.from(this.#vms.values(), (each) => this.#declareForwards(each)));
      vm.relay ??= new Relay(vm.monitor, { log: vm.log, openLink: this.#network.openLoginLink.bind(this.#network) });
      return vm.relay.configure(config);
    });
  }

  inspectRelay({ uuid }: RequestOf<'inspectRelay'>): ResultOf<'inspectRelay'> {
    return this.#vms.get(uuid)?.relay?.state ?? null;
  }

  startWatcher({ vm: access, config, script }: RequestOf<'startWatcher'>): Reply<'startWatcher'> {
    return this.#withVm(access, async (vm) => {
      if (vm.watcher?.serves(config) !== true) {
        await vm.watcher?.stop();
        vm.watcher = new WatcherThread(script, config, vm.log);
        void this.#declareForwards(vm);
      }
      await vm.watcher.start(config);
      return null;
    });
  }

  async askWatcher({ uuid, method, pid }: RequestOf<'askWatcher'>): Reply<'askWatcher'> {
    return (await this.#vms.get(uuid)?.watcher?.ask(method, pid)) ?? null;
  }

  stopWatcher({ uuid }: RequestOf<'stopWatcher'>): Reply<'stopWatcher'> {
    return this.#inTurn(uuid, async () => {
      await this.#vms.get(uuid)?.watcher?.stop();
      return null;
    });
  }

  async listAutoPorts({ uuid, knownAtMs }: RequestOf<'listAutoPorts'>): Reply<'listAutoPorts'> {
    return (await this.#vms.get(uuid)?.watcher?.listPorts(knownAtMs)) ?? null;
  }

  release({ uuid }: RequestOf<'release'>): Reply<'release'> {
    return this.#release(uuid, this.#vms.get(uuid));
  }

  exitIfUnused(): boolean {
    this.saveLogs();
    return !this.#isServing();
  }

  #release(uuid: Uuid, vm: Vm | undefined): Promise<null> {
    return this.#inTurn(uuid, async () => {
      if (vm === undefined || vm !== this.#vms.get(uuid)) return null;
      this.#vms.delete(uuid);
      vm.monitor.close();
      // The watcher's ssh, which holds its ports, also ends with the VM.
      await Promise.all([vm.relay?.configure({ forwards: [] }), orLog(vm, vm.watcher?.stop())]);
      return null;
    });
  }

  #isServing(): boolean {
    return this.#vms.size > 0 || [...this.#turns.values()].some(({ activeCount }) => activeCount > 0);
  }

  #switchState(): SwitchState {
    const ports = this.#network.ports.filter(({ state }) => state !== 'down').map(({ config }) => config);
    return { ports, hosts: this.#names.hosts };
  }

  /** If a watcher keeps a port, the relay reports that port as busy. */
  async #declareForwards(vm: Vm): Promise<void> {
    const taken = [...this.#vms.values()].flatMap(({ forwards }) => forwards.map(({ hostPort }) => hostPort));
    await orLog(vm, vm.watcher?.declare({ own: vm.forwards, taken }));
  }

  #inTurn<T>(uuid: Uuid, work: () => Promise<T>): Promise<T> {
    const enqueue = this.#turns.get(uuid) ?? pLimit(1);
    this.#turns.set(uuid, enqueue);
    return enqueue(work);
  }

  #withVm<T>(access: VmAccess, work: (vm: Vm) => Promise<T>): Promise<T> {
    return this.#inTurn(access.uuid, async () => work(this.#vms.get(access.uuid) ?? (await this.#attach(access))));
  }

  async #attach({ uuid, monitor, log }: VmAccess): Promise<Vm> {
    const opened = await openQmp(monitor, monitorTimeoutMs);
    if (!opened.ok) throw new Error(opened.error.detail);
    const vm: Vm = { monitor: opened.value, log: problemLog(appendPrivateLog.bind(null, log)), forwards: [] };
    vm.monitor.onClose(() => void this.#release(uuid, vm));
    vm.monitor.onEvent((event) => {
      if (event === 'RESUME' || event === 'RESET') void orLog(vm, vm.watcher?.ask('noteVmEvent', event));
    });
    this.#vms.set(uuid, vm);
    return vm;
  }
}

/** For a request to a watcher on which no result depends. */
async function orLog({ log }: Vm, request: Promise<unknown> | undefined): Promise<void> {
  await request?.catch((error: unknown) => {
    log(messageOf(error));
  });
}
