// Gives each listener of a session a port on the host's loopback interface. The process of the SSH connection listens
// and carries the data, so a forward also works while Paddock is suspended or waits for a reader of its output.
import pLimit from 'p-limit';
import type { NodeName } from '../../core/base/primitives.ts';
import { addressToDial, leadsTo, type Listener } from '../../core/guest/listeners.ts';
import { ipv6Loopback } from '../../core/spec/spec.ts';
import type { AutoPorts } from '../../ports/guest.ts';
import { SessionPortRecords } from '../state/session-ports.ts';
import { createHostResources } from '../system/resources.ts';
import { closeIfKilled, sendControl } from './connections.ts';
import type { GuestDependencies } from './exec.ts';

const maxPorts = 32;
const loopback = '127.0.0.1';
const resources = createHostResources();

interface Session extends AutoPorts {
  readonly node: NodeName;
  /** The control socket of the connection. */
  readonly socket: string;
}

interface Forward {
  readonly guestAddress: string;
  /** The `-L` options of ssh. */
  readonly options: readonly string[];
}

export class SessionForwards {
  readonly #deps: GuestDependencies;
  readonly #session: Session;
  readonly #records: SessionPortRecords;
  /** By guest port. */
  readonly #open = new Map<number, Forward>();
  readonly #reported = new Set<string>();
  readonly #inTurn = pLimit(1);
  #endGuard: (() => void) | undefined;

  constructor(deps: GuestDependencies, session: Session) {
    this.#deps = deps;
    this.#session = session;
    this.#records = new SessionPortRecords(deps, session.node);
  }

  /** Opens and closes forwards until there is one for each of these listeners. */
  update(listeners: readonly Listener[]): Promise<void> {
    return this.#inTurn(async () => {
      const wanted = this.#select(listeners);
      for (const [port, { guestAddress, options }] of this.#open) {
        if (wanted.get(port) === guestAddress) continue;
        await sendControl(this.#deps, this.#session.socket, 'cancel', options);
        await this.#records.remove(port);
        this.#open.delete(port);
      }
      for (const [port, address] of wanted) if (!this.#open.has(port)) await this.#add(port, address);
    });
  }

  /** Established connections continue, so that the last answer of a server arrives whole. */
  async close(): Promise<void> {
    await this.update([]);
    this.#endGuard?.();
  }

  /** Returns the addresses by port. Low ports come first, because a test suite gets high ones from the kernel. */
  #select(listeners: readonly Listener[]): ReadonlyMap<number, string> {
    const wanted = new Map<number, string>();
    for (const listener of listeners.toSorted((a, b) => a.port - b.port)) {
      const { port } = listener;
      const declared = this.#session.declared.find((forward) => leadsTo(forward, listener));
      if (declared !== undefined) this.#announce(port, declared.hostPort, declared.hostAddress);
      else if (wanted.has(port)) continue;
      else if (wanted.size < maxPorts) wanted.set(port, addressToDial(listener));
      else this.#report(`the session listens on more than ${maxPorts} ports, so only the lowest are forwarded`);
    }
    return wanted;
  }

  /** A port that has moved keeps its address, and also gets its own number back when that is free. */
  async #add(guestPort: number, guestAddress: string): Promise<void> {
    this.#guard();
    const target = `[${guestAddress}]:${guestPort}`;
    const open = new Map<number, readonly string[]>();
    const tryPort = async (port: number | undefined): Promise<void> => {
      const options = port === undefined ? null : await this.#listen(port, target);
      if (port !== undefined && options !== null) open.set(port, options);
    };
    await tryPort(await this.#records.movedPort(guestPort));
    await tryPort(guestPort);
    const free = open.size === 0 ? await resources.freeLoopbackPort([]) : null;
    if (free?.ok === true) await tryPort(free.value);
    const hostPorts = [...open.keys()];
    if (hostPorts.length === 0)
      this.#report(`port ${guestPort} is not forwarded, because no host port could be opened`);
    this.#open.set(guestPort, { guestAddress, options: [...open.values()].flat() });
    await this.#records.add({ guestAddress, guestPort, hostPorts });
    for (const hostPort of hostPorts) this.#announce(guestPort, hostPort);
  }

  /** Returns the options of the forward, or null if the port is taken on either address of `localhost`. */
  async #listen(port: number, target: string): Promise<readonly string[] | null> {
    const options: string[] = [];
    for (const address of [loopback, ipv6Loopback]) {
      const problem = await resources.checkPort(address, port);
      if (problem === null) options.push('-L', `[${address}]:${port}:${target}`);
      else if (problem !== 'no such address') return null;
    }
    if (await sendControl(this.#deps, this.#session.socket, 'forward', options)) return options;
    // One of the addresses may be open.
    await sendControl(this.#deps, this.#session.socket, 'cancel', options);
    return null;
  }

  /** The connection outlives this process, and so would its forwards. */
  #guard(): void {
    if (this.#endGuard !== undefined) return;
    void closeIfKilled(this.#deps, this.#session.socket, new Promise<void>((resolve) => (this.#endGuard = resolve)));
  }

  /** Browsers keep cookies by name and not by port, so a port that has moved gets the lab's name. */
  #announce(guestPort: number, hostPort: number, hostAddress = loopback): void {
    const { lab } = this.#session;
    const local = hostPort === guestPort || lab === undefined ? 'localhost' : `${lab}.localhost`;
    const host = [loopback, '0.0.0.0'].includes(hostAddress) ? local : hostAddress;
    this.#report(`port ${guestPort} is at http://${host}:${hostPort}`);
  }

  #report(text: string): void {
    if (!this.#reported.has(text)) this.#session.report(`${this.#session.node}: ${text}`);
    this.#reported.add(text);
  }
}
