// Reads the source of `image import`: a file or a URL, which also gives the image its default name.
import { basename, isAbsolute, resolve } from 'node:path';
import { fail, failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import { boxFileRefusal, isBoxFile } from '../../core/image/box-files.ts';
import { parseChecksum } from '../../core/image/selector.ts';
import type { OperationContext } from '../../lab/context.ts';
import type { ImportRequest } from '../../ports/images.ts';
import { completeRequest, type InputOf, type OptionsOf } from '../specs.ts';

export type ImageSource = Pick<OptionsOf<'image import'>, 'arch'> &
  Pick<ImportRequest, 'name' | 'boot'> &
  (Pick<ImportRequest, 'file' | 'checksum'> | { readonly url: string; readonly checksum: string });

/** Returns a source that has been read unchanged. */
export function readSource(
  request: InputOf<'image import'> | ImageSource,
  { cwd }: OperationContext,
): Result<ImageSource> {
  if (!('source' in request)) return ok(request);
  const { source, name, arch, boot, sha256 } = completeRequest('image import', request);
  const isUrl = /^[a-z][a-z0-9+]*:\/\//i.test(source);
  if (isBoxFile(source)) {
    // The rest of a URL can hold credentials.
    const file = isUrl ? basename(source.replace(/[?#].*/su, '')) : source;
    return fail(failure('image_refused', { file, problem: boxFileRefusal }));
  }
  const checksum = sha256 === null ? undefined : parseChecksum(sha256);
  if (checksum === null) return usageError('--sha256 must be 64 hexadecimal digits');
  if (isUrl) {
    if (!/^https?:/i.test(source) || !URL.canParse(source))
      return usageError('the URL must be a valid https:// or http:// URL');
    if (checksum === undefined) return usageError('importing from a URL requires --sha256 with the digest of the file');
    return ok({ url: source, checksum, name: name ?? defaultName(new URL(source).pathname), arch, boot });
  }
  if (!isAbsolute(source) && cwd === null)
    return usageError('the working directory has been deleted; use an absolute path');
  const file = isAbsolute(source) ? source : resolve(cwd ?? '/', source);
  return ok({ file, checksum, name: name ?? defaultName(file), arch, boot });
}

function defaultName(path: string): string {
  return basename(path)
    .replace(/\.(gz|xz|zstd?)$/i, '')
    .replace(/\.(qcow2|img|raw)$/i, '')
    .toLowerCase();
}
