// Writes the converted inventory as YAML that Ansible reads the same way, with the differences as comments.
import { Document, isCollection, isMap, isPair, isScalar, type Node, Scalar, visit } from 'yaml';
import { oneLine } from '../core/base/text.ts';
import { describeFindings, type Finding } from './findings.ts';

const maxInlineLength = 100;
const commentWidth = 116;
/** Users add lines to these mappings. */
const sections = new Set<unknown>(['vars', 'hosts', 'children', 'vm_ansible']);

export function renderInventory(inventory: object, rewrite = (text: string): string => text): string {
  const document = new Document(inventory, { compat: 'yaml-1.1', aliasDuplicateObjects: false });
  const scripts = new Map<string, Scalar>();
  visit(document, {
    Scalar(key, scalar, path) {
      if (key === 'key' || typeof scalar.value !== 'string') return undefined;
      const text = rewrite(scalar.value);
      scalar.value = text;
      const keys = path.flatMap((each) => (isPair(each) && isScalar(each.key) ? each.key.value : []));
      // Ansible evaluates the other values, as it did under Vagrant.
      const isText = keys.includes('vm_provision') && !keys.includes('extra_vars');
      if (isText && /\{[{%#]/u.test(text)) scalar.tag = '!unsafe';
      if (keys.at(-1) === 'vm_ports' || text === '=') scalar.type = Scalar.QUOTE_DOUBLE;
      if (keys.at(-1) !== 'run' || text.split('\n').length <= 3) return undefined;
      const first = scripts.get(text);
      if (first !== undefined) return document.createAlias(first, first.anchor ?? anchorName(scripts));
      scripts.set(text, scalar);
      return undefined;
    },
    Collection(_, collection, path) {
      const parent = path.at(-1);
      const name = isPair(parent) && isScalar(parent.key) ? parent.key.value : null;
      const isSection = isMap(collection) && sections.has(name);
      const run = isMap(collection) ? collection.get('run') : null;
      const needsQuotes = typeof run === 'string' && /['"{}[\],]/u.test(run);
      if (!isSection && !needsQuotes && fitsOnOneLine(collection)) collection.flow = true;
    },
  });
  return document.toString({
    lineWidth: 0,
    nullStr: '',
    blockQuote: 'literal',
    doubleQuotedMinMultiLineLength: Infinity,
  });
}

function anchorName(scripts: ReadonlyMap<string, Scalar>): string {
  return `script${[...scripts.values()].filter(({ anchor }) => anchor !== undefined).length + 1}`;
}

/** Older Ansible versions misread a question mark in a plain scalar of a flow collection. */
function fitsOnOneLine(collection: Node): boolean {
  if (!isCollection(collection)) return false;
  const values = collection.items.map((item) => (isPair(item) ? item.value : item));
  const isSimple = (value: unknown): boolean =>
    isScalar(value) && value.value !== null && !(typeof value.value === 'string' && /[\n?]/u.test(value.value));
  return values.every(isSimple) && JSON.stringify(collection).length <= maxInlineLength;
}

/** Notes need no action, so only the command prints them. */
export function renderHeader(source: string, findings: readonly Finding[], describe = describeFindings): string {
  const differences = describe(findings.filter(({ level }) => level === 'behavior'));
  const lines = [
    `Converted from ${oneLine(source)}. After a change, run: paddock plan`,
    ...(differences.length === 0 ? [] : ['', 'These differences change the behavior of the lab:']),
    ...differences.flatMap((line) => wrap(`- ${oneLine(line)}`)),
  ];
  return `${lines.map((line) => `# ${line}`.trimEnd()).join('\n')}\n`;
}

function wrap(text: string): readonly string[] {
  const lines = text.match(new RegExp(`\\S.{0,${commentWidth - 1}}(?= |$)|\\S+`, 'gu')) ?? [];
  return lines.map((line, index) => (index === 0 ? line : `  ${line}`));
}
