// Translates the shell and file provisioners.
import { posix } from 'node:path';
import { shellQuote } from '../../core/base/text.ts';
import { isSystemPath } from '../../core/manifest/step-readers.ts';
import { reportLeavingLinks } from './links.ts';
import type { Provisioner } from './machine.ts';
import { type HostPath, type MachineContext, resolveHostPath } from './project.ts';
import { findReboots, rebootAdvice, withoutFinalReboot } from './reboots.ts';
import { isMapping, type Options } from '../values.ts';
import { textOf } from './recording.ts';
import { secretOf } from './secrets.ts';
import { commandsOf, commentsOf, withVariables } from './shell-text.ts';
import type { Step } from './steps.ts';

export type StepContent = Pick<Step, 'label' | 'fields' | 'scope'> & Partial<Pick<Step, 'machines'>>;

/** Vagrant puts arguments and variables in double quotes, where the guest's shell interprets these. */
const expansion = /[$`]|\\[\\"]|\\$/u;

/** Keywords and commands that say nothing about the purpose of a script. */
const shellWord =
  /^(?:if|then|elif|else|fi|for|while|until|do|done|case|esac|function|exit|return|break|continue|true|false|test|local)\b(?![./-])/u;

export function translateShell(context: MachineContext, { options }: Provisioner): StepContent | null {
  const { project, report } = context;
  const path = options.text('path');
  const isRemote = path !== null && /^(?:https?|ftps?):\/\//iu.test(path);
  const script = path === null || isRemote ? null : resolveHostPath(project, path);
  const problem = findScriptProblem(path, script);
  if (problem !== null) {
    report.behavior('provisioner', `shell ${script?.written ?? path ?? ''}`, options.at, problem);
    return null;
  }
  if (script !== null) checkLineEndings(context, script, options.flag('binary'));
  const inline = options.text('inline')?.replace(/\r\n/gu, '\n') ?? '';
  const shortened = path === null ? withoutFinalReboot(inline) : null;
  const text = isRemote ? downloadScript(context, path, options) : (shortened ?? inline);
  const reboot = options.flag('reboot') || shortened !== null;
  if (script === null && (text.trim() === '' || shortened?.trim() === 'true')) {
    if (reboot) options.take('privileged', 'name');
    return reboot ? rebootStep : null;
  }
  if (path === null && findReboots(text).length > 0)
    report.behavior('script', 'reboot', options.locate('inline'), rebootAdvice);
  const { env, exports } = translateEnvironment(context, options, script === null && !text.startsWith('#!'));
  const command = script === null ? withoutEscapes(inlineScript(text, exports), env) : { script: script.written, env };
  const { env: variables, ...action } = command;
  const args = translateArguments(context, options);
  return {
    label: options.text('name') ?? (path === null ? labelOf(text) : posix.parse(path).name),
    scope: 'ordered',
    fields: {
      ...action,
      ...(args.length > 0 && { args }),
      ...(Object.keys(variables).length > 0 && { env: variables }),
      ...(options.take('privileged') !== false && { sudo: true }),
      login: true,
      ...(reboot && { reboot }),
    },
  };
}

function findScriptProblem(path: string | null, script: HostPath | null): string | null {
  if (script !== null && script.file?.kind !== 'file') return missingFile;
  const hasInterpreter = script?.file?.kind === 'file' && script.file.text.startsWith('#!');
  return /\.(?:ps1|bat|cmd)$/iu.test(path ?? '') && !hasInterpreter
    ? 'was left out, because it is a Windows script and nodes run Linux. Add a step with a shell script'
    : null;
}

function checkLineEndings({ report }: MachineContext, { absolute, file }: HostPath, isBinary: boolean): void {
  const text = file?.kind === 'file' ? file.text : '';
  const firstCrlf = text.split('\n').findIndex((line) => line.endsWith('\r'));
  if (firstCrlf <= 0 || isBinary) return;
  const message = 'Vagrant converts each CRLF, and Paddock only if the first line has one. Save the file with LF';
  report.behavior('script', 'line endings', { file: absolute, line: firstCrlf + 1 }, message);
}

/** A value that the guest's shell expands becomes an `export` line, if the step has shell text for it. */
function translateEnvironment(
  { project, report }: MachineContext,
  options: Provisioner['options'],
  canExport: boolean,
): { readonly env: Options; readonly exports: readonly string[] } {
  const variables = options.take('env');
  const env: [string, unknown][] = [];
  const exports: string[] = [];
  for (const [name, given] of Object.entries(isMapping(variables) ? variables : {})) {
    const value = textOf(given);
    const tell = (message: string): void => {
      report.behavior('provisioner', `shell env ${name}`, options.locate('env'), message);
    };
    if (given === null && project.hasUnsetVariables)
      tell('had no value, and is empty. To read it from your environment, write { from_env: NAME }');
    else if (given === null)
      report.note('provisioner', `shell env ${name}`, options.locate('env'), 'is empty, as in Vagrant');
    if (expansion.test(value) && canExport) {
      exports.push(`export ${name}=${doubleQuote(value)}`);
      continue;
    }
    if (expansion.test(value))
      tell("Vagrant lets the guest's shell expand this value, and Paddock passes it as text. Set it in the script");
    env.push([name, secretOf(project, value) ?? value]);
  }
  return { env: Object.fromEntries(env), exports };
}

/** YAML's block text cannot hold the escape character of a colored message, so a variable supplies it. */
function withoutEscapes(run: string, env: Options): { readonly run: string; readonly env: Options } {
  const escape = '\u001B';
  const replacements = run
    .split('')
    .flatMap((character, start) => (character === escape ? { start, end: start + 1, variable: 'ESC' } : []));
  const isFree = !/\bESC\b/u.test(run) && !('ESC' in env);
  const replaced = replacements.length > 0 && isFree ? withVariables(run, replacements) : null;
  return replaced === null ? { run, env } : { run: replaced, env: { ...env, ESC: escape } };
}

export const missingFile = 'was left out, because the file does not exist. Create the file, then add the step';

export const rebootStep: StepContent = { label: 'reboot', scope: 'ordered', fields: { run: 'true', reboot: true } };

function translateArguments(
  { project, report }: MachineContext,
  options: Provisioner['options'],
): string | readonly string[] {
  const args = options.take('args');
  if (!Array.isArray(args)) return textOf(args).trim();
  if (args.includes(null) && project.hasUnsetVariables) {
    const message = 'an argument had no value, and is empty. If a variable holds it, convert with --env NAME';
    report.behavior('provisioner', 'shell args', options.locate('args'), message);
  } else if (args.includes(null)) {
    report.note('provisioner', 'shell args', options.locate('args'), 'an argument is empty, as in Vagrant');
  }
  const words = args.map(textOf);
  return words.some((word) => expansion.test(word)) ? words.map(doubleQuote).join(' ') : words;
}

function doubleQuote(text: string): string {
  return `"${text.replaceAll('"', '"\\""')}"`;
}

/** Vagrant's shell continues after a failed command. `run` does so only with a `#!` line. */
function inlineScript(given: string, exports: readonly string[]): string {
  // YAML's block text cannot end in a line of spaces.
  const text = given.replace(/\n[ \t]+$/u, '\n');
  if (text.startsWith('#!')) return text;
  if (exports.length === 0 && !/[\n;(){}]/u.test(text.trim())) return text.trim();
  return ['#!/bin/bash', ...exports, dedent(text).replace(/^\n+/u, '').replace(/\n?$/u, '\n')].join('\n');
}

/** Indentation is data in a here-document, in a string of several lines and after a continuation. */
function dedent(text: string): string {
  const lines = text.split('\n');
  const isOpen = (line: string): boolean => /['"`\\]/u.test(line.replace(/'[^']*'|"(?:[^"\\]|\\.)*"|\\./gu, ''));
  if (text.includes('<<') || lines.some(isOpen)) return text;
  const indent = Math.min(...lines.map((line) => line.search(/\S/u)).filter((index) => index >= 0));
  return lines.map((line) => line.slice(indent)).join('\n');
}

/** The first comment, or else the script or the first words of the first command that does some work. */
function labelOf(text: string): string {
  const comment = commentsOf(text)
    .map((each) => each.replace(/^[^\p{L}\p{N}]+|[\s#*=-]+$/gu, ''))
    .find((each) => /^\p{L}{2}/u.test(each) && !/[$=|<>;]| -|^(?:shellcheck|sudo|apt|yum|dnf|echo)\b/u.test(each));
  if (comment !== undefined) return firstWords(comment.toLowerCase());
  const commands = commandsOf(text)
    .split(/[\n;|]|&&/u)
    .map((line) => line.replace(/^(?:[\s({]|(?:then|else|do|sudo|(?:ba)?sh)\s+(?:-\w+\s+)*|\w+=\S*\s)*/u, ''));
  const isSetup = (line: string): boolean =>
    /^(?:set|export|echo|printf|cd|source|sleep|chmod|apt(?:-get)?(?: -\S+)* update)\b/u.test(line);
  const work = commands.filter((line) => /^[\w./-]+(?:\s|$)/u.test(line) && !shellWord.test(line));
  const command = work.find((line) => !isSetup(line)) ?? work[0] ?? 'shell';
  const [program = '', ...words] = command.trim().split(/\s+/u);
  if (/\.(?:sh|bash|py|rb)$/u.test(program)) return posix.parse(program).name;
  const plain = words.filter((word) => !word.startsWith('-')).slice(0, 2);
  const end = plain.findIndex((word) => !/^[\w./@-]+$/u.test(word));
  return [program, ...plain.slice(0, end < 0 ? undefined : end)].map((word) => posix.basename(word)).join(' ');
}

/** The start of the first clause, up to a word that carries meaning. */
function firstWords(sentence: string): string {
  const [clause = ''] = sentence.split(/[.,:]\s|\s\(/u);
  const words = clause.split(/\s+/u).filter((word) => !/^(?:an?|the)$/u.test(word));
  const kept = words.filter((_, index) => index === 0 || words.slice(0, index + 1).join(' ').length <= 30);
  return kept.join(' ').replace(/(?: (?:and|or|to|of|for|in|on|so|with|that|is|if|from))+$/u, '');
}

function downloadScript({ report }: MachineContext, url: string, options: Provisioner['options']): string {
  report.note('provisioner', 'shell path', options.at, 'the guest downloads this script, and needs curl for that');
  const checks = ['md5', 'sha1', 'sha256', 'sha384', 'sha512'].flatMap((algorithm) => {
    const sum = options.text(algorithm);
    return sum === null ? [] : `echo ${shellQuote([sum])}"  $file" | ${algorithm}sum -c -`;
  });
  const download = `curl -fsSL -o "$file" ${shellQuote([url])}`;
  return ['set -e', 'file=$(mktemp)', download, ...checks, 'chmod +x "$file"', '"$file" "$@"'].join('\n');
}

/** The login user uploads the files. A directory becomes the destination, unless that ends in a slash. */
export function translateFile(context: MachineContext, { options }: Provisioner): StepContent | null {
  const { project, report } = context;
  const [source, destination] = [options.text('source') ?? '', options.text('destination') ?? '.'];
  const host = resolveHostPath(project, source);
  const { written, file } = host;
  if (file === null) {
    report.behavior('provisioner', `file ${written}`, options.at, missingFile);
    return null;
  }
  reportLeavingLinks(context, { kind: 'provisioner', source: host, exclude: [], at: options.at });
  const to = destination.replace(/^\$(?:HOME\b|\{HOME\})/u, '~');
  if (/[$`]/u.test(to))
    report.behavior('provisioner', 'file destination', options.at, 'is not expanded by a shell. Write the path out');
  const isContents = file.kind === 'directory' && (source.endsWith('.') || !to.endsWith('/'));
  return {
    label: `copy ${posix.basename(written)}`,
    scope: 'local',
    fields: { copy: isContents ? `${written}/` : written, to, ...(isSystemPath(to) && { sudo: false }) },
  };
}
