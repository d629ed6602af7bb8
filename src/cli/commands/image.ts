import { basename, isAbsolute, resolve } from 'node:path';
import { fail, failure, usageError } from '../../core/errors/result.ts';
import { boxFileRefusal, isBoxFile } from '../../core/image/boxes.ts';
import { parseChecksum } from '../../core/image/selector.ts';
import { perform } from '../../operations/perform.ts';
import type { OptionsOf } from '../../operations/specs.ts';
import type { CommandResult, HandWritten, Invocation } from '../command.ts';

export const commands: HandWritten = { 'image import': importImage };

/** The source is a file or a URL, and gives the image its default name. */
function importImage(
  { source, name, arch, boot, sha256 }: OptionsOf<'image import'>,
  invocation: Invocation,
): CommandResult | Promise<CommandResult> {
  const { cwd } = invocation;
  const isUrl = /^[a-z][a-z0-9+]*:\/\//i.test(source);
  if (isBoxFile(source)) {
    // The rest of a URL can hold credentials.
    const file = isUrl ? basename(source.replace(/[?#].*/su, '')) : source;
    return fail(failure('image_refused', { file, problem: boxFileRefusal }));
  }
  const checksum = sha256 === null ? undefined : parseChecksum(sha256);
  if (checksum === null) return usageError('--sha256 must be 64 hexadecimal digits');
  const nameFor = (path: string): string =>
    name ??
    basename(path)
      .replace(/\.(gz|xz|zstd?)$/i, '')
      .replace(/\.(qcow2|img|raw)$/i, '')
      .toLowerCase();

  if (isUrl) {
    if (!/^https?:/i.test(source) || !URL.canParse(source))
      return usageError('the URL must be a valid https:// or http:// URL');
    if (checksum === undefined) return usageError('importing from a URL requires --sha256 with the digest of the file');
    const request = { url: source, checksum, name: nameFor(new URL(source).pathname), arch, boot };
    return perform('image import', request, invocation);
  }
  if (!isAbsolute(source) && cwd === null)
    return usageError('the working directory has been deleted; use an absolute path');
  const file = isAbsolute(source) ? source : resolve(cwd ?? '/', source);
  return perform('image import', { file, checksum, name: nameFor(file), arch, boot }, invocation);
}
