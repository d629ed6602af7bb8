// Shows engine events as progress while a command runs.
import { oneLine } from '../core/base/text.ts';
import { fitToTerminal } from '../core/base/wrap.ts';
import type { DisplayEvent } from '../core/events.ts';
import type { Streams } from '../lab/environment.ts';
import { eventLine } from '../ui/progress.ts';
import { withNextLines } from '../ui/warnings.ts';
import type { Invocation } from './command.ts';

/** Shows progress while a command runs. Call `close` before writing anything else. */
export interface EventView {
  emit(event: DisplayEvent): void;
  close(): void;
}

interface EventViewOptions {
  readonly stderr: Streams['stderr'];
  readonly env: Invocation['env'];
  readonly verbose: boolean;
  /** Shows the live view instead of lines, if the terminal supports it. */
  readonly live: boolean;
}

const progressLineIntervalMs = 5_000;

/** Most commands stop within this time and need no notice. */
const interruptNoticeDelayMs = 500;

export async function openEventView(options: EventViewOptions): Promise<EventView> {
  const lines = lineView(options);
  return withoutRepeatedWarnings(supportsLiveView(options) ? await liveView(options, lines) : lines);
}

async function liveView({ stderr }: EventViewOptions, lines: EventView): Promise<EventView> {
  const { openLiveView } = await import('../ui/tui/live-view.tsx');
  return openLiveView(stderr as unknown as NodeJS.WriteStream, lines);
}

/** The preflight checks run again after a prompt, a download or a wait for the lock, and repeat their warnings. */
function withoutRepeatedWarnings(view: EventView): EventView {
  const shown = new Set<string>();
  return {
    emit(event) {
      if (event.kind === 'warning' && event.node === null) {
        // The available memory differs from one check to the next.
        const key = event.reason === 'memory_overcommitted' ? event.reason : event.text;
        if (shown.has(key)) return;
        shown.add(key);
      }
      view.emit(event);
    },
    close() {
      view.close();
    },
  };
}

/** Adds a notice to the view if the command does not stop promptly after an interrupt. */
export function withInterruptNotice(view: EventView, signal: AbortSignal): EventView {
  let timer: NodeJS.Timeout | undefined;
  const onAbort = (): void => {
    const text = 'interrupted: stopping at the next safe point; press Ctrl-C again to exit immediately';
    timer = setTimeout(() => {
      view.emit({ kind: 'note', text });
    }, interruptNoticeDelayMs);
  };
  signal.addEventListener('abort', onAbort, { once: true });
  return {
    emit: (event) => {
      view.emit(event);
    },
    close() {
      signal.removeEventListener('abort', onAbort);
      clearTimeout(timer);
      view.close();
    },
  };
}

function supportsLiveView({ live, stderr, env, verbose }: EventViewOptions): boolean {
  const inCi = (env['CI'] ?? '') !== '' && env['CI'] !== 'false';
  // Drawing on a terminal of unknown size would clear the screen.
  const isLargeEnough = stderr.isTTY === true && (stderr.rows ?? 0) >= 5 && (stderr.columns ?? 0) >= 20;
  return live && !verbose && isLargeEnough && env['TERM'] !== 'dumb' && !inCi;
}

function lineView({ stderr, verbose }: EventViewOptions): EventView {
  let nextProgressMs = 0;
  return {
    emit(event) {
      if (event.kind === 'download' && !event.progress.ended) {
        if (performance.now() < nextProgressMs) return;
        nextProgressMs = performance.now() + progressLineIntervalMs;
      }
      const line = eventLine(event, verbose);
      const next = event.kind === 'warning' ? event.next : [];
      if (line === null) return;
      const text = fitToTerminal(`${withNextLines(oneLine(line), next)}\n`, stderr);
      const mayBeRaw = event.kind === 'note' && event.isDuringSession === true && stderr.isTTY === true;
      stderr.write(mayBeRaw ? text.replaceAll('\n', '\r\n') : text);
    },
    close: () => undefined,
  };
}
