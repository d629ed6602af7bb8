// Reads the user's provisioning scripts.
import type { Readable } from 'node:stream';
import { fail, failure, ok } from '../../core/errors/result.ts';
import type { ScriptFiles } from '../../ports/host.ts';
import { readPipedInput } from './piped-input.ts';

export const maxScriptBytes = 16 * 2 ** 20;
/** Linux reads this much of a script to find its interpreter. */
const maxShebangBytes = 256;

/** Implements the ScriptFiles port. A script may be a pipe, as with the shell's `<(command)`. */
export function createScriptFiles(stdin: Readable): ScriptFiles {
  return {
    async read(path, signal) {
      const input = await readPipedInput(path, { stdin, signal, maxBytes: maxScriptBytes });
      if (input === 'interrupted') return fail(failure('interrupted', { command: 'provision' }));
      const script = 'problem' in input ? input : normalizeScript(input.bytes);
      if ('bytes' in script) return ok(script.bytes);
      return fail(failure('script_unreadable', { path: path === '-' ? '<stdin>' : path, problem: script.problem }));
    },
  };
}

/** Converts CRLF, and drops a byte order mark, which would hide the `#!` line from the kernel. */
export function normalizeScript(bytes: Uint8Array): { readonly bytes: Uint8Array } | { readonly problem: string } {
  // Latin-1 preserves every byte.
  const text = withUnixLineEndings(
    Buffer.from(bytes)
      .toString('latin1')
      .replace(/^\u00ef\u00bb\u00bf/u, ''),
  );
  if (text === '') return { problem: 'is empty' };
  if (/^(?:\u00ff\u00fe|\u00fe\u00ff)/u.test(text)) return { problem: 'is UTF-16 text (save it as UTF-8)' };
  // The kernel would treat the carriage return as part of the interpreter name and give a confusing error.
  if (/^#![^\n]*\r/.test(text.slice(0, maxShebangBytes)))
    return { problem: 'has a carriage return in its first line (save it with LF line endings)' };
  return { bytes: Buffer.from(text, 'latin1') };
}

/** Converts text whose first line ends in CRLF. In a binary or an LF script, a carriage return may be data. */
function withUnixLineEndings(text: string): string {
  const isCrlfText = /^[^\n]*\r(?:\n|$)/.test(text) && !text.includes('\0');
  return isCrlfText ? text.replaceAll(/\r(?=\n|$)/g, '') : text;
}
