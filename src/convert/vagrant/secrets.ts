// Keeps keys out of the manifest. The recorder replaces a key file with a placeholder that holds its path.
import { posix } from 'node:path';
import { mapStrings } from '../../core/base/text.ts';
import { type Project, resolveHostPath } from './project.ts';
import { expandsAt } from './shell-text.ts';

const placeholder = /\uE000([^\uE001]*)\uE001/gu;
const privateKey =
  /-----BEGIN [A-Z0-9 ]*PRIVATE KEY(?: BLOCK)?-----.*?(?:-----END [A-Z0-9 ]*PRIVATE KEY(?: BLOCK)?-----|$)/gsu;

/** Replaces private keys that the file spells out, or that it obtained in a way that the recorder does not see. */
export function withoutPrivateKeys<T>(data: T): T {
  const keys: string[] = [];
  return mapStrings(data, (text) =>
    text.replace(privateKey, (key) => {
      if (!keys.includes(key)) keys.push(key);
      return placeholderFor(`KEY_${keys.indexOf(key) + 1}`);
    }),
  );
}

/** Stands for the secret in a file, by its absolute path, or in an environment variable. */
export function placeholderFor(origin: string): string {
  return `\uE000${origin}\uE001`;
}

type SecretSource = { readonly from_file: string } | { readonly from_env: string };

/** The source of a value that is nothing but a key. */
export function secretOf(project: Project, value: string): SecretSource | null {
  const [match, ...others] = value.trim().matchAll(placeholder);
  return match?.[0] === value.trim() && others.length === 0 ? sourceOf(project, match[1] ?? '') : null;
}

export function hasKey(data: unknown): boolean {
  return JSON.stringify(data).includes('\uE000');
}

/** Whether a variable can stand for each key in a script. */
export function expandsKeys(script: string): boolean {
  return expandsAt(script.replace(placeholder, '\uE000'), '\uE000');
}

/** Writes each key as a variable, and returns the `env` entries that give the variables their values. */
export function withKeyVariables<T>(
  project: Project,
  data: T,
  refer: (variable: string) => string,
): { readonly data: T; readonly env: Readonly<Record<string, SecretSource>> } {
  const env: Record<string, SecretSource> = {};
  const replaced = mapStrings(data, (text) =>
    text.replace(placeholder, (_, origin: string) => {
      env[variableFor(origin)] = sourceOf(project, origin);
      return refer(variableFor(origin));
    }),
  );
  return { data: replaced, env };
}

function sourceOf(project: Project, origin: string): SecretSource {
  return origin.startsWith('/') ? { from_file: resolveHostPath(project, origin).written } : { from_env: origin };
}

function variableFor(origin: string): string {
  return origin.startsWith('/') ? `KEY_${posix.basename(origin).replace(/\W/gu, '_').toUpperCase()}` : origin;
}
