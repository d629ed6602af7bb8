// The value types of a node's image and its version, and their form in the saved manifest.
import * as z from 'zod';
import type { Failure } from '../errors/result.ts';
import { boxFileRefusal, isBoxFile } from '../image/box-files.ts';
import { boxAdvice } from '../image/boxes.ts';
import { type ImageSelector, type ImageUrls, parseChecksum, parseImageSelector } from '../image/selector.ts';
import { matching, scalar, text, textOrNumberSchema } from './value-readers.ts';
import { Input, mapping, ValueType } from './value-type.ts';

const hostedExample = '{ url: https://example.com/golden.qcow2, sha256: DIGEST }';

const imageUrl = text.withSchema(z.string).refine((written, input) => {
  const url = written.trim();
  if (/^https?:\/\//i.test(url) && z.url().safeParse(url).success && !isBoxFile(url)) return url;
  const rule = isBoxFile(url)
    ? boxFileRefusal
    : 'expected an https:// or http:// URL, with any credentials percent-encoded. For a file, use image import';
  return input.reject('bad_image', { rule });
});

const checksumForm = 'the 64 hexadecimal digits that sha256sum prints for the file';

/** Taken as written, because YAML reads a digest such as 1234…e5 as a number. */
const checksum = scalar(checksumForm, () =>
  z.union([z.string().regex(/^([sS][hH][aA]256:)?[0-9a-fA-F]{64}$/), z.number()]),
).refine((written, input) => parseChecksum(written) ?? input.reject('bad_image', { rule: `expected ${checksumForm}` }));

const hostedFields = {
  url: imageUrl.required('https:// or http:// URL of a qcow2 or raw disk, plain or compressed with gzip, xz or zstd'),
  sha256: checksum.required(),
};

const hostedImage = mapping(
  { fields: hostedFields, example: hostedExample },
  ({ url, sha256 }): ImageSelector => ({ kind: 'checksum', checksum: sha256, url }),
);

const namedImage = text.withSchema(z.string).refine((name, input) => {
  const selector = parseImageSelector(name) ?? parseImageSelector(name.toLowerCase());
  const advice = boxAdvice(name);
  if (selector !== null && advice === null) return selector;
  const rule = advice ?? 'expected an image name such as u24, ubuntu:24.04, el9@9.6 or local-mini';
  return input.reject('bad_image', { rule });
});

export const image = new ValueType<ImageSelector>(
  () => namedImage.schema().or(hostedImage.schema()),
  (input) => {
    const { node } = input;
    const report = (error: Failure): void => {
      input.context.report(withoutUrl(error));
    };
    if (node.kind === 'map') return hostedImage.read(input.with({ report }));
    if (node.kind === 'list' || !node.text.includes('://')) return namedImage.read(input);
    const rule = boxAdvice(node.text) ?? `a URL needs the checksum of the file, as in ${hostedExample}`;
    return input.reject('bad_image', { shown: '…', rule });
  },
);

/** Any text but a plain word can be part of a URL with credentials. Even a key can: YAML splits `{ url: a,b }` in two. */
function withoutUrl(error: Failure): Failure {
  if (error.reason === 'unknown_field' && !/^\w{1,12}$/.test(error.field)) return { ...error, field: '…' };
  return 'shown' in error && /[/@?]/.test(error.shown) ? { ...error, shown: '…' } : error;
}

/**
 * Turns a normalized selector into `vm_image` and `vm_version`. A URL with credentials or a query is left out, so the
 * checksum alone names that image.
 */
export function writeImage(selector: string, urls: ImageUrls = {}): { readonly [name: string]: unknown } {
  const url = urls[selector];
  if (url !== undefined && !/[@?#]/.test(url)) return { vm_image: { url, sha256: selector } };
  const [image = selector, version] = selector.split('~');
  return version === undefined ? { vm_image: image } : { vm_image: image, vm_version: version };
}

const dottedVersion = matching(
  /^[0-9A-Za-z]+(?:[._-][0-9A-Za-z]+)*$/,
  'bad_version',
  'expected a dotted version number, for example "24.04"',
);

/** A dotted prefix of versions, taken as written: an unquoted 8.10 is not the number 8.1. */
export const versionPrefix = new ValueType(textOrNumberSchema, (input) => {
  const { node } = input;
  const isNumber = node.kind === 'scalar' && /^\d/.test(node.text);
  return dottedVersion.read(isNumber ? new Input({ ...node, style: 'quoted' }, input.context) : input);
});
