// Reads the configuration of the host's Git, and writes Git's configuration format.
import { existsSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { isAtOrBelow } from '../../core/base/paths.ts';
import type { ShareSpec } from '../../core/spec/spec.ts';
import { readSmallFile } from './files.ts';
import { type Env, runGit } from './run.ts';

export interface Setting {
  /** The repository's own files are `local`, and the files that they include are `included`. A guest can write both. */
  readonly scope: 'user' | 'local' | 'included';
  readonly file: string;
  readonly key: string;
  readonly value: string;
}

/** In rising priority. Null if Git cannot read them. */
export type Settings = readonly Setting[] | null;

/** One pass over the repositories of a node, which collects the `files` for the guest. */
export interface Reading {
  readonly env: Env;
  readonly shares: readonly ShareSpec[];
  readonly sources: Set<string>;
  readonly files: Map<string, string | Buffer>;
  /** Where the guest keeps the files, if not with those of its shares. */
  readonly directory?: string;
  hasFailed: boolean;
}

export function listSettings(
  gitDirectory: string,
  checkout: string,
  reading: Omit<Reading, 'shares' | 'files'>,
): Settings {
  const { env, sources } = reading;
  // Git takes its working directory for the working tree, unless the repository is bare or names another.
  const location = ['-C', existsSync(`${checkout}/`) ? checkout : '/', `--git-dir=${gitDirectory}`];
  const output = runGit([...location, 'config', '--list', '--show-scope', '--show-origin', '-z'], env);
  const user = [env['GIT_CONFIG_GLOBAL'] ?? expandHome('~/.gitconfig', env), userFile('config', env)];
  for (const file of [env['GIT_CONFIG_SYSTEM'] ?? '/etc/gitconfig', ...user]) sources.add(file);
  reading.hasFailed ||= output === null;
  if (output === null) return null;
  const settings: Setting[] = [];
  const addVariable = (key: string, value: string | undefined): void => {
    if (value !== undefined) settings.push({ scope: 'user', file: '', key, value });
  };
  addVariable('user.email', env['EMAIL']);
  for (const match of output.matchAll(/(\w+)\0[^:]*:([^\0]*)\0([^\n\0]*)(?:\n([^\0]*))?\0/gu)) {
    const [, scope, file = '', key = '', value = 'true'] = match;
    const isOwn = /^config(?:\.worktree)?$/u.test(basename(file)) && isAtOrBelow(gitDirectory, dirname(file));
    const local = isOwn ? 'local' : 'included';
    settings.push({ scope: scope === 'local' || scope === 'worktree' ? local : 'user', file, key, value });
    if (file !== '') sources.add(file);
    if (isInclude(key)) sources.add(resolve(dirname(file), expandHome(value, env)));
    if (key.startsWith('includeif.onbranch:'))
      for (const name of ['HEAD', 'reftable']) sources.add(join(gitDirectory, name));
  }
  for (const key of ['author.name', 'author.email', 'committer.name', 'committer.email'])
    addVariable(key, env[`GIT_${key.replace('.', '_').toUpperCase()}`]);
  return settings;
}

export function configText(settings: Iterable<readonly [string, string]>): string {
  const quote = (text: string): string => `"${text.replaceAll(/["\\]/gu, '\\$&').replaceAll('\n', '\\n')}"`;
  let text = '';
  for (const [key, value] of settings) {
    const [, section = '', subsection, name = ''] = /^([^.]+)(?:\.(.*))?\.([^.]+)$/su.exec(key) ?? [];
    text += `[${section}${subsection === undefined ? '' : ` ${quote(subsection)}`}]\n\t${name} = ${quote(value)}\n`;
  }
  return text;
}

export function isInclude(key: string): boolean {
  return /^include(?:if\..+)?\.path$/su.test(key);
}

export function isFalse(value: string | undefined): boolean {
  return value !== undefined && /^(?:false|no|off|0|)$/iu.test(value);
}

export function userFile(name: string, env: Env): string {
  const { XDG_CONFIG_HOME: directory = '' } = env;
  return join(directory === '' ? expandHome('~/.config', env) : directory, 'git', name);
}

export function expandHome(path: string, env: Env): string {
  return path.startsWith('~/') ? `${env['HOME'] ?? ''}${path.slice(1)}` : path;
}

export function readSource(path: string, { sources }: Reading): Buffer {
  sources.add(path);
  return readSmallFile(path);
}
