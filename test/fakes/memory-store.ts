import { isDeepStrictEqual } from 'node:util';
import { fail, failure, type Failure, ok, type Result } from '../../src/core/errors/result.ts';
import { stateFormat } from '../../src/core/migrations/state.ts';
import type { Operation, LabState } from '../../src/core/state/model.ts';
import { validateState } from '../../src/core/state/serialize.ts';
import { holdsFence } from '../../src/core/state/operations.ts';
import { toStored } from '../../src/core/state/stored-format.ts';
import type { ArchiveOptions, SaveManifestOptions, ArchivedOperations, StateStore } from '../../src/ports/state.ts';
import { isRelease } from '../setup/sampling.ts';

/** Validation takes a third of a model test's time, so the quick tier samples the commits within an operation. */
const validationStride = !isRelease ? 9 : 1;

export interface MemoryStore extends StateStore {
  /** Every committed document, oldest first. */
  readonly history: readonly LabState[];
  readonly archived: readonly Operation[];
  readonly inputs: ReadonlyMap<string, string>;
  /** Failures for the next commits, one each. `state_not_durable` still publishes the document. */
  failNext(...failures: readonly Failure[]): void;
  /** Runs before every commit, for example to simulate a competing owner. */
  beforeCommit: ((next: LabState) => void | Promise<void>) | null;
}

/** An in-memory StateStore. Documents are serialized and parsed, so invalid documents are rejected as on disk. */
export function createMemoryStore(
  options: {
    readonly version?: string;
    readonly history?: readonly LabState[];
    readonly archived?: readonly Operation[];
    readonly inputs?: MemoryStore['inputs'];
  } = {},
): MemoryStore {
  const store = new Memory(options.version ?? 'test', options.history ?? []);
  store.archived.push(...(options.archived ?? []));
  for (const [id, text] of options.inputs ?? []) store.inputs.set(id, text);
  return store;
}

class Memory implements MemoryStore {
  readonly history: LabState[];
  readonly archived: Operation[] = [];
  readonly inputs = new Map<string, string>();
  beforeCommit: MemoryStore['beforeCommit'] = null;
  readonly #version: string;
  #failures: Failure[] = [];
  readonly #unowned = new Set<string>();

  constructor(version: string, history: readonly LabState[]) {
    this.#version = version;
    this.history = [...history];
  }

  failNext(...failures: readonly Failure[]): void {
    this.#failures.push(...failures);
  }

  read(): Promise<Result<LabState | null>> {
    return Promise.resolve(ok(this.history.at(-1) ?? null));
  }

  readLastGood(): Promise<Result<LabState | null>> {
    return this.read();
  }

  async commit(base: LabState | null, next: LabState): Promise<Result<LabState>> {
    await this.beforeCommit?.(next);
    const fault = this.#failures.shift();
    if (fault !== undefined && fault.reason !== 'state_not_durable') return fail(fault);
    const version = (base?.version ?? 0) + 1;
    if (!isDeepStrictEqual(this.history.at(-1) ?? null, base)) return fail(failure('state_stale', { version }));
    const state: LabState = { ...next, schema: stateFormat.current, version, writtenBy: this.#version };
    if ((version - 1) % validationStride === 0 || state.operation === null) assertParses(state);
    this.history.push(state);
    return fault === undefined ? ok(state) : fail(fault);
  }

  /** In-memory state never comes from another lab directory. */
  schemaBackupOf(): null {
    return null;
  }

  /** In-memory state is always readable. */
  rebuild(): Promise<Result<LabState>> {
    return Promise.resolve(fail(failure('state_stale', { version: this.history.length + 1 })));
  }

  discard(last: LabState): Promise<Result<void>> {
    if (this.history.at(-1)?.version !== last.version) {
      return Promise.resolve(fail(failure('state_stale', { version: last.version + 1 })));
    }
    this.history.length = 0;
    return Promise.resolve(ok(undefined));
  }

  archive(operation: Operation, { owner }: ArchiveOptions): Promise<Result<void>> {
    const owned = this.#requireOwner(owner);
    if (!owned.ok) return Promise.resolve(owned);
    if (owner === null) this.#unowned.add(operation.id);
    const filed = this.archived.findIndex(({ id }) => id === operation.id);
    this.archived.splice(filed === -1 ? this.archived.length : filed, 1, operation);
    return Promise.resolve(ok(undefined));
  }

  lastClosed(): Promise<Operation | null> {
    return Promise.resolve(this.archived.findLast(({ id }) => !this.#unowned.has(id)) ?? null);
  }

  operations(): Promise<Result<ArchivedOperations>> {
    const operations = [...this.archived]
      .reverse()
      .map((operation) => ({ operation, inputs: this.#inputsOf(operation) }));
    return Promise.resolve(ok({ operations, damaged: [] }));
  }

  savedManifestPath(operation: Operation): Promise<string | null> {
    return Promise.resolve(this.#inputsOf(operation));
  }

  readSavedManifest({ id }: Operation): Promise<string | null> {
    return Promise.resolve(this.inputs.get(id) ?? null);
  }

  #requireOwner(token: string | null): Result<void> {
    const newest = this.history.at(-1);
    if (token === null || (newest !== undefined && holdsFence(newest, token))) return ok(undefined);
    return fail(failure('fenced', { epoch: newest?.fence.epoch ?? 0 }));
  }

  #inputsOf({ id }: Operation): string | null {
    return this.inputs.has(id) ? `/inputs/${id}/manifest.yml` : null;
  }

  saveManifest(operation: Operation, { manifestText, owner }: SaveManifestOptions): Promise<Result<void>> {
    const owned = this.#requireOwner(owner);
    if (!owned.ok) return Promise.resolve(owned);
    this.inputs.set(operation.id, manifestText);
    return Promise.resolve(ok(undefined));
  }
}

/** Only validates. Like the real store, this one keeps the given object, so versions share their unchanged parts. */
function assertParses(state: LabState): void {
  const decoded = validateState({ ...toStored(state) }, state.version);
  if (decoded.kind !== 'good') throw new Error(`the document cannot be parsed: ${JSON.stringify(decoded)}`);
}
