// Reads the `args`, `galaxy` and `extra_vars` of a playbook step. They go to Ansible, which evaluates their Jinja.
import { failure } from '../errors/result.ts';
import type { ExtraVars } from '../provision/model.ts';
import { setsLimit } from '../ansible/playbook-arguments.ts';
import { readLiteral, refuse } from './step-options.ts';
import { locateValue, type ReadContext, readList } from './value-readers.ts';
import { classifyScalar, hasCustomTag, isNull, mergedEntries, type YamlNode, type YamlScalar } from './yaml-tree.ts';

/** Stands for `extra_vars` in a saved manifest. */
export const unsavedExtraVars = '(not saved)';

/** The control node receives the variables in one environment variable, which Linux limits to 128 KiB. */
const maxExtraVarsLength = { host: 1_000_000, control: 30_000 } as const;

export function readPlaybookArguments(node: YamlNode, context: ReadContext): readonly string[] | undefined {
  const words = readArgumentList(node, context, '[--tags, web]');
  if (words === undefined) return undefined;
  if (setsLimit(words)) refuse(node, context, 'Paddock sets --limit itself; select the nodes with hosts');
  else if (words.includes('--')) refuse(node, context, 'remove --, because Paddock adds options after these');
  else return words;
  return undefined;
}

export function readGalaxyArguments(node: YamlNode, context: ReadContext): readonly string[] | undefined {
  const words = readArgumentList(node, context, '[install, -r, requirements.yml]');
  // Options such as -v may precede the subcommand.
  if (words === undefined || /^(?:install|role|collection)$/u.test(words.find((word) => !word.startsWith('-')) ?? ''))
    return words;
  refuse(node, context, 'expected the arguments of ansible-galaxy, for example install -r requirements.yml');
  return undefined;
}

/** Returns words, also for a string. */
function readArgumentList(node: YamlNode, outer: ReadContext, example: string): readonly string[] | undefined {
  const context = { ...outer, notify: () => undefined };
  return node.kind === 'scalar' && !isNull(node)
    ? readWords(node, context)
    : readList(node, context, { example, item: readLiteral });
}

/** Removes quotes and backslashes as a POSIX shell does. No other character is special. */
function readWords(node: YamlNode, context: ReadContext): readonly string[] | undefined {
  const text = readLiteral(node, context);
  if (text === undefined) return undefined;
  const words: string[] = [];
  let word: string | null = null;
  const parts = /'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)|([^ \t\r\n'"\\]+)|(['"\\])|[ \t\r\n]+/gsu;
  for (const [, single, double, escaped, plain, unmatched] of text.matchAll(parts)) {
    if (unmatched !== undefined) {
      const problem = `a string is split into words as in a shell, but has an unmatched ${unmatched}`;
      refuse(node, context, `${problem}; quote it, or write a list`);
      return undefined;
    }
    if (escaped === '\n') continue;
    const part = single ?? double?.replaceAll(/\\(?:\n|([$`"\\]))/gu, '$1') ?? escaped ?? plain;
    if (part === undefined && word !== null) words.push(word);
    word = part === undefined ? null : `${word ?? ''}${part}`;
  }
  return word === null ? words : [...words, word];
}

/** Returns undefined for an empty mapping, or after reporting an error. No error shows a value. */
export function readExtraVars(node: YamlNode, context: ReadContext, runOn: 'host' | 'control'): ExtraVars | undefined {
  const about = { ...locateValue(node, context), shown: '…' };
  if (node.kind === 'scalar' && node.text === unsavedExtraVars) return { names: [], yaml: null };
  if (node.kind !== 'map' || hasCustomTag(node)) {
    const expected = 'a mapping, for example { port: 8080 }. For a file, use args: [--extra-vars, "@vars.yml"]';
    context.report(failure('wrong_type', { ...about, expected }));
    return undefined;
  }
  const names = [...mergedEntries(node, { ...context, keys: 'strict' }).keys()];
  if (names.length === 0) return undefined;
  const limit = maxExtraVarsLength[runOn];
  let yaml = '---';
  for (const part of blockYaml(node, '')) {
    yaml += part;
    if (yaml.length <= limit) continue;
    const rule = `has more than ${limit} characters; move the variables to a file, and use args: [--extra-vars, "@vars.yml"]`;
    context.report(failure('bad_step', { ...about, rule }));
    return undefined;
  }
  return { names, yaml: `${yaml}\n` };
}

/** Writes the value that follows an indicator. Tags and merge keys stay, so that Ansible decides what they mean. */
function* blockYaml(node: YamlNode, indent: string): Generator<string> {
  if (node.tag !== null) yield node.tag.startsWith('!') ? ` ${node.tag}` : ` !<${node.tag}>`;
  if (node.kind === 'scalar') yield ` ${scalarYaml(node)}`;
  else if (node.size === 1) yield node.kind === 'map' ? ' {}' : ' []';
  else if (node.kind === 'list') {
    for (const item of node.items) {
      yield `\n${indent}-`;
      yield* blockYaml(item, `${indent} `);
    }
  } else {
    for (const { key, value } of node.entries) {
      if (key.kind === 'scalar' && key.tag === null && key.text !== '') yield `\n${indent}${scalarYaml(key)}:`;
      else yield* [`\n${indent}?`, ...blockYaml(key, `${indent} `), `\n${indent}:`];
      yield* blockYaml(value, `${indent} `);
    }
  }
}

/** A scalar stays unquoted only if Ansible may give it another type than text. */
function scalarYaml({ text, style }: YamlScalar): string {
  const mayHaveType = text === '<<' || (classifyScalar(text) !== 'text' && /^[\w.:+~= \t-]*$/u.test(text));
  if (style === 'plain' && mayHaveType) return text;
  // YAML 1.1 forbids these characters, or reads them as line breaks.
  return JSON.stringify(text).replaceAll(
    /[\u007F-\u009F\u2028\u2029\uFEFF\uFFFE\uFFFF]/gu,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
