// Renders warnings as text and JSON, with suggested commands that select the user's lab.
import { oneLine } from '../core/base/text.ts';
import type { NextCommand } from '../core/errors/classes.ts';
import type { DisplayEvent, Event } from '../core/events.ts';
import { type DescribedWarning, describeWarning, type Warning } from '../core/warnings/catalog.ts';
import { failureJson, formatCommand, type InvocationOptions } from './errors.ts';

function formatWarning(warning: Warning, options: InvocationOptions): DescribedWarning {
  return describeWarning(warning, (command) => formatCommand(command, options));
}

export function warningMessages(warnings: readonly Warning[], options: InvocationOptions): readonly string[] {
  return warnings.map((warning) => formatWarning(warning, options).message);
}

/** Like `warningMessages`, for text output. */
export function warningTexts(warnings: readonly Warning[], options: InvocationOptions): readonly string[] {
  return warnings.map((warning) => {
    const { message, next } = formatWarning(warning, options);
    return withNextLines(message, next);
  });
}

/** Appends a line for each suggested command that the message does not quote. */
export function withNextLines(message: string, next: readonly string[] = []): string {
  return [message, ...next.filter((command) => !message.includes(command)).map(oneLine)].join('\n  next: ');
}

/** The JSON keys for a node's warnings. `warnings` has only the messages. */
export function warningsJson(
  warnings: readonly Warning[],
  options: InvocationOptions,
): { readonly warnings: readonly string[]; readonly warningDetails: readonly DescribedWarning[] } {
  const warningDetails = warnings.map((warning) => formatWarning(warning, options));
  return { warnings: warningDetails.map(({ message }) => message), warningDetails };
}

export function toDisplayEvent(event: Event, invocation: InvocationOptions): DisplayEvent {
  if (event.kind !== 'warning' && event.kind !== 'node_failed') return event;
  const options = event.about === undefined ? invocation : { file: null, ...event.about };
  if (event.kind === 'node_failed')
    return { kind: event.kind, node: event.node, text: failureJson(event.failure, options).message };
  const { reason, message, next } = formatWarning(event.warning, options);
  return { kind: 'warning', node: event.node, text: message, reason, next };
}

/** The commands that the warnings suggest, before any options are added. */
export function suggestedByWarnings(warnings: readonly Warning[]): readonly NextCommand[] {
  const commands: NextCommand[] = [];
  for (const warning of warnings) {
    describeWarning(warning, (command) => {
      commands.push(command);
      return '';
    });
  }
  return commands;
}
