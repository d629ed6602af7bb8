// An open lab: its selection, the order of its calls, and its disposal.
import { once } from 'node:events';
import { resolve } from 'node:path';
import type { OpenedLab, SelectedLab } from '../lab/environment.ts';
import { readsManifest, specs } from '../operations/specs.ts';
import type { OperationCall, WorkerRequest } from '../operations/worker-protocol.ts';
import { checkOptions } from './arguments.ts';
import { attempt, localError } from './error.ts';
import type { ApprovalOptions, OpenOptions } from './public-api.ts';
import { createDirectory, removeDirectory, type TemporaryDirectory } from './temporary-directory.ts';
import { callWorker } from './worker-client.ts';
import { WorkerPool } from './worker-pool.ts';

/** A larger input goes through the stdin of a separate worker. */
const maxInlineInputLength = 2 ** 20;

export interface Call extends OperationCall, Omit<ApprovalOptions, 'yes'> {
  readonly input?: string | Uint8Array | undefined;
  /** The lab that a clone fills. */
  readonly target?: Session;
}

interface Settings extends Pick<OpenOptions, 'file' | 'temporary' | 'onEvent'> {
  readonly location: Pick<WorkerRequest, 'cwd' | 'home' | 'lab' | 'opened' | 'remote'>;
  readonly env: NodeJS.ProcessEnv;
  readonly disposeOnExit: boolean;
  readonly manifest: string | undefined;
}

/** Selects the lab once, so that a later change of directory or environment cannot redirect a call. */
export async function openSession(options: OpenOptions): Promise<Session> {
  const settings = await readSettings(options);
  const { env, file, temporary } = settings;
  const { cwd } = settings.location;
  const directory = temporary === true ? await createDirectory(settings) : null;
  const location = { ...settings.location, home: directory?.home ?? settings.location.home };
  const { signal = new AbortController().signal } = options;
  try {
    const request = { ...location, call: null, file };
    const lab = (await callWorker(request, { env, signal })) as SelectedLab;
    const { home, selectedBy } = lab;
    const selected =
      selectedBy === 'directory'
        ? { ...location, opened: openedLab(lab, cwd) }
        : { ...location, ...(selectedBy === 'home' && { home }) };
    return new Session(home, { ...settings, location: selected }, directory);
  } catch (error) {
    if (directory !== null) await removeDirectory(directory);
    throw error;
  }
}

/** Another project may take the name of a new or purged lab, so a lab that a directory has selected is not named. */
function openedLab(lab: SelectedLab, cwd: string): OpenedLab {
  const { name, project, identity = null, newProject, fromRepository } = lab;
  return { project: project ?? newProject ?? cwd, name: project === null ? null : name, identity, fromRepository };
}

async function readSettings(options: OpenOptions): Promise<Settings> {
  checkOptions('openLab', options, [
    'file',
    'manifest',
    'image',
    'lab',
    'home',
    'remote',
    'temporary',
    'disposeOnExit',
    'cwd',
    'env',
  ]);
  const { file, manifest, lab = null, home = null, remote = null, temporary, disposeOnExit = false, onEvent } = options;
  if (file !== undefined && manifest !== undefined)
    throw localError('usage_error', 'openLab takes file or manifest, not both');
  if ([lab, home, temporary].filter(Boolean).length > 1)
    throw localError('usage_error', 'openLab takes only one of lab, home and temporary');
  if (disposeOnExit && temporary !== true)
    throw localError(
      'usage_error',
      'disposeOnExit needs temporary: true; for the clones of another lab, pass it to clone',
    );
  const image = options.image !== undefined && { PADDOCK_IMAGE: options.image };
  // The caller's loaders and debugger flags are not meant for the worker.
  const env = { ...process.env, NODE_OPTIONS: undefined, ...options.env, ...image };
  const cwd = await attempt('working_directory_gone', 'cannot read the working directory', () =>
    resolve(options.cwd ?? '.'),
  );
  const text = await attempt('usage_error', 'invalid manifest', () =>
    typeof manifest === 'object' ? JSON.stringify(manifest, null, 2) : manifest,
  );
  return {
    location: { cwd, home, lab, remote },
    env: temporary === true ? withoutLabName(env) : env,
    file: text === undefined ? file : '-',
    manifest: text,
    temporary,
    disposeOnExit,
    onEvent,
  };
}

/** A temporary lab has a directory of its own, with which a name would conflict. */
function withoutLabName(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return { ...env, PADDOCK_LAB: undefined };
}

export class Session {
  readonly home: string;
  #settings: Settings;
  readonly #directory: TemporaryDirectory | null;
  readonly #unfinished = new Map<AbortController, Promise<unknown>>();
  readonly #pool = new WorkerPool();
  #isOpen = true;
  #disposal: Promise<void> | null = null;

  constructor(home: string, settings: Settings, directory: TemporaryDirectory | null) {
    this.#directory = directory;
    this.home = home;
    this.#settings = settings;
  }

  async call(call: Call): Promise<unknown> {
    if (!this.#isOpen) throw localError('usage_error', 'the lab has been disposed; call openLab again');
    const stop = new AbortController();
    // Unlike a listener for each call, this causes no leak warning when many calls share a signal.
    const signal = call.signal === undefined ? stop.signal : AbortSignal.any([stop.signal, call.signal]);
    const run = (): Promise<unknown> => this.#run(call, signal).finally(() => this.#keepNewLab(call, signal));
    const result = isConcurrent(call) ? run() : enqueue(this.home, signal, run);
    this.#unfinished.set(stop, result);
    // Node collects a timeout signal to which only `AbortSignal.any` refers, and the timeout then never fires.
    callerSignals.set(stop, call.signal);
    try {
      return await result;
    } finally {
      this.#unfinished.delete(stop);
    }
  }

  /** Opens an empty temporary lab with the same manifest, environment and listener. */
  async openTemporary({
    disposeOnExit = this.#settings.disposeOnExit,
  }: Pick<OpenOptions, 'disposeOnExit'>): Promise<Session> {
    const settings = { ...this.#settings, env: withoutLabName(this.#settings.env), temporary: true, disposeOnExit };
    const directory = await createDirectory(settings);
    const { home } = directory;
    const { cwd, remote } = settings.location;
    return new Session(home, { ...settings, location: { cwd, remote, home, lab: null } }, directory);
  }

  /** Idempotent. After a failed purge the directory remains, and the next call tries again. */
  dispose(): Promise<void> {
    this.#isOpen = false;
    this.#disposal ??= this.#close().catch((error: unknown) => {
      this.#disposal = null;
      throw error;
    });
    return this.#disposal;
  }

  async #close(): Promise<void> {
    for (const stop of this.#unfinished.keys()) stop.abort();
    await Promise.allSettled(this.#unfinished.values());
    this.#pool.clear();
    const { location, env } = this.#settings;
    if (this.#directory === null) return;
    // The purge has no listeners, because a listener that throws would interrupt it.
    const request = {
      ...location,
      call: { operation: 'purge', request: { yes: true, ignoreManifest: true } },
    } as const;
    await callWorker(request, { env, signal: new AbortController().signal });
    await removeDirectory(this.#directory);
  }

  /** A lab that did not exist when the session was opened has its name only after `up` or `recreate`. Best effort. */
  async #keepNewLab({ operation }: Call, signal: AbortSignal): Promise<void> {
    const { location, env } = this.#settings;
    if (location.opened?.name !== null || (operation !== 'up' && operation !== 'recreate')) return;
    const lab = await callWorker({ ...location, call: null }, { env, signal }).catch(() => null);
    if (lab === null) return;
    const opened = openedLab(lab as SelectedLab, location.opened.project);
    this.#settings = { ...this.#settings, location: { ...location, opened } };
  }

  #run(call: Call, signal: AbortSignal): Promise<unknown> {
    const { location, env, file, manifest, temporary, disposeOnExit, onEvent } = this.#settings;
    const { operation, request, target, input = '' } = call;
    const pipes = [this.#directory, target && target.#directory].flatMap((directory) => directory?.reaper?.pipe ?? []);
    const lab = { ...location, disposeOnExit };
    const options = { env, signal, pipes, approve: call.approve, listeners: [onEvent, call.onEvent] };
    if (readsManifest(operation)) {
      const withManifest = { operation, request: { ...request, file, ignoresProtection: temporary } };
      return callWorker({ ...lab, call: withManifest, file }, { ...options, input: manifest });
    }
    if (operation === 'destroy' || operation === 'purge' || operation === 'snapshot restore')
      return callWorker(
        { ...lab, call: { operation, request: { ...request, ignoresProtection: temporary } } },
        options,
      );
    if (!isConcurrent(call) || operation === 'clone' || input.length > maxInlineInputLength)
      return callWorker({ ...lab, call: { operation, request } }, { ...options, input });
    const inline = operation === 'exec' ? { ...request, inputBase64: Buffer.from(input).toString('base64') } : request;
    return callWorker({ ...lab, call: { operation, request: inline } }, { ...options, pool: this.#pool });
  }
}

/** A call that takes no lock does not wait for earlier calls. A clone holds its source's lock only until the files are linked. */
function isConcurrent({ operation }: Call): boolean {
  const { changes } = specs[operation];
  return changes === 'nothing' || changes === 'guest' || operation === 'clone';
}

const callerSignals = new WeakMap<AbortController, AbortSignal | undefined>();

/** The end of the queue for each lab directory. The state lock excludes other calls, but does not order them. */
const queues = new Map<string, Promise<unknown>>();

/** Calls `run` after all earlier calls, or as soon as the signal aborts, in which case `run` must do nothing. */
function enqueue(home: string, signal: AbortSignal, run: () => Promise<unknown>): Promise<unknown> {
  if (signal.aborted) return run();
  const previous = queues.get(home) ?? Promise.resolve();
  const waiting = new AbortController();
  const result = Promise.race([previous, once(signal, 'abort', { signal: waiting.signal })]).then(() => {
    waiting.abort();
    return run();
  });
  const end = Promise.allSettled([previous, result]).then(() => {
    if (queues.get(home) === end) queues.delete(home);
  });
  queues.set(home, end);
  return result;
}
