// Progress events that commands send to the user interface.
import type { NodeName, Uuid } from './base/primitives.ts';
import type { Failure } from './errors/result.ts';
import type { BootStage } from './guest/boot-console.ts';
import type { DownloadProgress } from './image/records.ts';
import type { ActionKind } from './plan/actions.ts';
import type { StepState } from './state/step-status.ts';
import type { Warning } from './warnings/catalog.ts';

/** `following`: an earlier command started the step. */
export type StepPhase =
  | 'running'
  | 'following'
  | 'rebooting'
  | 'done'
  | 'rebooted'
  | 'failed'
  | 'unknown'
  | 'unfinished'
  | 'pending';

/** The options that select the lab of an event, if that is not the lab of the command. */
interface OtherLab {
  readonly lab: string | null;
  readonly home: string | null;
}

/** Events are for display only and never affect what a command does. */
export type Event =
  /** During a session, the terminal may be in raw mode. */
  | { readonly kind: 'note'; readonly text: string; readonly isDuringSession?: true }
  | { readonly kind: 'warning'; readonly node: NodeName | null; readonly warning: Warning; readonly about?: OtherLab }
  | { readonly kind: 'download'; readonly progress: DownloadProgress }
  /** Sent when a wait lasts longer than a second. */
  | { readonly kind: 'waiting'; readonly node: NodeName | null; readonly what: string; readonly timeoutMs: number }
  /** Sent once for each stage that the console reaches during a wait for a login. */
  | { readonly kind: 'boot_stage'; readonly node: NodeName; readonly stage: BootStage }
  /** The console's last line during that wait, as plain text. Lines are skipped if they come quickly. */
  | { readonly kind: 'boot_output'; readonly node: NodeName; readonly stage: BootStage | null; readonly text: string }
  /** The result of a preflight check. Its failures are also part of the command's result. */
  | { readonly kind: 'checked'; readonly name: string; readonly needs: string; readonly failures: readonly Failure[] }
  | {
      readonly kind: 'operation_opened';
      readonly operationId: Uuid;
      readonly command: string;
      readonly nodes: readonly NodeName[];
    }
  | {
      readonly kind: 'step_changed';
      readonly node: NodeName;
      readonly action: ActionKind;
      readonly disk: string | null;
      /** The step deletes a disk of a replacement that never became the node. */
      readonly isUnused?: true;
      readonly state: StepState;
    }
  | {
      readonly kind: 'node_finished';
      readonly node: NodeName;
      readonly result:
        | 'ready'
        | 'running'
        | 'stopped'
        | 'suspended'
        | 'resized'
        | 'destroyed'
        | 'done'
        | 'unchanged'
        | 'error'
        | 'not_started';
      readonly detail: string | null;
    }
  | {
      readonly kind: 'provision_step';
      readonly node: NodeName;
      readonly step: string;
      readonly phase: StepPhase;
      /** The output of the step takes the place of the live view. */
      readonly terminal?: true;
    }
  /** One line, with secrets hidden. A playbook has several nodes. */
  | {
      readonly kind: 'provision_output';
      readonly nodes: readonly NodeName[];
      readonly step: string;
      readonly text: string;
    }
  | { readonly kind: 'node_failed'; readonly node: NodeName; readonly failure: Failure; readonly about?: OtherLab }
  | { readonly kind: 'operation_closed'; readonly operationId: Uuid; readonly status: string };

/** An event as the user sees it: a warning or failure has become text, with commands that select the user's lab. */
export type DisplayEvent =
  | Exclude<Event, { readonly kind: 'warning' | 'node_failed' }>
  | { readonly kind: 'node_failed'; readonly node: NodeName; readonly text: string }
  | {
      readonly kind: 'warning';
      readonly node: NodeName | null;
      readonly text: string;
      readonly reason: string;
      readonly next: readonly string[];
    };
