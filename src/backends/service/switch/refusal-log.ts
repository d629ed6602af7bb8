// Counts the refused destinations of one node. The file is a JSON list, which outlives the switch.
import { renameSync, writeFileSync } from 'node:fs';
import { olderDestinations, type RefusedDestination } from '../../../core/network/refusals.ts';
import { readRefusalLog } from '../../service-protocol/refusal-log.ts';

const maxDestinations = 1000;

export class RefusalLog {
  readonly #path: string;
  /** The least recently refused comes first. */
  readonly #entries = new Map<string, RefusedDestination>();
  #isSaved = true;

  constructor(path: string) {
    this.#path = path;
    for (const entry of readRefusalLog(path)) this.#merge(entry);
  }

  add(
    protocol: RefusedDestination['protocol'],
    destination: string,
    cause: Pick<RefusedDestination, 'inSubnet' | 'onHost'> = {},
  ): void {
    this.#merge({ destination, protocol, count: 1, lastAt: new Date().toISOString(), ...cause });
    for (const [key, { count, lastAt }] of this.#entries) {
      if (this.#entries.size <= maxDestinations) break;
      this.#entries.delete(key);
      this.#merge({ destination: olderDestinations, protocol: 'ip', count, lastAt });
    }
    this.#isSaved = false;
  }

  save(): void {
    if (this.#isSaved) return;
    try {
      writeFileSync(`${this.#path}.new`, JSON.stringify([...this.#entries.values()]), { mode: 0o600 });
      renameSync(`${this.#path}.new`, this.#path);
      this.#isSaved = true;
    } catch {
      // A full disk must not end the network. The next call tries again.
    }
  }

  #merge(entry: RefusedDestination): void {
    const key = `${entry.protocol} ${entry.destination}`;
    const count = entry.count + (this.#entries.get(key)?.count ?? 0);
    this.#entries.delete(key);
    this.#entries.set(key, { ...entry, count });
  }
}
