// Translates the shell and file provisioners.
import { posix } from 'node:path';
import { shellQuote } from '../core/base/text.ts';
import type { Provisioner } from './machine.ts';
import { type MachineContext, resolveHostPath } from './project.ts';
import { isMapping, textOf } from './recording.ts';
import { secretOf } from './secrets.ts';
import type { Step } from './steps.ts';

export type StepContent = Pick<Step, 'label' | 'fields' | 'scope'> & Partial<Pick<Step, 'machines'>>;

/** Vagrant puts arguments and variables in double quotes, where the guest's shell interprets these. */
const expansion = /[$`]|\\[\\"]|\\$/u;

export function translateShell(context: MachineContext, { options }: Provisioner): StepContent | null {
  const { project, report } = context;
  const [path, inline] = [options.text('path'), options.text('inline')];
  const reboot = options.flag('reboot');
  const isRemote = path !== null && /^(?:https?|ftps?):\/\//iu.test(path);
  const script = path === null || isRemote ? null : resolveHostPath(project, path);
  if (script !== null && script.file?.kind !== 'file') {
    report.behavior('provisioner', `shell ${script.written}`, options.at, missingFile);
    return null;
  }
  const text = isRemote ? downloadScript(context, path, options) : inline?.replace(/\r\n/gu, '\n');
  if (script === null && !text?.trim()) return reboot ? rebootStep : null;
  const variables = options.take('env');
  const values = Object.entries(isMapping(variables) ? variables : {}).map(([name, v]) => [name, textOf(v)] as const);
  const expanded = values.filter(([, value]) => expansion.test(value));
  const exports = expanded.map(([name, value]) => `export ${name}=${doubleQuote(value)}`);
  const canExport = script === null && text?.startsWith('#!') === false;
  for (const [name] of canExport ? [] : expanded) {
    const message =
      "Vagrant lets the guest's shell expand this value, and Paddock passes it as text. Set it in the script";
    report.behavior('provisioner', `shell env ${name}`, options.locate('env'), message);
  }
  const literal = values.filter((entry) => !canExport || !expanded.includes(entry));
  const env = Object.fromEntries(literal.map(([name, value]) => [name, secretOf(project, value) ?? value]));
  const args = translateArguments(options.take('args'));
  return {
    label: options.text('name') ?? (path === null ? labelOf(text ?? '') : posix.parse(path).name),
    scope: 'ordered',
    fields: {
      ...(script === null ? { run: inlineScript(text ?? '', canExport ? exports : []) } : { script: script.written }),
      ...(args.length > 0 && { args }),
      ...(literal.length > 0 && { env }),
      ...(options.take('privileged') !== false && { sudo: true }),
      login: true,
      ...(reboot && { reboot }),
    },
  };
}

export const missingFile = 'was left out, because the file does not exist. Create the file, then add the step';

export const rebootStep: StepContent = { label: 'reboot', scope: 'ordered', fields: { run: 'true', reboot: true } };

function translateArguments(args: unknown): string | readonly string[] {
  if (!Array.isArray(args)) return textOf(args).trim();
  const words = args.map(textOf);
  return words.some((word) => expansion.test(word)) ? words.map(doubleQuote).join(' ') : words;
}

function doubleQuote(text: string): string {
  return `"${text.replaceAll('"', '"\\""')}"`;
}

/** Vagrant's shell continues after a failed command. `run` does so only with a `#!` line. */
function inlineScript(text: string, exports: readonly string[]): string {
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

/** The first words of the first command that does some work. */
function labelOf(text: string): string {
  const commands = text.split(/[\n;]|&&/u).map((line) => line.trim().replace(/^\(?\s*sudo\s+/u, ''));
  const isWork = (line: string): boolean => /^[\w/.]/u.test(line);
  const isSetup = (line: string): boolean =>
    /^(?:set|export|echo|cd|if|function|source|apt(?:-get)?(?: -\S+)* update)\b|^\w+=/u.test(line);
  const command = commands.find((line) => isWork(line) && !isSetup(line)) ?? commands.find(isWork) ?? 'shell';
  const [program = '', ...words] = command.split(/\s+/u);
  const plain = words.filter((word) => !word.startsWith('-')).slice(0, 2);
  const end = plain.findIndex((word) => !/^[\w./@-]+$/u.test(word));
  return [program, ...plain.slice(0, end < 0 ? undefined : end)].map((word) => posix.basename(word)).join(' ');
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
export function translateFile({ project, report }: MachineContext, { options }: Provisioner): StepContent | null {
  const [source, destination] = [options.text('source') ?? '', options.text('destination') ?? '.'];
  const { written, file } = resolveHostPath(project, source);
  if (file === null) {
    report.behavior('provisioner', `file ${written}`, options.at, missingFile);
    return null;
  }
  const to = destination.replace(/^\$(?:HOME\b|\{HOME\})/u, '~');
  if (/[$`]/u.test(to))
    report.behavior('provisioner', 'file destination', options.at, 'is not expanded by a shell. Write the path out');
  const isContents = file.kind === 'directory' && (source.endsWith('.') || !to.endsWith('/'));
  const needsNoRoot = /^\/(?!(?:home|tmp)(?:\/|$))/u.test(to);
  return {
    label: `copy ${posix.basename(written)}`,
    scope: 'local',
    fields: { copy: isContents ? `${written}/` : written, to, ...(needsNoRoot && { sudo: false }) },
  };
}
