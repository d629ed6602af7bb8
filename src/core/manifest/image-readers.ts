// Readers for a node's image and its version. Each returns undefined after reporting an error.
import { failure } from '../errors/result.ts';
import { type ImageSelector, parseImageSelector } from '../spec/spec.ts';
import { locateValue, type ReadContext, readMatching, readText } from './value-readers.ts';
import type { YamlNode } from './yaml-tree.ts';

export function readImage(node: YamlNode, context: ReadContext): ImageSelector | undefined {
  const text = readText(node, context);
  if (text === undefined) return undefined;
  const selector = parseImageSelector(text) ?? parseImageSelector(text.toLowerCase());
  if (selector !== null) return selector;
  const rule = 'expected an image name such as u24, ubuntu:24.04, el9@9.6 or local-mini';
  context.report(failure('bad_image', { ...locateValue(node, context), rule }));
  return undefined;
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
