// Renders a log, and the additions to a log that is followed.
import type { LogAddition } from '../../lab/context.ts';
import type { Output } from '../../ui/outcomes.ts';
import { recordedEventLines } from '../../ui/progress.ts';
import type { ResultOf } from '../call.ts';

export function logOutput({ source, log }: ResultOf<'logs'>, color: boolean): Output {
  if (source === 'events') return { json: { events: log }, text: recordedEventLines(log).join('\n'), verbatim: true };
  if (source === 'network') {
    const { text, ...json } = log;
    const note =
      json.unfiltered.length === 0
        ? ''
        : `note: nothing is logged for nodes that bypass the gateway: ${json.unfiltered.join(', ')}`;
    return { json: { source, ...json }, text: (text + note).trimEnd(), verbatim: true };
  }
  const text = stripControls(log.text, { keepsColor: color }).replace(/\n$/, '');
  return { json: { node: log.node, source, lines: text.split('\n') }, text, verbatim: true };
}

export function additionText(addition: LogAddition): string {
  return 'text' in addition
    ? stripControls(addition.text, { keepsColor: false })
    : `${recordedEventLines(addition.events).join('\n')}\n`;
}

/** A serial console ends its lines with CRLF, and firmware and boot loaders reset the screen and move the cursor. */
function stripControls(text: string, { keepsColor }: { readonly keepsColor: boolean }): string {
  const plain = text.replaceAll(/\r|\u{1b}(?:c|\[[\d;=?]*[A-HJKhl])/gu, '');
  return keepsColor ? plain : plain.replaceAll(/\u{1b}\[[\d;:]*m/gu, '');
}
