// Types that make the compiler reject a mutation unless it is authorized and its step has been committed.
import type { Brand } from '../base/primitives.ts';
import type { Result } from '../errors/result.ts';
import type { Action, Authorized } from '../plan/actions.ts';

/**
 * An authorized action whose step is committed as `running`. Every effect requires one, and only the engine's step
 * runner creates it.
 */
export type Running<A extends Action> = Authorized<A> & Brand<'Running'> & LockCheck;

/** Checked immediately before an effect, because the command may have lost the lock since the step started. */
export interface LockCheck {
  /** Rereads the state. Fails with `fenced` if another command has taken the lock. */
  readonly stillOwned: () => Promise<Result<void>>;
}

/** An action and the id of its step in the open operation. */
export interface OperationStep<A extends Action> {
  readonly id: string;
  readonly action: A;
}

/** Runs the effect, or fails with `fenced` if another command has taken the lock. */
export async function runIfLockHeld<T>(lock: LockCheck, effect: () => Promise<Result<T>>): Promise<Result<T>> {
  const owned = await lock.stillOwned();
  return owned.ok ? effect() : owned;
}
