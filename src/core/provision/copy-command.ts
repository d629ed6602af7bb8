// The launch text that puts the payload of a `copy` in its place in a guest.
import { posix } from 'node:path';
import { compactScript, type GuestScript } from '../guest/scripts.ts';
import type { LoadedAction } from './model.ts';
import { payloadFile, quote } from './quote.ts';

type Copy = Extract<LoadedAction, { readonly kind: 'copy' }>;

/** From this size on, the guest's disk space matters more than the time that a few more programs take. */
const minLargeBytes = 16 * 2 ** 20;

export function copyScript({ source }: Copy): GuestScript {
  return source === 'file' ? 'copy-step-file' : 'copy-step-directory';
}

/** `script` is the text of `copyScript`. `id` is a file name that identifies the step and its destination. */
export function copyCommand(script: string, copy: Copy, id: string, payloadBytes: number): string {
  const { source, to, owner = '', fileMode } = copy;
  const destination = to.startsWith('/') ? to : `./${to.replace(/^~(?:\/|$)/u, '')}`;
  const details = source === 'file' ? fileArguments(copy, payloadBytes) : [fileMode?.toString(8) ?? '', source];
  const args = [id, owner, destination, ...details].map(quote).join(' ');
  // The setsid of BusyBox starts its own shell instead of the guest's, which may rename files without a process.
  const run = source === 'file' ? 'eval "$paddock_copy"' : 'exec /bin/sh -c "$paddock_copy" paddock "$@"';
  return `paddock_copy=${quote(compactScript(script))}; set -- ${payloadFile} ${args}; ${run}`;
}

function fileArguments({ path, mode, to, fileMode }: Copy, payloadBytes: number): readonly string[] {
  const name = posix.basename(path);
  const kind = (mode & 0o100) === 0 ? 'plain' : 'executable';
  return [
    name,
    JSON.stringify([to, name]),
    (fileMode ?? 0o600 | (mode & 0o755)).toString(8),
    fileMode === undefined ? kind : 'exact',
    payloadBytes >= minLargeBytes ? 'large' : 'small',
  ];
}
