// The switch's name server. It knows the lab's names, and asks the host's resolver for the others.
import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import dns from 'dns-packet';
import { LRUCache } from 'lru-cache';
import type { HostRecords } from '../../../ports/network.ts';

const maxAddresses = 4096;
const maxNamesPerAddress = 16;
const maxQueryBytes = 1232;
/** A longer answer would need TCP. */
const maxAnswerBytes = 512;
const responseCodes = { failed: 2, unknown: 3 };

/** Addresses, or why there are none. */
export type Resolution = readonly string[] | keyof typeof responseCodes;

type LookUp = (name: string) => Promise<readonly { readonly address: string }[]>;

/** All nodes share one table, because a node may resolve names through a peer. Each applies its own list to it. */
export class NameTable {
  /** Guests also have these names in /etc/hosts, but a playbook can replace that file, and containers do not read it. */
  hosts: HostRecords = {};
  readonly #byAddress = new LRUCache<string, readonly string[]>({ max: maxAddresses });
  readonly #pending = new Map<string, Promise<Resolution>>();
  readonly #lookUp: LookUp;

  constructor(lookUp: LookUp = (name) => lookup(name, { family: 4, all: true })) {
    this.#lookUp = lookUp;
  }

  /** The names that have resolved to this address, the latest first. */
  of(address: string): readonly string[] {
    return this.#byAddress.get(address) ?? [];
  }

  /** Null unless the name belongs to a node. */
  resolveInLab({ name, type }: NameQuery): readonly string[] | null {
    const addresses = Object.hasOwn(this.hosts, name) ? this.hosts[name] : undefined;
    return addresses?.filter((address) => recordType(address) === type) ?? null;
  }

  /** Never rejects. The retries of a guest share one lookup. */
  resolve(name: string): Promise<Resolution> {
    const pending = this.#pending.get(name) ?? this.#learn(name).finally(() => this.#pending.delete(name));
    this.#pending.set(name, pending);
    return pending;
  }

  async #learn(name: string): Promise<Resolution> {
    try {
      const addresses = [...new Set((await this.#lookUp(name)).map(({ address }) => address))];
      for (const address of addresses)
        this.#byAddress.set(address, [...new Set([name, ...this.of(address)])].slice(0, maxNamesPerAddress));
      return addresses;
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === 'ENOTFOUND' ? 'unknown' : 'failed';
    }
  }
}

function recordType(address: string): 'A' | 'AAAA' {
  return isIP(address) === 6 ? 'AAAA' : 'A';
}

export interface NameQuery {
  /** In lower case, and safe to print. */
  readonly name: string;
  readonly type: string;
  readonly question: dns.Question;
  readonly message: dns.Packet;
}

/** Null unless the datagram is a query with one question. */
export function readQuery(datagram: Buffer): NameQuery | null {
  if (datagram.length > maxQueryBytes) return null;
  try {
    const message = dns.decode(datagram);
    const [question, ...others] = message.questions ?? [];
    if (message.type !== 'query' || question === undefined || others.length > 0) return null;
    const escape = (character: string): string => Buffer.from(character).toString('hex').replaceAll(/../gu, '%$&');
    const name = question.name
      .replaceAll(/[^\w.-]/gu, escape)
      .toLowerCase()
      .slice(0, 255);
    return { name, type: question.type, question, message };
  } catch {
    return null;
  }
}

/** No answer may be cached, so that a guest notices an edit of the list, and a new switch learns the addresses. */
export function encodeAnswer({ message, question }: NameQuery, resolution: Resolution): Buffer {
  const [code, addresses] = typeof resolution === 'string' ? [responseCodes[resolution], []] : [0, resolution];
  const answers = addresses.map((data): dns.Answer => ({ type: recordType(data), name: question.name, ttl: 0, data }));
  // Without this record, systemd-resolved repeats its query in an older format. A query for signatures must not get
  // the record, because only its absence makes `DNSSEC=allow-downgrade` accept unsigned answers.
  const extension = message.additionals?.find((record) => record.type === 'OPT');
  const response: dns.Packet = {
    type: 'response',
    id: message.id,
    flags: dns.RECURSION_DESIRED | dns.RECURSION_AVAILABLE | code,
    questions: [question],
    answers,
    additionals:
      extension === undefined || extension.flag_do ? [] : [{ ...extension, name: '.', flags: 0, options: [] }],
  };
  while (answers.length > 1 && dns.encodingLength(response) > maxAnswerBytes) answers.pop();
  return dns.encode(response);
}
