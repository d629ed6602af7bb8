// Asks the user to confirm an action on the terminal.
import { createInterface } from 'node:readline';
import { fitToTerminal, type TextDestination } from '../../core/base/wrap.ts';
import type { Approver } from '../../ports/host.ts';
import { addAbortListener } from './exec.ts';

export interface Terminal {
  readonly input: NodeJS.ReadableStream & { readonly isTTY?: boolean };
  readonly output: NodeJS.WritableStream & TextDestination;
  /** Aborting, for example by Ctrl-C, declines an open prompt. */
  readonly signal: AbortSignal;
}

/** Approves only if the user types the expected text. End of input or an interrupt declines. */
export function createTerminalApprover({ input, output, signal }: Terminal): Approver {
  return {
    async confirm({ lines, expected }) {
      // Print this even without a terminal, so that the user sees what needs confirmation.
      output.write(fitToTerminal(`${lines.join('\n')}\n`, output));
      if (input.isTTY !== true || output.isTTY !== true) return { kind: 'no_terminal' };
      output.write(fitToTerminal(`Type ${expected} to confirm: `, output));
      const typed = await readLine(input, signal);
      // The user did not press Enter, so end the prompt's line.
      if (typed === null) output.write('\n');
      return typed === expected ? { kind: 'approved' } : { kind: 'declined', typed };
    },
  };
}

/**
 * Asks a question whose default is yes. `third` is a further answer, for which its first letter is enough.
 * Returns null for any other answer, the end of input or an interrupt.
 */
export async function askYesOrNo(
  { input, output, signal }: Terminal,
  question: string,
  third?: string,
): Promise<boolean | 'third' | null> {
  output.write(fitToTerminal(`${question} [Y/n${third === undefined ? '' : `/${third.charAt(0)}`}] `, output));
  const typed = await readLine(input, signal);
  if (typed === null) {
    output.write('\n');
    return null;
  }
  if (third !== undefined && [third, third.charAt(0)].includes(typed.toLowerCase())) return 'third';
  if (/^no?$/iu.test(typed)) return false;
  return /^(?:y|yes)?$/iu.test(typed) ? true : null;
}

function readLine(input: NodeJS.ReadableStream, signal: AbortSignal): Promise<string | null> {
  return new Promise((resolve) => {
    // Leave line editing to the terminal, so that Ctrl-C still raises SIGINT.
    const lines = createInterface({ input, terminal: false });
    const finish = (answer: string | null) => {
      removeAbortListener();
      resolve(answer);
      lines.close();
    };
    const decline = () => {
      finish(null);
    };
    const removeAbortListener = addAbortListener(signal, decline);
    lines.once('line', (line) => {
      finish(line.trim());
    });
    lines.once('close', decline);
    if (signal.aborted) decline();
  });
}
