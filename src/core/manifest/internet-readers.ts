// The value types of `vm_internet` and `vm_host_ports`.
import { isScalar, isSeq, parseDocument, visit } from 'yaml';
import { packagesEntry, parseDestination } from '../network/destinations.ts';
import { sortedPorts } from '../network/loopback-ports.ts';
import { boolean, booleanWords, integer, keyword, scalar } from './value-readers.ts';
import { isNull } from './yaml-tree.ts';

export const internetExample = '[packages, download.example.org]';

const destination = scalar("one destination, such as 'git.example.org:22'").refine((text, input) => {
  const parsed = input.isWord(booleanWords)
    ? { problem: 'write this value without a list' }
    : parseDestination(isNull(input.node) ? '' : text.toLowerCase());
  if ('entry' in parsed) return parsed.entry;
  return input.reject('bad_setting', { ...(text.includes('@') && { shown: '…' }), rule: parsed.problem });
});

const destinations = destination.list({ example: internetExample }).refine((entries) => [...new Set(entries)].sort());

const expected = `true, false or a list such as ${internetExample}`;

/** A single word is more likely a mistyped value than the name of a host. */
const oneDestination = scalar(expected).refine((word, input) =>
  word.includes('.') || input.isWord([packagesEntry])
    ? destinations.read(input)
    : input.reject('wrong_type', { expected }),
);

const allowed = oneDestination.or(destinations, ({ node }) => node.kind === 'list').withSchema(destinations.schema);

export const internet = boolean.or(allowed, (input) => !input.isWord(booleanWords));

const hostPortList = integer({ min: 1, max: 65_535, example: '5432, or all in place of the list' })
  .list({ example: '[5432]' })
  .refine((ports) => sortedPorts(ports));

export const hostPorts = keyword('all').or(hostPortList, (input) => !input.isWord(['all']));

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
