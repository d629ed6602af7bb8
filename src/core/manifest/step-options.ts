// Reads the options of a step that have a syntax of their own. Each reader returns undefined after reporting an error.
import { failure } from '../errors/result.ts';
import type { HostTerm, StepArguments } from '../provision/model.ts';
import { locateValue, type ReadContext, readList, readScalar } from './value-readers.ts';
import { hasCustomTag, isNull, type YamlNode } from './yaml-tree.ts';

export const modePattern = /^(?:0o?)?([0-7]{3,4})$/u;
export const ownerPattern = /^\w[\w.@-]*\$?(?::\w[\w.@-]*)?$/u;

/** Quoted text, an escaped character, a substitution, or a character that does not end a word. */
const shellWordPart = /'[^']*'|"(?:[^"\\]|\\.)*"|\\.|`[^`]*`|\$\([^()]*\)|\$\{[^{}]*\}|[^ \t\r\n'"\\`;&|<>()]/u;
const shellWord = new RegExp(`[ \\t\\r\\n]*((?!#)(?:${shellWordPart.source})+)`, 'gsuy');

/** As in a play, one string may list several names. */
export function readHosts(node: YamlNode, context: ReadContext): readonly HostTerm[] | undefined {
  return readList(node, context, { example: '[primary, standby]', item: readHostPattern })?.flat();
}

function readHostPattern(node: YamlNode, context: ReadContext): readonly HostTerm[] | undefined {
  // YAML reads `!db` as a tag and `&db` as an anchor, each of an empty value.
  if (node.kind === 'scalar' && node.text === '' && (hasCustomTag(node) || node.hasAnchor === true)) {
    refuse(node, context, 'put a pattern that starts with ! or & in quotes, for example "!db"');
    return undefined;
  }
  const text = readScalar(node, context, 'a group or a node')?.text;
  if (text === undefined) return undefined;
  const at = context.locate(node.offset);
  const terms = text.split(/[,:]/u).flatMap((term) => term.trim() || []);
  // An empty pattern is reported as an unknown name.
  return (terms.length === 0 ? [''] : terms).map((term) => {
    const operator = (['&', '!'] as const).find((each) => term.startsWith(each)) ?? '';
    return { name: term.slice(operator.length).trim(), operator, at };
  });
}

/** A string must consist of shell words only. They are returned as written, with one space between them. */
export function readArguments(node: YamlNode, context: ReadContext): StepArguments | undefined {
  if (node.kind !== 'scalar' || isNull(node))
    return readList(node, context, { example: '[--port, 8080]', item: readLiteral });
  const text = readLiteral(node, context);
  if (text === undefined) return undefined;
  const words = [...text.matchAll(shellWord)];
  const [next] = text.slice(words.reduce((length, [whole]) => length + whole.length, 0)).trim();
  if (next === undefined) return words.map(([, word]) => word).join(' ');
  const problem = /['"`\\]/u.test(next) ? `an unmatched ${next}` : `an unquoted ${next}`;
  refuse(node, context, `a string is split into words as in a shell, but has ${problem}; quote it, or write a list`);
  return undefined;
}

export function readExclusions(node: YamlNode, context: ReadContext): readonly string[] | undefined {
  return readList(node, context, { example: '[.git, "*.log", /build]', item: readExclusion });
}

function readExclusion(node: YamlNode, context: ReadContext): string | undefined {
  const text = readLiteral(node, context);
  if (text === undefined || !(isNull(node) || /^\s*$|\p{Cc}|(?:^|\/)\.\.(?:\/|$)/u.test(text))) return text;
  refuse(node, context, 'expected a pattern inside the copied directory, such as .git, "*.log" or /build');
  return undefined;
}

/** Always octal, whatever type YAML gives the value. */
export function readMode(node: YamlNode, context: ReadContext): number | undefined {
  const text = readScalar(node, context, 'an octal mode, for example 0644')?.text;
  if (text === undefined) return undefined;
  const digits = modePattern.exec(text)?.[1];
  if (digits !== undefined) return Number.parseInt(digits, 8);
  refuse(node, context, 'expected three or four octal digits, for example 0644');
  return undefined;
}

export function readOwner(node: YamlNode, context: ReadContext): string | undefined {
  const text = readScalar(node, context, 'a user, for example app or app:staff')?.text;
  if (text === undefined || (ownerPattern.test(text) && !isNull(node))) return text;
  refuse(node, context, 'expected user or user:group, as names or numbers');
  return undefined;
}

/** Reads any scalar as it is written, because shell text often resembles a template: `${#list}`, `{{.ID}}`. */
export function readLiteral(node: YamlNode, context: ReadContext): string | undefined {
  if (node.kind !== 'scalar' || (hasCustomTag(node) && node.tag !== '!unsafe'))
    return readScalar(node, context, 'text')?.text;
  if (/[\0\p{Cs}]/u.test(node.text)) {
    refuse(node, context, 'remove the NUL character or invalid Unicode');
    return undefined;
  }
  if (node.tag === null && /\{\{\s*[A-Za-z_]/u.test(node.text)) {
    const { at, subject, variable } = locateValue(node, context);
    const message = `${subject} ${variable}: Paddock does not evaluate Jinja, and passes {{ }} on as text. Tag the value with !unsafe to confirm that`;
    context.notify({ level: 'warning', reason: 'template_not_evaluated', at, message });
  }
  return node.text;
}

export function refuse(node: YamlNode, context: ReadContext, rule: string): void {
  context.report(failure('bad_step', { ...locateValue(node, context), rule }));
}
