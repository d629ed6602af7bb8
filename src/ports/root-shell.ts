// A root shell in a guest that needs neither its network nor a login.
import type { Result } from '../core/errors/result.ts';
import type { DetachReason, VmTarget } from './backend.ts';

export interface RootConsole {
  /**
   * Connects the caller's streams to a new shell, which ends with the session. Fails with `root_shell_unavailable`,
   * `console_busy` or `vm_unreachable` before anything runs, and with `root_shell_lost` afterwards.
   */
  open(target: VmTarget, mode: ShellMode, signal: AbortSignal): Promise<Result<ShellEnd>>;
  /** Runs a read-only script without the caller's streams, and returns its output. Fails like `open`. */
  query(target: VmTarget, script: string, signal: AbortSignal): Promise<Result<string>>;
}

/** `script` runs `text`, or else all of the input. */
export type ShellMode =
  | { readonly kind: 'script'; readonly text?: string }
  | { readonly kind: 'terminal'; readonly rows: number; readonly columns: number; readonly type: string };

/** A number is the shell's exit status. */
export type ShellEnd = number | DetachReason;
