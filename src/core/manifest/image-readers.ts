// Reads and writes a node's image and its version. Each reader returns undefined after reporting an error.
import * as z from 'zod';
import { failure, type Failure } from '../errors/result.ts';
import { boxAdvice, boxFileRefusal, isBoxFile } from '../image/boxes.ts';
import { type ImageSelector, type ImageUrls, parseChecksum, parseImageSelector } from '../image/selector.ts';
import {
  childContext,
  locateValue,
  type ReadContext,
  readFields,
  readMatching,
  readScalar,
  readText,
} from './value-readers.ts';
import type { YamlNode } from './yaml-tree.ts';

const hostedExample = '{ url: https://example.com/golden.qcow2, sha256: DIGEST }';

/** The editor's JSON Schema for the values that `readImage` accepts. */
export function imageSchema(): z.ZodType {
  const url = z
    .string()
    .describe('https:// or http:// URL of a qcow2 or raw disk, plain or compressed with gzip, xz or zstd');
  const sha256 = z.union([z.string().regex(/^([sS][hH][aA]256:)?[0-9a-fA-F]{64}$/), z.number()]);
  return z.union([z.string(), z.strictObject({ url, sha256 })]);
}

export function readImage(node: YamlNode, context: ReadContext): ImageSelector | undefined {
  if (node.kind === 'map') return readHostedImage(node, context);
  if (node.kind === 'scalar' && node.text.includes('://')) {
    const rule = boxAdvice(node.text) ?? `a URL needs the checksum of the file, as in ${hostedExample}`;
    context.report(failure('bad_image', { ...locateValue(node, context), shown: '…', rule }));
    return undefined;
  }
  const text = readText(node, context);
  if (text === undefined) return undefined;
  const selector = parseImageSelector(text) ?? parseImageSelector(text.toLowerCase());
  const advice = boxAdvice(text);
  if (selector !== null && advice === null) return selector;
  const rule = advice ?? 'expected an image name such as u24, ubuntu:24.04, el9@9.6 or local-mini';
  context.report(failure('bad_image', { ...locateValue(node, context), rule }));
  return undefined;
}

function readHostedImage(node: YamlNode, context: ReadContext): ImageSelector | undefined {
  const redacting: ReadContext = {
    ...context,
    report: (error) => {
      context.report(withoutUrl(error));
    },
  };
  const fields = ['url', 'sha256'] as const;
  const found = readFields(node, redacting, { fields, required: fields, example: hostedExample });
  if (found?.url === undefined || found.sha256 === undefined) return undefined;
  const url = readUrl(found.url, childContext(redacting, '.url'));
  const checksum = readChecksum(found.sha256, childContext(redacting, '.sha256'));
  return url === undefined || checksum === undefined ? undefined : { kind: 'checksum', checksum, url };
}

/** Any text but a plain word can be part of a URL with credentials. Even a key can: YAML splits `{ url: a,b }` in two. */
function withoutUrl(error: Failure): Failure {
  if (error.reason === 'unknown_field' && !/^\w{1,12}$/.test(error.field)) return { ...error, field: '…' };
  return 'shown' in error && /[/@?]/.test(error.shown) ? { ...error, shown: '…' } : error;
}

function readUrl(node: YamlNode, context: ReadContext): string | undefined {
  const text = readText(node, context)?.trim();
  if (text === undefined) return undefined;
  if (/^https?:\/\//i.test(text) && z.url().safeParse(text).success && !isBoxFile(text)) return text;
  const rule = isBoxFile(text)
    ? boxFileRefusal
    : 'expected an https:// or http:// URL, with any credentials percent-encoded. For a file, use image import';
  context.report(failure('bad_image', { ...locateValue(node, context), rule }));
  return undefined;
}

/** Taken as written, because YAML reads a digest such as 1234…e5 as a number. */
function readChecksum(node: YamlNode, context: ReadContext): string | undefined {
  const expected = 'the 64 hexadecimal digits that sha256sum prints for the file';
  const scalar = readScalar(node, context, expected);
  if (scalar === undefined) return undefined;
  const checksum = parseChecksum(scalar.text);
  if (checksum !== null) return checksum;
  context.report(failure('bad_image', { ...locateValue(node, context), rule: `expected ${expected}` }));
  return undefined;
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

/** A dotted prefix of versions, taken as written: an unquoted 8.10 is not the number 8.1. */
export function readVersionPrefix(node: YamlNode, context: ReadContext): string | undefined {
  const isNumber = node.kind === 'scalar' && /^\d/.test(node.text);
  return readMatching(isNumber ? { ...node, style: 'quoted' } : node, context, {
    pattern: /^[0-9A-Za-z]+(?:[._-][0-9A-Za-z]+)*$/,
    toFailure: (about) =>
      failure('bad_version', { ...about, rule: 'expected a dotted version number, for example "24.04"' }),
  });
}
