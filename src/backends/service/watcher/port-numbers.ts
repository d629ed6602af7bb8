// Chooses the host ports of a node's listeners, and remembers them. A browser tab must never reach another lab.
import { createHash } from 'node:crypto';
import type { Result } from '../../../core/errors/result.ts';
import type { PortForward } from '../../../core/spec/spec.ts';
import { portRange } from '../../../host/system/resources.ts';
import type { AutoPortsConfig } from '../../../ports/shares.ts';
import { nodeClaimsFile, readClaims, readOtherClaims, writeClaims } from '../../shares/port-claims.ts';

const maxMoves = 20;
const maxClaims = 1_024;
/** The kernel gives ports from here up to programs that ask for any, such as test suites. */
const firstEphemeralPort = 32_768;

export class PortNumbers {
  readonly #config: AutoPortsConfig;
  readonly #file: string;
  /** Host ports by guest port. The least recently used comes first. */
  #claims: Promise<Map<number, number>> | undefined;
  #isSaved = true;

  constructor(config: AutoPortsConfig) {
    this.#config = config;
    this.#file = nodeClaimsFile(config.home, config.node);
  }

  /** The host port that this guest port had last. */
  async previous(guestPort: number): Promise<number | undefined> {
    return (await this.#load()).get(guestPort);
  }

  /** The host ports to try, in order. Only a port's first forward can get the guest's own number, and never in a clone. */
  async candidates(guestPort: number): Promise<readonly number[]> {
    const claims = await this.#load();
    const first = claims.get(guestPort) ?? (this.#config.isClone ? [] : guestPort);
    const moved = Array.from({ length: maxMoves }, (_, move) => this.#movedPort(guestPort, move));
    const taken = new Set(await readOtherClaims(this.#file, this.#config.labs));
    for (const [other, hostPort] of claims) if (other !== guestPort) taken.add(hostPort);
    return [first, moved.filter((port) => port !== guestPort)].flat().filter((port) => !taken.has(port));
  }

  /** Null if the file is current. After a failure, the next call tries again. */
  async remember(open: readonly PortForward[]): Promise<Result<void> | null> {
    const claims = await this.#load();
    for (const { guestPort, hostPort } of open) {
      this.#isSaved &&= claims.get(guestPort) === hostPort;
      claims.delete(guestPort);
      claims.set(guestPort, hostPort);
    }
    if (this.#isSaved) return null;
    const closed = [...claims.keys()].slice(0, claims.size - open.length);
    const expendable = closed.sort((a, b) => Number(b >= firstEphemeralPort) - Number(a >= firstEphemeralPort));
    for (const guestPort of expendable.slice(0, Math.max(0, claims.size - maxClaims))) claims.delete(guestPort);
    const written = await writeClaims(this.#file, [...claims]);
    this.#isSaved = written.ok;
    return written;
  }

  #load(): Promise<Map<number, number>> {
    return (this.#claims ??= readClaims(this.#file).then((claims) => new Map(claims)));
  }

  /** A node that is destroyed and created again usually gets the same numbers. */
  #movedPort(guestPort: number, move: number): number {
    const { home, node } = this.#config;
    const hash = createHash('sha256').update(`${home}/keys ${node} ${guestPort} ${move}`).digest();
    return portRange.first + (hash.readUInt32BE() % portRange.count);
  }
}
