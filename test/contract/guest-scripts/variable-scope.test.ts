// Shell variables are global by default and `local` is dynamically scoped, so neither the shell nor ShellCheck notices
// a function that overwrites or reads its caller's variable.
import { readdirSync } from 'node:fs';
import { basename } from 'node:path';
import { expect, test } from 'vitest';
import { guestScripts } from '../../../src/core/guest/scripts.ts';
import { readScripts } from './guest-root.ts';
import { shippedScripts } from './script-fixture.ts';

const captures = (text: string, pattern: RegExp) => [...text.matchAll(pattern)].map(([, group = '']) => group);
const identifiers = (text: string) => captures(text, /(?<![\w-])([A-Za-z_]\w*)/gu);

/** Removes comments, quoted here-documents and literal text, and keeps the expansions inside double quotes. */
function withoutLiterals(source: string): string {
  const token = /<<'(\w+)'\n[\s\S]*?\n\1\n|(?<=^|\s)#.*|'[^']*'|\\[\s\S]|[\s\S]/muy;
  const quotedToken = /\$\(|\$\{?[A-Za-z_]\w*|\\[\s\S]|[\s\S]/uy;
  const open: string[] = [];
  let code = '';
  for (let index = 0; index < source.length; ) {
    const isQuoted = open.at(-1) === '"';
    const pattern = isQuoted ? quotedToken : token;
    pattern.lastIndex = index;
    const text = pattern.exec(source)?.[0] ?? '';
    index += text.length;
    if (text === '"') {
      if (isQuoted) open.pop();
      else open.push(text);
      code += text;
    } else if (isQuoted) {
      if (text === '$(') open.push('(');
      if (/^\$./u.test(text)) code += text === '$(' ? text : `${text}:`;
    } else {
      if (text === '(') open.push(text);
      if (text === ')') open.pop();
      code += text.startsWith('<<') ? '\n' : text.replace(/^(#.+|'[^']*'|\\[\s\S])$/u, '');
    }
  }
  expect(open).toEqual([]);
  return code;
}

function assignedVariables(body: string): string[] {
  // `NAME=VALUE command` and `export` set the environment of other programs.
  const code = body.replaceAll(/\bexport .*|\b[A-Z_]+=(?:".*"|[^\s(]*) +(?:read|awk)(?= )/gu, (match) =>
    match.endsWith('read') ? 'read' : '',
  );
  return [
    ...captures(code.replaceAll(/\bdd [^|\n]*|(?:-v|-o) \w+=/gu, ''), /(?<=^|[\s;(])([A-Za-z_]\w*)=/gmu),
    ...captures(code, /\bfor (\w+) in\b/gu),
    ...captures(code, /\bread ([-\w ]+)/gu).flatMap(identifiers),
    ...captures(code, /\$\{(\w+):?=/gu),
  ];
}

function referencedVariables(body: string): string[] {
  const arithmetic = captures(body.replaceAll(/\$\((?!\()[^()]*\)/gu, '0'), /\$\(\((.*?)\)\)/gu);
  return [...captures(body, /\$\{?([A-Za-z_]\w*)/gu), ...arithmetic.flatMap(identifiers)];
}

/**
 * Lists the scope violations of one complete script. A function may assign its own locals and the variables that a
 * `# Global NAME: ...` comment documents. It may also read constants, which are upper case and set outside functions.
 */
function violations(source: string): string[] {
  const code = withoutLiterals(source);
  const globals = ['_', ...captures(source, /^# Global ([A-Z_]+): \S/gmu)];
  const constants = captures(code, /^([A-Z][A-Z\d_]*)=/gmu);
  const functions = [...code.matchAll(/^(\w+)\(\) \{(.*\}$|\n[\s\S]*?^\})/gmu)];
  expect(functions).toHaveLength(captures(code, /(\w+) *\(\)/gu).length);
  const found = new Set<string>();
  for (const [, name, body = ''] of functions) {
    const declarations = captures(body, /\blocal ([^;\n]*)/gu).join(' ');
    const writable = [...globals, ...captures(declarations, /(?:^| )(\w+)/gu)];
    for (const variable of assignedVariables(body)) {
      if (!writable.includes(variable)) found.add(`${name} assigns ${variable}`);
    }
    for (const variable of referencedVariables(body)) {
      if (![...writable, ...constants].includes(variable)) found.add(`${name} reads ${variable}`);
    }
    // `local` hides the exit status of a command, and old versions of dash split an unquoted value into words.
    if (/\$\(|=\$/u.test(declarations)) found.add(`${name} has an unsafe local`);
  }
  return [...found];
}

const concatenated: readonly (readonly string[])[] = Object.values(guestScripts);
const standalone = readdirSync(shippedScripts)
  .filter((file) => file.endsWith('.sh'))
  .map((file) => basename(file, '.sh'))
  .filter((name) => !concatenated.flat().includes(name));
const scripts = [...concatenated, ...standalone.map((name) => [name])].map((files) => ({ name: files.at(-1), files }));

test.each(scripts)('the functions of $name use only locals, constants and documented globals', ({ files }) => {
  const source = readScripts(...files);
  expect(violations(source)).toEqual([]);
});
