// Enforces the `vm_internet` and `vm_host_ports` of one node on the frames that it sends to the gateway.
import { setTimeout as sleep } from 'node:timers/promises';
import { LRUCache } from 'lru-cache';
import { AllowList, isPublic } from '../../../core/network/destinations.ts';
import { dnsPort, gatewayAddress, isHostAlias, nameServerAddress } from '../../../core/network/gateway.ts';
import type { OutboundFilter } from '../../../ports/network.ts';
import { addresses as hostAddresses } from '../../network/routing.ts';
import {
  datagramOf,
  datagramReply,
  isArp,
  isLaterFragment,
  type Packet,
  prohibitionOf,
  readDestination,
  readPacket,
  withPrefix,
} from './gateway-frames.ts';
import { encodeAnswer, type NameTable, type NameQuery, readQuery, type Resolution } from './names.ts';
import { RefusalLog } from './refusal-log.ts';

const maxPassedServers = 4096;
const maxNeighbors = 256;
const maxWaitingFrames = 256;
const maxRecallMs = 1000;
/** The host can gain an address at any time, so a destination in use is checked again this often. */
const hostCheckMs = 200;
/** Reverse lookups, and a validating resolver's search for the keys of each parent zone, name no destination. */
const unloggedTypes = new Set(['PTR', 'DS', 'DNSKEY']);

/** Each function takes a frame with its length prefix. */
interface FilterLink {
  readonly reply: (frame: Buffer) => void;
  /** Treats the frame as if the node had sent it again. */
  readonly retry: (frame: Buffer) => void;
}

export class Filter {
  readonly config: OutboundFilter;
  readonly log: RefusalLog;
  readonly #list: AllowList;
  readonly #names: NameTable;
  readonly #link: FilterLink;
  /** Lets a long download outlive the name of its address. */
  readonly #passed = new LRUCache<string, true>({ max: maxPassedServers });
  readonly #kinds = new LRUCache<string, 'host' | 'public' | 'local'>({ max: maxPassedServers, ttl: hostCheckMs });
  /** The lookups of `#awaitsNames`, by port. */
  readonly #recalls = new Map<number, Promise<unknown> | 'done'>();
  readonly #soughtNeighbors = new LRUCache<string, true>({ max: maxNeighbors });
  #waitingFrames = 0;
  #lastRefused: NameQuery | null = null;

  constructor(config: OutboundFilter, names: NameTable, link: FilterLink) {
    this.config = config;
    this.log = new RefusalLog(config.log);
    this.#list = new AllowList(config.destinations ?? []);
    this.#names = names;
    this.#link = link;
  }

  /** Answers a frame that does not pass, now or after a lookup. */
  passes(frame: Buffer): boolean {
    if (isArp(frame)) return true;
    const address = readDestination(frame);
    const { destinations, loopbackPorts } = this.config;
    const kind = address === null ? 'local' : this.#kindOf(address);
    if (kind === 'public' && destinations === undefined) return true;
    const isForHost = kind === 'host' || (address !== null && isHostAlias(address));
    // The gateway delivers nothing without the first fragment, which has the port.
    if (isForHost && isLaterFragment(frame)) return loopbackPorts.length > 0;
    const packet = readPacket(frame);
    if (packet === null) return false;
    if (isForHost && this.#opensHost(packet)) return true;
    if (destinations === undefined) return this.#passesLocally(frame, packet);
    if (!packet.isPlain) this.#refuse(frame, packet);
    else if (packet.protocol === 'udp' && packet.port === dnsPort) this.#answerQuery(frame, packet);
    else if (this.#allows(packet)) return true;
    else if (!this.#awaitsNames(frame, packet)) this.#refuse(frame, packet);
    return false;
  }

  /** Logs a listed server that the node takes for a peer. Only a repeated ARP request shows that nobody has answered. */
  noteUnknownNeighbor(address: string): void {
    if (!this.#list.allowsAnyPort(address, this.#names.of(address))) return;
    if (this.#soughtNeighbors.has(address)) this.log.add('ip', address, { inSubnet: true });
    this.#soughtNeighbors.set(address, true);
  }

  #kindOf(address: string): 'host' | 'public' | 'local' {
    const known = this.#kinds.get(address);
    const kind = known ?? (hostAddresses().includes(address) ? 'host' : isPublic(address) ? 'public' : 'local');
    if (known === undefined) this.#kinds.set(address, kind);
    return kind;
  }

  /** The gateway itself answers a ping. A list can also name the gateway's address. */
  #opensHost({ protocol, port }: Packet): boolean {
    const { destinations, loopbackPorts } = this.config;
    if (port === null) return protocol === 'icmp' && (destinations === undefined || loopbackPorts.length > 0);
    return loopbackPorts === 'all' || loopbackPorts.includes(port) || this.#list.allowsAddress(gatewayAddress, port);
  }

  /** Of the addresses that are not public, an open node reaches only its name server. */
  #passesLocally(frame: Buffer, packet: Packet): boolean {
    if (packet.address !== nameServerAddress || packet.port !== dnsPort) {
      this.#refuse(frame, packet);
      return false;
    }
    const query = packet.protocol === 'udp' && packet.isPlain ? readQuery(datagramOf(frame)) : null;
    const inLab = query && this.#names.resolveInLab(query);
    // QEMU asks only a Mac's first name server, which lacks the names of a VPN, and would deny them for AAAA too.
    const asksHost = process.platform === 'darwin' && ['A', 'AAAA'].includes(query?.type ?? '');
    if (inLab === null && !asksHost) return true;
    this.#answerQuery(frame, packet);
    return false;
  }

  #allows({ address, protocol, port }: Packet): boolean {
    // A listed network or name may cover the host by accident, so only an entry for its address opens it.
    if (this.#kindOf(address) === 'host')
      return [address, `${address}:${port ?? ''}`].some((entry) => this.config.destinations?.includes(entry));
    const server = `${protocol} ${address}:${port ?? ''}`;
    if (this.#passed.get(server)) return true;
    if (!this.#list.allowsAddress(address, port, protocol === 'tcp' ? this.#names.of(address) : [])) return false;
    this.#passed.set(server, true);
    return true;
  }

  #refuse(frame: Buffer, packet: Packet): void {
    const { address, protocol, port, isFollowUp } = packet;
    const onHost = this.#kinds.peek(address, { allowStale: true }) === 'host';
    // The log has the entry that would allow the destination, and a name allows only TCP.
    const names = protocol === 'tcp' && port !== null && !onHost ? this.#names.of(address) : [];
    const host = names.find((name) => !this.#list.allowsName(name, port ?? 0)) ?? address;
    if (!isFollowUp) this.log.add(protocol, port === null ? host : `${host}:${port}`, onHost ? { onHost } : {});
    const answer = prohibitionOf(frame, packet);
    if (answer !== null) this.#link.reply(answer);
  }

  /** A program may have an address from an earlier switch, so the first refusal on a port looks up the listed names. */
  #awaitsNames(frame: Buffer, { protocol, port }: Packet): boolean {
    if (protocol !== 'tcp' || port === null) return false;
    let recall = this.#recalls.get(port);
    if (recall === undefined) {
      const lookups = this.#list.literalNames(port).map((name) => this.#names.resolve(name));
      if (lookups.length === 0) return false;
      recall = Promise.race([Promise.all(lookups), sleep(maxRecallMs)]).then(() => this.#recalls.set(port, 'done'));
      this.#recalls.set(port, recall);
    }
    if (recall === 'done' || this.#waitingFrames >= maxWaitingFrames) return false;
    const copy = withPrefix([frame]);
    this.#afterLookup(recall, () => {
      this.#link.retry(copy);
    });
    return true;
  }

  #answerQuery(frame: Buffer, packet: Packet): void {
    const query = readQuery(datagramOf(frame));
    if (query === null) {
      this.#refuse(frame, packet);
      return;
    }
    const copy = Buffer.from(frame);
    const answer = (resolution: Resolution): void => {
      this.#link.reply(datagramReply(copy, encodeAnswer(query, resolution)));
    };
    // apt asks for the service record `_http._tcp.HOST` before each download.
    const host = query.type === 'SRV' ? query.name.replace(/^(?:_[\w-]+\.)+/u, '') : query.name;
    const inLab = this.#names.resolveInLab({ ...query, name: host });
    if (inLab !== null) answer(inLab);
    else if (this.config.destinations !== undefined && !this.#list.allowsName(host)) {
      this.#countQuery({ ...query, name: host });
      answer('unknown');
    } else if (query.type !== 'A') answer([]);
    else if (this.#waitingFrames >= maxWaitingFrames) answer('failed');
    else this.#afterLookup(this.#names.resolve(host), answer);
  }

  /** One lookup asks for two record types. A query for the root contacts nobody. */
  #countQuery(query: NameQuery): void {
    const isSameLookup = this.#lastRefused?.name === query.name && this.#lastRefused.type !== query.type;
    this.#lastRefused = isSameLookup ? null : query;
    if (!isSameLookup && !unloggedTypes.has(query.type) && query.name !== '.') this.log.add('dns', query.name);
  }

  #afterLookup<T>(lookup: Promise<T>, proceed: (result: T) => void): void {
    this.#waitingFrames += 1;
    void lookup.then((result) => {
      this.#waitingFrames -= 1;
      proceed(result);
    });
  }
}
