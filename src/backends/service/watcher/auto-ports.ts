// `vm_auto_ports`: gives each listener that the guest reports a port on the host's loopback interface. The watcher's ssh
// listens and carries the data.
import { isDeepStrictEqual } from 'node:util';
import pLimit from 'p-limit';
import { addressToDial, leadsTo, type Listener } from '../../../core/guest/listeners.ts';
import { ipv6Loopback, type PortForward } from '../../../core/spec/spec.ts';
import { createHostResources } from '../../../host/system/resources.ts';
import type { AutoPort, AutoPortList } from '../../../ports/network.ts';
import type { GuestSession } from './guest-session.ts';
import type { PortNumbers } from './port-numbers.ts';

const maxPorts = 64;
const loopback = '127.0.0.1';
const retryMs = 2_000;
const resources = createHostResources();

export interface DeclaredForwards {
  /** The node's TCP forwards of `vm_ports`, whose listeners need no other. */
  readonly own: readonly PortForward[];
  /** The host ports of such forwards in the whole lab. */
  readonly taken: readonly number[];
}

interface Forward {
  readonly port: AutoPort;
  /** The `-L` options of ssh. */
  readonly options: readonly string[];
}

export class AutoPorts {
  /** Null without `vm_auto_ports`. */
  readonly #numbers: PortNumbers | null;
  readonly #publish: (list: AutoPortList) => void;
  readonly #inTurn = pLimit(1);
  readonly #retry = setTimeout(() => void this.#update(), retryMs);
  #session: GuestSession | null = null;
  #listeners: readonly Listener[] = [];
  #declared: DeclaredForwards = { own: [], taken: [] };
  #open: readonly Forward[] = [];
  #list: AutoPortList = { changedAtMs: 0, ports: [], problem: null };
  #guestProblem: string | null = null;
  #isPending = true;

  constructor(numbers: PortNumbers | null, publish: (list: AutoPortList) => void) {
    this.#numbers = numbers;
    this.#publish = publish;
  }

  /** The forwards of the previous session have ended with it. */
  attach(session: GuestSession | null, problem: string | null = null): void {
    this.#listeners = [];
    this.#isPending &&= session !== null;
    void this.#update(() => {
      [this.#session, this.#open, this.#guestProblem] = [session, [], problem];
    });
  }

  follow(listeners: readonly Listener[]): void {
    this.#listeners = listeners.toSorted((a, b) => a.port - b.port);
    this.#isPending = false;
    if (this.#inTurn.pendingCount === 0) void this.#update();
  }

  /** Resolves when the declared host ports are free. */
  declare(forwards: DeclaredForwards): Promise<void> {
    this.#declared = forwards;
    return this.#update();
  }

  /** Opens and closes forwards until each listener has one. Established connections continue. */
  #update(first?: () => void): Promise<void> {
    return this.#inTurn(async () => {
      first?.();
      const { wanted, declared } = this.#select();
      const isPending = this.#isPending;
      const isKept = ({ port }: Forward): boolean =>
        wanted.get(port.guestPort) === port.guestAddress && !this.#declared.taken.includes(port.hostPort);
      for (const forward of this.#open) if (!isKept(forward)) await this.#session?.control('cancel', forward.options);
      this.#open = this.#open.filter(isKept);
      const problems =
        wanted.size > maxPorts ? [`more than ${maxPorts} ports are open, so only the lowest are forwarded`] : [];
      for (const [guestPort, guestAddress] of [...wanted].slice(0, maxPorts)) {
        if (!(await this.#serve(guestPort, guestAddress)))
          problems.push(`port ${guestPort} is not forwarded, because no host port could be opened`);
      }
      if ((await this.#numbers?.remember(this.#open.map(({ port }) => port)))?.ok === false)
        problems.push('its host ports cannot be recorded in the lab directory, so they may change at the next start');
      const ports = [...this.#open.map(({ port }) => port), ...declared];
      const list = { ...this.#list, ports, isPending, problem: this.#guestProblem ?? problems[0] ?? null };
      if (isDeepStrictEqual(list, this.#list)) return;
      this.#list = { ...list, changedAtMs: Math.max(Date.now(), list.changedAtMs + 1) };
      this.#publish(this.#list);
    });
  }

  /** `wanted` has the addresses by port. Low ports come first, because a test suite gets high ones from the kernel. */
  #select(): { readonly wanted: ReadonlyMap<number, string>; readonly declared: readonly AutoPort[] } {
    const wanted = new Map<number, string>();
    const declared = new Map<number, AutoPort>();
    for (const listener of this.#listeners) {
      const forward = this.#declared.own.find((each) => leadsTo(each, listener));
      const known = this.#list.ports.find(({ isDeclared, hostPort }) => isDeclared && hostPort === forward?.hostPort);
      if (forward) declared.set(listener.port, known ?? { ...forward, openedAtMs: Date.now(), isDeclared: true });
      else if (!wanted.has(listener.port)) wanted.set(listener.port, addressToDial(listener));
    }
    for (const port of declared.keys()) wanted.delete(port);
    return { wanted, declared: [...declared.values()] };
  }

  /** Only a host port that is taken makes a forward move. After any other failure, the same port is tried again. */
  async #serve(guestPort: number, guestAddress: string): Promise<boolean> {
    if (this.#numbers === null || this.#open.some(({ port }) => port.guestPort === guestPort)) return true;
    const previous = await this.#numbers.previous(guestPort);
    for (const hostPort of await this.#numbers.candidates(guestPort)) {
      const lost = previous === undefined || previous === hostPort ? {} : { lostHostPort: previous };
      if (await this.#listen({ hostAddress: loopback, hostPort, guestAddress, guestPort, ...lost })) return true;
      if ((await this.#findAddresses(hostPort)) !== null) break;
    }
    this.#retry.refresh();
    return false;
  }

  async #listen(port: Omit<AutoPort, 'openedAtMs'>): Promise<boolean> {
    const { hostPort, guestAddress = '', guestPort } = port;
    const addresses = await this.#findAddresses(hostPort);
    if (addresses === null) return false;
    const options = addresses.flatMap((address) => ['-L', `[${address}]:${hostPort}:[${guestAddress}]:${guestPort}`]);
    const isOpen = (await this.#session?.control('forward', options)) === true;
    if (isOpen) this.#open = [...this.#open, { port: { ...port, openedAtMs: Date.now() }, options }];
    // One of the addresses may be open.
    else await this.#session?.control('cancel', options);
    return isOpen;
  }

  /** The host's addresses of `localhost`, or null if the port is taken on either. */
  async #findAddresses(port: number): Promise<readonly string[] | null> {
    if (this.#declared.taken.includes(port) || this.#open.some((each) => each.port.hostPort === port)) return null;
    const addresses: string[] = [];
    for (const address of [loopback, ipv6Loopback]) {
      const problem = await resources.checkPort(address, port);
      if (problem === null) addresses.push(address);
      else if (problem !== 'no such address') return null;
    }
    return addresses;
  }
}
