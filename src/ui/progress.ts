// Turns progress events into the live view model or plain log lines.
import { unreachable } from '../core/base/primitives.ts';
import { describeFailures } from '../core/errors/catalog.ts';
import type { DisplayEvent, StepPhase } from '../core/events.ts';
import type { DownloadProgress } from '../core/image/records.ts';
import { noNode } from '../core/plan/actions.ts';
import { stepKinds } from '../core/plan/step-kinds.ts';
import type { RecordedEvent } from '../core/state/model.ts';
import { downloadLine } from './images.ts';
import { withNextLines } from './warnings.ts';

export interface LiveModel {
  readonly rows: readonly LiveRow[];
  /** Messages that belong to no row, in order. */
  readonly messages: readonly string[];
  readonly download: DownloadProgress | null;
}

export interface LiveRow {
  readonly node: string;
  readonly stage: string;
  /** Monotonic time of the first event for the node. */
  readonly startedMs: number;
  readonly endedMs: number | null;
  readonly result: 'queued' | 'working' | 'good' | 'bad';
}

export const emptyLiveModel: LiveModel = { rows: [], messages: [], download: null };

const stepResults = {
  running: 'working',
  following: 'working',
  rebooting: 'working',
  done: 'good',
  rebooted: 'good',
  pending: 'queued',
  failed: 'bad',
  unknown: 'bad',
  unfinished: 'bad',
} as const satisfies Record<StepPhase, LiveRow['result']>;

/** The model after one more event, seen at `atMs`. */
export function nextLiveModel(model: LiveModel, event: DisplayEvent, atMs: number): LiveModel {
  switch (event.kind) {
    case 'note':
      return addMessage(model, event.text);
    case 'warning':
      return addMessage(
        model,
        `warning: ${event.node === null ? '' : `${nodeLabel(event.node)}: `}${withNextLines(event.text, event.next)}`,
      );
    case 'download':
      if (event.progress.ended) return addMessage({ ...model, download: null }, downloadLine(event.progress));
      return { ...model, download: event.progress };
    case 'waiting':
      if (event.node === null) return addMessage(model, `waiting for ${event.what}`);
      return updateRow(model, { node: event.node, atMs, stage: `waiting for ${event.what}` });
    case 'boot_stage':
      return updateRow(model, { node: event.node, atMs, stage: `booting (${event.stage})` });
    case 'boot_output':
      return updateRow(model, {
        node: event.node,
        atMs,
        stage: `booting${event.stage === null ? '' : ` (${event.stage})`}: ${event.text}`,
      });
    case 'operation_opened':
      return event.nodes.reduce(
        (next, node) => updateRow(next, { node, atMs, stage: 'waiting for its turn', result: 'queued' }),
        model,
      );
    case 'step_changed':
      if (event.state !== 'running') return model;
      return updateRow(model, { node: event.node, atMs, stage: stepLabel(event) });
    case 'node_finished':
      return updateRow(model, {
        node: event.node,
        atMs,
        stage: `${event.result.replaceAll('_', ' ')}${event.detail === null ? '' : ` (${event.detail})`}`,
        result: event.result === 'error' || event.result === 'not_started' ? 'bad' : 'good',
      });
    case 'provision_step':
      return updateRow(model, {
        node: event.node,
        atMs,
        stage: `step ${event.step}: ${event.phase}`,
        result: stepResults[event.phase],
      });
    case 'provision_output':
      if (event.text.trim() === '') return model;
      return event.nodes.reduce(
        (next, node) => updateRow(next, { node, atMs, stage: `step ${event.step}: ${plainOutput(event.text)}` }),
        model,
      );
    case 'node_failed':
      return updateRow(model, { node: event.node, atMs, stage: event.text, result: 'bad' });
    case 'operation_closed':
      if (event.status !== 'complete') return model;
      // Some steps report no result of their own.
      return model.rows
        .filter(({ result }) => result === 'working')
        .reduce((next, { node }) => updateRow(next, { node, atMs, stage: 'done', result: 'good' }), model);
    case 'checked':
      return model;
  }
}

/** The frame that stays on the screen. Nodes that had nothing to do or did not finish are left to the report. */
export function finalLiveModel(model: LiveModel): LiveModel {
  return { ...model, download: null, rows: model.rows.filter(({ endedMs }) => endedMs !== null) };
}

function addMessage(model: LiveModel, text: string): LiveModel {
  return { ...model, messages: [...model.messages, text] };
}

interface RowChange {
  readonly node: string;
  readonly atMs: number;
  readonly stage: string;
  readonly result?: LiveRow['result'];
}

function updateRow(model: LiveModel, { node: nodeName, atMs, stage, result = 'working' }: RowChange): LiveModel {
  const node = nodeLabel(nodeName);
  const before = model.rows.find((row) => row.node === node);
  const row: LiveRow = {
    node,
    stage,
    startedMs: before?.startedMs ?? atMs,
    endedMs: result === 'good' || result === 'bad' ? atMs : null,
    result,
  };
  const rows =
    before === undefined ? [...model.rows, row] : model.rows.map((each) => (each.node === node ? row : each));
  return { ...model, rows };
}

/** Formats an event as a log line. Null if it is hidden at this verbosity. */
export function eventLine(event: DisplayEvent, verbose: boolean): string | null {
  switch (event.kind) {
    case 'note':
      return event.text;
    case 'warning':
      return `warning: ${prefix(event.node)}${event.text}`;
    case 'download':
      return downloadLine(event.progress);
    case 'waiting':
      return `${prefix(event.node)}waiting for ${event.what} (at most ${formatTimeout(event.timeoutMs)})`;
    case 'boot_stage':
      return `${event.node}: booting (${event.stage})`;
    case 'boot_output':
      return null;
    case 'checked':
      return verbose ? checkLine(event) : null;
    case 'operation_opened':
      return `${event.command}${event.nodes.length === 0 ? '' : `: ${event.nodes.join(', ')}`} (operation ${event.operationId})`;
    case 'step_changed':
      return stepLine(event, verbose);
    case 'node_finished':
      return `${nodeLabel(event.node)}: ${event.result.replaceAll('_', ' ')}${event.detail === null ? '' : ` (${event.detail})`}`;
    case 'provision_step':
      return `${event.node}: step ${event.step}: ${event.phase}`;
    case 'provision_output':
      return `${event.nodes.length === 1 ? event.nodes.join() : event.step} | ${plainOutput(event.text)}`;
    case 'node_failed':
      return `${nodeLabel(event.node)}: error: ${event.text}`;
    case 'operation_closed':
      return verbose ? `operation ${event.operationId}: ${event.status}` : null;
    default:
      return unreachable(event);
  }
}

/** Drops colors and replaces tabs, which would otherwise be shown as escapes. */
function plainOutput(line: string): string {
  return line.replaceAll(/\p{Cc}\[[\d;?]*[A-Za-z]/gu, '').replaceAll('\t', '    ');
}

function checkLine({ name, needs, failures }: Extract<DisplayEvent, { readonly kind: 'checked' }>): string {
  return `checked ${name} (needs ${needs}): ${failures.length === 0 ? 'ok' : describeFailures(failures)}`;
}

type StepChanged = Extract<DisplayEvent, { readonly kind: 'step_changed' }>;

function stepLine(event: StepChanged, verbose: boolean): string | null {
  const { milestone } = stepKinds[event.action];
  const line = `${nodeLabel(event.node)}: ${stepLabel(event)}${event.disk === null ? '' : ` (${event.disk})`}`;
  if (verbose) return event.state === 'running' ? line : `${line}: ${event.state}`;
  return milestone && event.state === 'running' ? line : null;
}

function stepLabel({ action, isUnused }: StepChanged): string {
  return stepKinds[action].label + (isUnused === true ? ' of the unused replacement' : '');
}

function prefix(node: string | null): string {
  return node === null ? '' : `${nodeLabel(node)}: `;
}

function formatTimeout(ms: number): string {
  return ms < 120_000 ? `${Math.round(ms / 1000)} s` : `${Math.round(ms / 60_000)} min`;
}

/** An unterminated line is flushed beyond this length, to bound the buffer. */
const maxLineLength = 64 * 1024;

/** Splits streamed text into lines and prefixes each. */
export class LinePrefixer {
  readonly #mark: string;
  #rest = '';

  constructor(mark: string) {
    this.#mark = mark;
  }

  /** Returns the lines that this chunk completes. */
  add(chunk: string): string {
    const lines = (this.#rest + chunk).split('\n');
    this.#rest = lines.pop() ?? '';
    if (this.#rest.length > maxLineLength) {
      lines.push(this.#rest);
      this.#rest = '';
    }
    return lines.map((line) => `${this.#mark}${line}\n`).join('');
  }

  /** Flushes an unterminated last line. */
  end(): string {
    const rest = this.#rest;
    this.#rest = '';
    return rest === '' ? '' : `${this.#mark}${rest}\n`;
  }
}

/** Recorded events, one line each, oldest first. */
export function recordedEventLines(events: readonly RecordedEvent[]): readonly string[] {
  return events.map(({ at, node, text }) => `${at}  ${node === null ? '' : `${node}: `}${text}`);
}

/** Steps that belong to no node act on the lab directory, which is labeled `home` after the `--home` option. */
function nodeLabel(node: string): string {
  return node === noNode ? 'home' : node;
}
