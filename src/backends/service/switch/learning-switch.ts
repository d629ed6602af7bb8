// Forwards Ethernet frames between the ports of each network, learning which port each MAC address is on.
import { isDeepStrictEqual } from 'node:util';
import { LRUCache } from 'lru-cache';
import { hostAlias } from '../../../core/network/gateway.ts';
import { type LoginRequest, type PortConfig, usesGateway } from '../../service-protocol/switch.ts';
import type { Capture } from './capture.ts';
import { framesAcrossCut, isCut, vlanTagBytes, vlanTypes } from './cuts.ts';
import { Filter } from './filter.ts';
import {
  isAnnouncement,
  isArp,
  isForGateway,
  prohibitionOf,
  readArp,
  readDestination,
  refusalOf,
  translateHostAlias,
} from './gateway-frames.ts';
import { LoginLink } from './login-link.ts';
import { NameTable } from './names.ts';
import { Port, prefixBytes } from './port.ts';
import { emptyAdvertisement, isRouterSolicitation } from './solicitations.ts';

const macBytes = 6;
const ethernetHeaderBytes = 14;
const maxAddresses = 8192;

type Route = Port | 'flood' | 'drop';

export class LearningSwitch {
  ports: readonly Port[] = [];
  readonly captures = new Set<Capture>();
  readonly #segments = new Map<string | undefined, Segment>();
  /** The ports that may use the gateway. No other port can receive its frames, or divert them with a forged address. */
  readonly #gatewayClients = new Segment([]);
  #gateway: Port | undefined;
  #blocked = new Set<string | null>();
  readonly #filters = new Map<Port, Filter>();
  readonly #loginLinks = new WeakMap<Port, readonly LoginLink[]>();
  /** The addresses that have been in use on the inventory network, including floating addresses. */
  readonly #labAddresses = new LRUCache<string, true>({ max: maxAddresses });
  readonly #names: NameTable;
  readonly #random: () => number;

  /** `random` returns numbers in [0, 1), which select the frames that a lossy link drops. */
  constructor(random: () => number, names = new NameTable()) {
    this.#names = names;
    this.#random = random;
  }

  /** Replaces the set of ports. A port that stays keeps its connection. */
  configure(configs: readonly PortConfig[]): void {
    const previous = new Map(this.ports.map((port) => [port.config.socket, port]));
    const events = {
      onSent: this.#noteSent.bind(this),
      onFrames: this.#forward.bind(this),
      onDisconnect: this.#forget.bind(this),
    };
    this.ports = configs.map((config) => {
      const port = previous.get(config.socket) ?? new Port(config, events);
      previous.delete(config.socket);
      port.configure(config);
      return port;
    });
    for (const port of previous.values()) port.close();
    for (const [network, segment] of this.#segments) segment.setPorts(this.#portsOn(network));
    this.#gateway = this.ports.find(({ config }) => config.gateway === 'self');
    this.#blocked = new Set(this.#gateway?.config.blocked);
    this.#gatewayClients.setPorts(this.ports.filter(({ config }) => usesGateway(config)));
    this.#configureFilters();
    // The sessions end instead of hanging, so that their clients try the management NIC again.
    for (const port of this.ports) if (port.config.carrier === 'down') this.#closeLinks(port);
    this.reconnect();
  }

  reconnect(): void {
    for (const port of this.ports) port.connect();
  }

  /** Does nothing unless the NIC routes through the gateway. */
  openLoginLink(request: LoginRequest): void {
    const port = this.ports.find(({ config }) => config.socket === request.nic);
    if (port?.config.gateway === undefined) return;
    for (const old of this.#linksOf(port)) if (old.protocol === request.protocol) old.close();
    const link: LoginLink = new LoginLink(request, {
      sendToGuest: this.#send.bind(this, port),
      onClose: () => {
        const others = this.#linksOf(port).filter((each) => each !== link);
        this.#loginLinks.set(port, others);
      },
    });
    this.#loginLinks.set(port, [...this.#linksOf(port), link]);
  }

  #linksOf(port: Port): readonly LoginLink[] {
    return this.#loginLinks.get(port) ?? [];
  }

  #closeLinks(port: Port): void {
    for (const link of this.#linksOf(port)) link.close();
  }

  saveLogs(): void {
    for (const filter of this.#filters.values()) filter.log.save();
  }

  #configureFilters(): void {
    this.saveLogs();
    const previous = new Map(this.#filters);
    this.#filters.clear();
    for (const port of this.ports) {
      const { filter: config } = port.config;
      if (config === undefined) continue;
      const kept = previous.get(port);
      const link = { reply: this.#send.bind(this, port), retry: this.#forward.bind(this, port) };
      this.#filters.set(
        port,
        kept && isDeepStrictEqual(kept.config, config) ? kept : new Filter(config, this.#names, link),
      );
    }
  }

  /** Consecutive frames with the same route share one write, because system calls dominate the cost of forwarding. */
  #forward(from: Port, frames: Buffer): void {
    const segment = this.#segmentOf(from);
    let start = 0;
    let current: Route = 'drop';
    for (let offset = 0; offset < frames.length; offset += prefixBytes + frames.readUInt32BE(offset)) {
      const route = this.#route(from, segment, frames, offset);
      if (route === current) continue;
      if (current !== 'drop') this.#deliver(from, current, frames.subarray(start, offset));
      start = offset;
      current = route;
    }
    if (current !== 'drop') this.#deliver(from, current, frames.subarray(start));
  }

  #route(from: Port, segment: Segment, frames: Buffer, offset: number): Route {
    if (frames.readUInt32BE(offset) < ethernetHeaderBytes) return 'drop';
    const { lossPercent, partition } = from.config;
    if (lossPercent > 0 && this.#random() * 100 < lossPercent) return 'drop';
    const header = offset + prefixBytes;
    if (from === this.#gateway) {
      translateHostAlias(frames.subarray(header, header + frames.readUInt32BE(offset)), 'gateway');
      return segment.find(0, frames.readUIntBE(header, macBytes)) ?? 'flood';
    }
    const vlan = vlanOf(frames, offset);
    if (from.config.gateway !== undefined && vlan === 0) {
      const frame = frames.subarray(header, header + frames.readUInt32BE(offset));
      if (isForGateway(frame)) return this.#routeToGateway(from, frame);
      if (usesGateway(from.config) && this.#gateway !== undefined && isAnnouncement(frame))
        this.#gateway.send(frames.subarray(offset, header + frame.length));
    }
    if (this.#filters.size > 0 && from.config.network === undefined && vlan === 0)
      this.#watchArp(from, frames.subarray(header, header + frames.readUInt32BE(offset)));
    segment.learn(vlan, frames.readUIntBE(header + macBytes, macBytes), from);
    const isGroupAddress = (frames.readUInt8(header) & 1) === 1;
    if (isGroupAddress) this.#answerSolicitation(from, frames.subarray(header, header + frames.readUInt32BE(offset)));
    const to = isGroupAddress ? undefined : segment.find(vlan, frames.readUIntBE(header, macBytes));
    // An address behind a partition or a cut counts as unknown: with VRRP, both sides can use the same virtual MAC.
    if (to?.config.partition !== partition || isCut(from.config, to.config)) return 'flood';
    return to === from ? 'drop' : to;
  }

  /** No boot waits for an added NIC, and the host needs no answer. */
  #answerSolicitation(from: Port, frame: Buffer): void {
    const { network, hostMonitor } = from.config;
    if (network === undefined && hostMonitor === undefined && isRouterSolicitation(frame))
      this.#send(from, emptyAdvertisement);
  }

  #watchArp(from: Port, frame: Buffer): void {
    if (!isArp(frame)) return;
    const { sender, sought } = readArp(frame);
    this.#labAddresses.set(sender, true);
    if (sought !== null && !this.#labAddresses.has(sought)) this.#filters.get(from)?.noteUnknownNeighbor(sought);
  }

  #routeToGateway(from: Port, frame: Buffer): Route {
    if (this.#linksOf(from).some((link) => link.isAnswer(frame))) return 'drop';
    // This precedes the filter, whose log would advise adding the address to the list.
    if (this.#blocked.size > 0 && this.#blocked.has(readDestination(frame)))
      return this.#refuse(from, prohibitionOf(frame));
    const filter = this.#filters.get(from);
    if (filter?.passes(frame) === false) return 'drop';
    // From another source, the gateway would look for the alias on the host's network.
    if (usesGateway(from.config) && (translateHostAlias(frame, 'guest') || readDestination(frame) !== hostAlias)) {
      this.#gatewayClients.learn(0, frame.readUIntBE(macBytes, macBytes), from);
      return this.#gateway ?? 'drop';
    }
    return this.#refuse(from, refusalOf(frame));
  }

  #refuse(from: Port, answer: Buffer | null): Route {
    if (answer !== null) this.#send(from, answer);
    return 'drop';
  }

  /** The gateway serves every partition. */
  #deliver(from: Port, route: Port | 'flood', frames: Buffer): void {
    for (const port of route === 'flood' ? this.#segmentOf(from).ports : [route]) {
      const isReachable =
        port.config.partition === from.config.partition || from === this.#gateway || port === this.#gateway;
      if (port === from || !isReachable) continue;
      if (!isCut(from.config, port.config)) this.#send(port, frames);
      else for (const frame of framesAcrossCut(from.config, port.config, frames)) this.#send(port, frame);
    }
  }

  #send(to: Port, frames: Buffer): void {
    if (!to.send(frames)) return;
    for (const capture of this.captures) capture.copy(to.config, 'received', frames);
  }

  #noteSent(from: Port, frames: Buffer): void {
    for (const link of this.#linksOf(from)) link.passAnswers(frames);
    for (const capture of this.captures) capture.copy(from.config, 'sent', frames);
  }

  #forget(port: Port): void {
    this.#closeLinks(port);
    this.#filters.get(port)?.log.save();
    this.#segmentOf(port).forget((owner) => owner === port);
  }

  #segmentOf({ config: { network, gateway } }: Port): Segment {
    if (gateway === 'self') return this.#gatewayClients;
    let segment = this.#segments.get(network);
    if (segment === undefined) {
      segment = new Segment(this.#portsOn(network));
      this.#segments.set(network, segment);
    }
    return segment;
  }

  /** Omits the gateway, which would take every flooded frame for its own, and answer DHCP requests. */
  #portsOn(network: string | undefined): readonly Port[] {
    return this.ports.filter(({ config }) => config.network === network && config.gateway !== 'self');
  }
}

/** The ID in the outer tag. A frame without a tag, or with only a priority, is in VLAN 0. */
function vlanOf(frames: Buffer, offset: number): number {
  const type = offset + prefixBytes + 2 * macBytes;
  const isTagged =
    frames.readUInt32BE(offset) >= ethernetHeaderBytes + vlanTagBytes && vlanTypes.includes(frames.readUInt16BE(type));
  return isTagged ? frames.readUInt16BE(type + 2) & 0xf_ff : 0;
}

/** The ports of one network. Each VLAN has its own address table, because a router may use one MAC in all of them. */
class Segment {
  ports: readonly Port[];
  readonly #vlans = new Map<number, Map<number, Port>>();
  #addressCount = 0;

  constructor(ports: readonly Port[]) {
    this.ports = ports;
  }

  setPorts(ports: readonly Port[]): void {
    this.ports = ports;
    this.forget((owner) => !ports.includes(owner));
  }

  find(vlan: number, address: number): Port | undefined {
    return this.#vlans.get(vlan)?.get(address);
  }

  learn(vlan: number, address: number, port: Port): void {
    if (this.find(vlan, address) === port) return;
    // Addresses that are in use are learned again from their next frame.
    if (this.#addressCount >= maxAddresses) this.forget(() => true);
    if (this.find(vlan, address) === undefined) this.#addressCount += 1;
    this.#vlans.set(vlan, (this.#vlans.get(vlan) ?? new Map<number, Port>()).set(address, port));
  }

  forget(isStale: (owner: Port) => boolean): void {
    for (const addresses of this.#vlans.values()) {
      for (const [address, owner] of addresses) {
        if (!isStale(owner)) continue;
        addresses.delete(address);
        this.#addressCount -= 1;
      }
    }
  }
}
