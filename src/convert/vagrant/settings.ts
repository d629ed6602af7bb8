// A set of Vagrant options that remembers which of them the translation has used, so that none is dropped silently.
import { type Call, isTruthy, textOf } from './recording.ts';
import type { Location } from '../files.ts';
import type { Options } from '../values.ts';

export interface Setting {
  readonly name: string;
  readonly value: unknown;
  readonly at: Location;
}

export class Settings {
  readonly #entries = new Map<string, Setting>();
  readonly #used = new Set<string>();
  readonly #calls: Call[] = [];

  /** The call that the options belong to. */
  readonly at: Location;

  constructor(at: Location) {
    this.at = at;
  }

  /** Later values replace earlier ones. */
  addOptions(options: Options, at: Location): this {
    for (const [name, value] of Object.entries(options)) this.#entries.set(name, { name, value, at });
    return this;
  }

  addCalls(calls: readonly Call[]): this {
    for (const { name, args, at } of calls) this.#entries.set(name, { name, value: args.length === 0 || args[0], at });
    this.#calls.push(...calls);
    return this;
  }

  addSettings(other: Settings): this {
    for (const [name, setting] of other.#entries) this.#entries.set(name, setting);
    this.#calls.push(...other.#calls);
    return this;
  }

  /** Returns the value of the first of these names that has one, and marks all of them as translated. */
  take(...names: readonly string[]): unknown {
    for (const name of names) this.#used.add(name);
    return names.map((name) => this.#entries.get(name)?.value).find((value) => value !== undefined && value !== null);
  }

  /** Does not mark the option as translated, so it is still reported. */
  peek(name: string): unknown {
    return this.#entries.get(name)?.value;
  }

  /** Null for a missing, false or empty value. */
  text(...names: readonly string[]): string | null {
    const value = this.take(...names);
    return isTruthy(value) && value !== '' ? textOf(value) : null;
  }

  flag(...names: readonly string[]): boolean {
    return isTruthy(this.take(...names));
  }

  /** For a method whose calls add up. */
  argumentsOfCalls(name: string): readonly Call['args'][] {
    this.#used.add(name);
    return this.#calls.filter((call) => call.name === name).map(({ args }) => args);
  }

  locate(name: string): Location {
    return this.#entries.get(name)?.at ?? this.at;
  }

  untranslated(): readonly Setting[] {
    return [...this.#entries.values()].filter(({ name, value }) => !this.#used.has(name) && value !== null);
  }
}
