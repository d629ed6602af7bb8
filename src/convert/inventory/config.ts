// Reads the settings of an ansible.cfg that a conversion needs.
import { posix } from 'node:path';
import type { ProjectFiles } from '../files.ts';

/** All paths are absolute. */
export interface AnsibleConfig {
  readonly inventories: readonly string[];
  readonly rolePaths: readonly string[];
  readonly remoteUser: string | undefined;
  readonly hasVaultPassword: boolean;
  readonly vaultPasswordFile: string | undefined;
  /** These apply to the names in an inventory directory. The patterns are regular expressions. */
  readonly ignoredEndings: readonly string[];
  readonly ignoredPatterns: readonly string[];
}

/** A missing file gives the defaults. `locate` returns the paths for which a path in the file can stand. */
export function readAnsibleConfig(
  project: ProjectFiles,
  path: string,
  locate = (directory: string, name: string): readonly string[] => [
    posix.resolve(
      directory,
      name.replace(/^(?:~|\$HOME)(?=\/|$)/u, () => project.userHome).replace(/^(?:\$PWD|\{\{CWD\}\})/u, '.'),
    ),
  ],
): AnsibleConfig {
  const file = project.inspect(path);
  const text = file?.kind === 'file' ? file.text : '';
  const list = (name: string, separator = ','): readonly string[] =>
    (new RegExp(`^[ \\t]*(?:${name})[ \\t]*[=:](.*)`, 'imu').exec(text)?.[1] ?? '')
      .replace(/\s[;#].*/u, '')
      .split(separator)
      .map((each) => each.trim().replaceAll(/^['"]|['"]$/gu, ''))
      .filter((each) => each !== '');
  const toPaths = (names: readonly string[]): readonly string[] =>
    names.flatMap((name) => locate(posix.dirname(path), name));
  return {
    inventories: toPaths(list('inventory|hostfile')),
    rolePaths: toPaths(list('roles_path', ':')),
    remoteUser: list('remote_user')[0],
    hasVaultPassword: list('vault_password_file|vault_identity_list').length > 0,
    vaultPasswordFile: toPaths(list('vault_password_file'))[0],
    ignoredEndings: list('(?:inventory_)?ignore_extensions'),
    ignoredPatterns: list('(?:inventory_)?ignore_patterns'),
  };
}
