// Passes this process's signals to a user's command in a guest, through a second session of the command's connection.
// Only a signal ends the command. A connection that is lost leaves it running.
import { randomBytes } from 'node:crypto';
import { constants } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { startActiveTimeout } from '../../core/base/timeout.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import { signalCommand } from '../../core/guest/job.ts';
import { sshErrorStatus } from '../../core/guest/ssh.ts';
import type { GuestTarget } from '../../ports/guest.ts';
import { addAbortListener } from '../system/exec.ts';
import { addJobListener, type JobListener } from '../system/signals.ts';
import { assembleScript, type GuestDependencies, sshRequest } from './exec.ts';

/** How long a command has after SIGTERM or SIGHUP, and how long a guest has to confirm a signal. */
const graceMs = 10_000;
const killTimeoutMs = 5000;
/** Lets the last output arrive, or a command start that the signal has overtaken. */
const settleMs = 1000;
/** A process that the command has left behind can hold its streams open. This often checks whether only that remains. */
const maxEndChecks = 10;

/** `spared` answers only `insist`. */
type Delivery = 'delivered' | 'not_running' | 'spared' | 'unanswered';
const deliveries: Readonly<Record<number, Delivery>> = { 0: 'delivered', 3: 'not_running', 4: 'spared' };

type Hooks = Omit<JobListener, 'onSignal'>;

interface Session {
  readonly target: GuestTarget;
  readonly ended: AbortSignal;
}

export function newToken(): string {
  return randomBytes(6).toString('hex');
}

export class Job {
  readonly token = newToken();
  readonly #deps: GuestDependencies;
  readonly #caller: AbortSignal;
  readonly #disconnect = new AbortController();
  /** Set while the command's session is open. */
  #session: Session | null = null;
  #queue: Promise<unknown> = Promise.resolve();
  #lastSignal: NodeJS.Signals | null = null;
  #hasInterrupt = false;
  /** The guest has not confirmed the end of a command that was to end. */
  mayBeRunning = false;

  constructor(deps: GuestDependencies, caller: AbortSignal) {
    this.#deps = deps;
    this.#caller = caller;
  }

  /** Aborts when the session must be closed without waiting for the command. */
  get signal(): AbortSignal {
    return this.#disconnect.signal;
  }

  /** Runs everything that leads up to the command, which an abort of the caller ends at once. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    const onAbort = (): void => {
      const { reason } = this.#caller as { readonly reason: unknown };
      if (this.#session === null) this.#disconnect.abort(reason);
      else this.#receive(reason === 'SIGINT' || reason === 'SIGHUP' ? reason : 'SIGTERM');
    };
    if (this.#caller.aborted) onAbort();
    return work().finally(addAbortListener(this.#caller, onAbort));
  }

  /** Runs the session of the command. `target` must lead to the same connection. */
  async supervise<T extends Result<number> | null>(
    target: GuestTarget,
    session: () => Promise<T>,
    hooks: Hooks = {},
  ): Promise<T | Result<number>> {
    const ended = new AbortController();
    this.#session = { target, ended: ended.signal };
    const removeListener = addJobListener({
      onSignal: (name) => {
        if (name === 'detach') this.#disconnect.abort();
        else this.#receive(name as NodeJS.Signals);
      },
      onSuspend: () => this.send('STOP'),
      onResume: () => void this.send('CONT'),
      ...hooks,
    });
    try {
      const exit = await session();
      // A signal that precedes the command ends the session's shell, which ssh reports as its own error.
      const isEarly = exit?.ok === true && exit.value === sshErrorStatus;
      return isEarly && this.#lastSignal !== null ? ok(128 + constants.signals[this.#lastSignal]) : exit;
    } finally {
      removeListener();
      ended.abort();
      this.#session = null;
      if (this.#caller.aborted) this.#disconnect.abort(this.#caller.reason);
    }
  }

  /** Sends an action of signal-command.sh after the earlier ones. */
  send(...action: readonly string[]): Promise<Delivery> {
    const delivery = this.#queue.then(() => this.#deliver(action, graceMs));
    this.#queue = delivery;
    return delivery;
  }

  /** For a second Ctrl-C on the command's own terminal. An interactive command is left only if its guest is silent. */
  async insist({ isInteractive }: { readonly isInteractive: boolean }): Promise<void> {
    const delivery = await this.#deliver([isInteractive ? '0' : 'insist'], graceMs);
    if (!isInteractive || delivery === 'unanswered') await this.#disconnectAfter(delivery, 'SIGINT');
  }

  #receive(name: NodeJS.Signals): void {
    if (this.signal.aborted) return;
    const isForced = name === 'SIGKILL' || (name === 'SIGINT' && this.#hasInterrupt);
    this.#hasInterrupt ||= name === 'SIGINT';
    if (isForced) return void this.#kill('SIGINT');
    this.#lastSignal = name;
    void this.#forward(name);
    if (name !== 'SIGTERM' && name !== 'SIGHUP') return;
    const cancel = startActiveTimeout(graceMs, globalThis, () => void this.#kill(name));
    addAbortListener(this.#session?.ended, cancel);
  }

  async #forward(name: NodeJS.Signals): Promise<void> {
    let delivery = await this.send(name.slice('SIG'.length));
    if (delivery === 'not_running' && (await this.#settle())) delivery = await this.send(name.slice('SIG'.length));
    for (let count = 0; delivery === 'delivered' && count < maxEndChecks && (await this.#settle()); count += 1)
      if ((await this.send('0')) === 'not_running') delivery = 'not_running';
    if (delivery !== 'delivered') await this.#disconnectAfter(delivery, name);
  }

  async #kill(cause: NodeJS.Signals): Promise<void> {
    await this.#disconnectAfter(await this.#deliver(['KILL'], killTimeoutMs), cause);
  }

  async #disconnectAfter(delivery: Delivery, cause: NodeJS.Signals): Promise<void> {
    if (delivery === 'spared' || this.#session === null) return;
    if (delivery !== 'unanswered' && !(await this.#settle())) return;
    this.mayBeRunning = delivery === 'unanswered';
    this.#disconnect.abort(cause);
  }

  /** Returns false if the session ends during the wait. */
  async #settle(): Promise<boolean> {
    const signal = this.#session?.ended;
    return signal !== undefined && sleep(settleMs, true, { signal }).catch(() => false);
  }

  async #deliver(action: readonly string[], timeoutMs: number): Promise<Delivery> {
    const session = this.#session;
    if (session === null) return 'not_running';
    // The process of a reused connection holds the streams of ssh open after its timeout, until the guest answers.
    let cancelTimeout = (): void => undefined;
    const timeout = new Promise<Delivery>((resolve) => {
      cancelTimeout = startActiveTimeout(timeoutMs, globalThis, () => {
        resolve('unanswered');
      });
    });
    const removeListener = addAbortListener(session.ended, cancelTimeout);
    return Promise.race([this.#ask(session, action, timeoutMs), timeout]).finally(() => {
      cancelTimeout();
      removeListener();
    });
  }

  async #ask(session: Session, action: readonly string[], timeoutMs: number): Promise<Delivery> {
    const command = signalCommand(await assembleScript(this.#deps, 'signal-command'), this.token, action);
    const { agent: _agent, ...target } = session.target;
    // A server may allow only one session on a connection.
    const routes = 'control' in target ? [target, { ...target, control: undefined }] : [target];
    for (const route of routes) {
      const request = { ...sshRequest(this.#deps, route, command), timeoutMs, signal: session.ended };
      const sent = await this.#deps.programs.run(request);
      if (!sent.ok) break;
      if (sent.value.exitStatus !== sshErrorStatus) return deliveries[sent.value.exitStatus] ?? 'unanswered';
    }
    return 'unanswered';
  }
}
