import { fitToTerminal } from '../../../src/core/base/wrap.ts';

export const onTerminal = (text: string, columns = 80) => fitToTerminal(text, { isTTY: true, columns });

/** The non-empty lines that remain after the cursor movements and erasures of the live view. */
export function finalScreen(output: string): readonly string[] {
  const lines = [''];
  let row = 0;
  for (const [token] of output.matchAll(/\u001b\[[\d;?]*[a-zA-Z]|[^\r]/gu)) {
    if (token === '\n') row += 1;
    else if (token === '\u001b[1A') row -= 1;
    else if (token === '\u001b[2K') lines[row] = '';
    else if (!token.startsWith('\u001b')) lines[row] = (lines[row] ?? '') + token;
  }
  return lines.filter((line) => line !== '');
}
