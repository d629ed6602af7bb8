// Reads the values of `vm_internet` in a manifest.
import { isScalar, isSeq, parseDocument, visit } from 'yaml';
import { failure } from '../errors/result.ts';
import { packagesEntry, parseDestination, type ParsedDestination } from '../network/destinations.ts';
import { type LoopbackPorts, sortedPorts } from '../network/loopback-ports.ts';
import {
  falseWords,
  locateValue,
  type ReadContext,
  readInteger,
  readList,
  readScalar,
  trueWords,
} from './value-readers.ts';
import { isNull, type YamlNode } from './yaml-tree.ts';

export const internetExample = '[packages, download.example.org]';

/** A single word is more likely a mistyped value than the name of a host. */
export function readInternet(node: YamlNode, context: ReadContext): boolean | readonly string[] | undefined {
  if (node.kind !== 'list') {
    const expected = `true, false or a list such as ${internetExample}`;
    const word = readScalar(node, context, expected)?.text.toLowerCase();
    if (word === undefined) return undefined;
    if (isBoolean(word)) return trueWords.includes(word);
    if (!word.includes('.') && word !== packagesEntry) {
      context.report(failure('wrong_type', { ...locateValue(node, context), expected }));
      return undefined;
    }
  }
  const entries = readList(node, context, { example: internetExample, item: readEntry });
  return entries && [...new Set(entries)].sort();
}

export function readHostPorts(node: YamlNode, context: ReadContext): LoopbackPorts | undefined {
  if (node.kind === 'scalar' && node.text.toLowerCase() === 'all') return 'all';
  const range = { min: 1, max: 65_535, example: '5432, or all in place of the list' };
  const ports = readList(node, context, { example: '[5432]', item: (item, at) => readInteger(item, at, range) });
  return ports && sortedPorts(ports);
}

function isBoolean(word: string): boolean {
  return trueWords.includes(word) || falseWords.includes(word);
}

function readEntry(node: YamlNode, context: ReadContext): string | undefined {
  const text = readScalar(node, context, "one destination, such as 'git.example.org:22'")?.text.toLowerCase();
  if (text === undefined) return undefined;
  const parsed: ParsedDestination = isBoolean(text)
    ? { problem: 'write this value without a list' }
    : parseDestination(isNull(node) ? '' : text);
  if ('entry' in parsed) return parsed.entry;
  const about = { ...locateValue(node, context), ...(text.includes('@') && { shown: '…' }) };
  context.report(failure('bad_setting', { ...about, rule: parsed.problem }));
  return undefined;
}

/** The text of a manifest without the values of `vm_internet`, which the cache compares by their meaning. */
export function withoutDestinations(text: string): string {
  if (!text.includes('vm_internet')) return text;
  let kept = '';
  let offset = 0;
  visit(parseDocument(text, { uniqueKeys: false, logLevel: 'silent' }), {
    Pair(_, { key, value }) {
      if (!isScalar(key) || key.value !== 'vm_internet' || !(isSeq(value) || isScalar(value))) return;
      // Another variable may refer to an anchor.
      if (!key.range || !value.range || value.anchor !== undefined) return;
      kept += text.slice(offset, key.range[1]);
      offset = value.range[2];
    },
  });
  return kept + text.slice(offset);
}
