// The `args`, `galaxy` and `extra_vars` of a playbook step. They go to Ansible, which evaluates their Jinja.
import * as z from 'zod';
import type { ExtraVars } from '../provision/model.ts';
import { setsLimit } from '../ansible/playbook-arguments.ts';
import { refuse, templateText, wordsOrList } from './step-options.ts';
import { type Input, type Invalid, ValueType } from './value-type.ts';
import { classifyScalar, hasCustomTag, mergedEntries, type YamlNode, type YamlScalar } from './yaml-tree.ts';

/** Stands for `extra_vars` in a saved manifest. */
export const unsavedExtraVars = '(not saved)';

/** The control node receives the variables in one environment variable, which Linux limits to 128 KiB. */
const maxExtraVarsLength = { host: 1_000_000, control: 30_000 } as const;

export const playbookArguments = argumentList('[--tags, web]').refine((words, input) => {
  if (setsLimit(words)) return refuse(input, 'Paddock sets --limit itself; select the nodes with hosts');
  return words.includes('--') ? refuse(input, 'remove --, because Paddock adds options after these') : words;
});

export const galaxyArguments = argumentList('[install, -r, requirements.yml]').refine((words, input) => {
  // Options such as -v may precede the subcommand.
  if (/^(?:install|role|collection)$/u.test(words.find((word) => !word.startsWith('-')) ?? '')) return words;
  return refuse(input, 'expected the arguments of ansible-galaxy, for example install -r requirements.yml');
});

/** Gives words, also for a string. */
function argumentList(example: string): ValueType<readonly string[]> {
  return wordsOrList(templateText.refine(splitWords), templateText.list({ example }));
}

/** Removes quotes and backslashes as a POSIX shell does. No other character is special. */
function splitWords(text: string, input: Input): readonly string[] | Invalid {
  const words: string[] = [];
  let word: string | null = null;
  const parts = /'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)|([^ \t\r\n'"\\]+)|(['"\\])|[ \t\r\n]+/gsu;
  for (const [, single, double, escaped, plain, unmatched] of text.matchAll(parts)) {
    if (unmatched !== undefined) {
      const problem = `a string is split into words as in a shell, but has an unmatched ${unmatched}`;

      return refuse(input, `${problem}; quote it, or write a list`);
    }
    if (escaped === '\n') continue;
    const part = single ?? double?.replaceAll(/\\(?:\n|([$`"\\]))/gu, '$1') ?? escaped ?? plain;
    if (part === undefined && word !== null) words.push(word);
    word = part === undefined ? null : `${word ?? ''}${part}`;
  }
  return word === null ? words : [...words, word];
}

/** An empty mapping gives undefined. No error shows a value. */
export function extraVars(runOn: 'host' | 'control'): ValueType<ExtraVars | undefined> {
  return new ValueType(
    () => z.record(z.string(), z.unknown()),
    (input) => readExtraVars(input, maxExtraVarsLength[runOn]),
  );
}

function readExtraVars(input: Input, limit: number): ExtraVars | undefined | Invalid {
  const { node } = input;
  if (node.kind === 'scalar' && node.text === unsavedExtraVars) return { names: [], yaml: null };
  if (node.kind !== 'map' || hasCustomTag(node)) {
    const expected = 'a mapping, for example { port: 8080 }. For a file, use args: [--extra-vars, "@vars.yml"]';
    return input.reject('wrong_type', { shown: '…', expected });
  }
  const names = [...mergedEntries(node, { ...input.context, keys: 'strict' }).keys()];
  if (names.length === 0) return undefined;
  let yaml = '---';
  for (const part of blockYaml(node, '')) {
    yaml += part;
    if (yaml.length <= limit) continue;
    const rule = `has more than ${limit} characters; move the variables to a file, and use args: [--extra-vars, "@vars.yml"]`;
    return input.reject('bad_step', { shown: '…', rule });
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
