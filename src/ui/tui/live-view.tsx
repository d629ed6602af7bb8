// The live progress display for interactive terminals, drawn with Ink.
import { Box, render, Static, Text } from 'ink';
import type { ReactElement } from 'react';
import { fitToTerminal } from '../../core/base/wrap.ts';
import type { DisplayEvent } from '../../core/events.ts';
import { escapeForTerminal } from '../format.ts';
import { downloadLine } from '../images.ts';
import { emptyLiveModel, finalLiveModel, type LiveModel, type LiveRow, nextLiveModel } from '../progress.ts';

export interface LiveView {
  emit(event: DisplayEvent): void;
  /** Stops drawing and leaves the results on the screen. */
  close(): void;
}

const redrawIntervalMs = 250;
const drawnEvents = new Set<DisplayEvent['kind']>(['operation_opened', 'download', 'provision_step', 'boot_stage']);
/** A command that works on two labs has two views. Ink has one frame for each terminal, so they share the drawing. */
const drawings = new WeakMap<NodeJS.WriteStream, LiveView>();

/**
 * Draws progress from the first operation, download, step or boot until the view is closed. Earlier events go to `fallback`,
 * because drawing would hide the cursor of a prompt and overwrite its text.
 */
export function openLiveView(terminal: NodeJS.WriteStream, fallback: Pick<LiveView, 'emit'>): LiveView {
  let isReleased = false;
  const close = (): void => {
    drawings.get(terminal)?.close();
    drawings.delete(terminal);
  };
  return {
    emit(event) {
      if (event.kind === 'provision_step' && event.terminal) {
        close();
        isReleased = true;
      }
      if (!isReleased && drawnEvents.has(event.kind) && !drawings.has(terminal))
        drawings.set(terminal, startDrawing(terminal));
      (drawings.get(terminal) ?? fallback).emit(event);
    },
    close,
  };
}

/** Does not read the keyboard, so Ctrl-C still sends SIGINT. */
function startDrawing(terminal: NodeJS.WriteStream): LiveView {
  let model = emptyLiveModel;
  const frame = () => (
    <LiveRows model={model} nowMs={performance.now()} height={terminal.rows - 1} columns={terminal.columns} />
  );
  const app = render(frame(), { stdout: terminal, stderr: terminal, exitOnCtrlC: false, patchConsole: false });
  const timer = setInterval(() => {
    app.rerender(frame());
  }, redrawIntervalMs);
  // The view must not keep a stalled command alive.
  timer.unref();
  return {
    emit(event) {
      model = nextLiveModel(model, event, performance.now());
      // A step can print thousands of lines per second, so the timer draws them.
      if (event.kind !== 'provision_output') app.rerender(frame());
    },
    close() {
      clearInterval(timer);
      model = finalLiveModel(model);
      app.rerender(frame());
      app.unmount();
    },
  };
}

const barWidth = 24;
const symbols = { queued: '…', working: '…', good: '✓', bad: '✗' } as const;
const colors = { queued: 'yellow', working: 'yellow', good: 'green', bad: 'red' } as const;

interface LiveRowsProps {
  readonly model: LiveModel;
  readonly nowMs: number;
  /** Maximum number of lines. Ink would clear the scrollback to redraw a frame taller than the terminal. */
  readonly height: number;
  readonly columns: number;
}

/**
 * Draws one row per node, with its elapsed time and current stage. Notes are printed once above the rows.
 * They are never truncated, because they may be the only report of a recovery or a disk change.
 */
export function LiveRows({ model, nowMs, height, columns }: LiveRowsProps): ReactElement {
  const width = Math.max(4, ...model.rows.map((row) => row.node.length));
  const maxRows = Math.max(1, height - 1);
  const rows = selectVisibleRows(model.rows, maxRows);
  const hidden = model.rows.length - rows.length;
  const messages = model.messages.map((text) => fitToTerminal(escapeForTerminal(text), { isTTY: true, columns }));
  // Ink must not wrap the messages again, because it splits commands. A character takes at most two columns.
  const messageWidth = 2 * Math.max(columns, ...messages.map(({ length }) => length));
  return (
    <Box flexDirection="column">
      <Static items={messages} style={{ width: messageWidth }}>
        {(text, index) => (
          <Text key={index} dimColor>
            {text}
          </Text>
        )}
      </Static>
      {model.download === null ? null : <Text wrap="truncate-end">{downloadLine(model.download, barWidth)}</Text>}
      {rows.map((row) => (
        <Text key={row.node} wrap="truncate-end">
          <Text color={colors[row.result]}>{symbols[row.result]}</Text> {row.node.padEnd(width)}{' '}
          {formatElapsed(row, nowMs)} {escapeForTerminal(row.stage)}
        </Text>
      ))}
      {hidden > 0 ? <Text dimColor>and {String(hidden)} more</Text> : null}
    </Box>
  );
}

/** Selects the rows that fit, preferring failed nodes and then nodes in progress. */
function selectVisibleRows(rows: readonly LiveRow[], maxRows: number): readonly LiveRow[] {
  if (rows.length <= maxRows) return rows;
  const order = { bad: 0, working: 1, queued: 2, good: 3 } as const;
  const chosen = new Set(rows.toSorted((a, b) => order[a.result] - order[b.result]).slice(0, maxRows));
  return rows.filter((row) => chosen.has(row));
}

function formatElapsed(row: LiveRow, nowMs: number): string {
  const seconds = Math.max(0, Math.floor(((row.endedMs ?? nowMs) - row.startedMs) / 1000));
  return `${String(seconds).padStart(3)} s`;
}
