// Reads the settings of an ansible.cfg that a conversion needs.
import { posix } from 'node:path';
import { type ProjectFiles, resolvePath } from '../files.ts';

/** The types of a project's own plugins that `init` reports. */
export const pluginTypes = ['action', 'callback', 'vars'] as const;

/** All paths are absolute. */
export interface AnsibleConfig {
  readonly inventories: readonly string[];
  readonly rolePaths: readonly string[];
  readonly remoteUser: string | undefined;
  readonly hasVaultPassword: boolean;
  readonly vaultPasswordFiles: readonly string[];
  readonly enabledPlugins: Readonly<Record<'callback' | 'vars', readonly string[]>>;
  readonly pluginPaths: (type: (typeof pluginTypes)[number]) => readonly string[];
  /** These apply to the names in an inventory directory. The patterns are regular expressions. */
  readonly ignoredEndings: readonly string[];
  readonly ignoredPatterns: readonly string[];
}

/** A missing file gives the defaults. `locate` returns the paths for which a path in the file can stand. */
export function readAnsibleConfig(
  project: ProjectFiles,
  path: string,
  locate = (directory: string, name: string): readonly string[] => [
    resolvePath(project, directory, name.replace(/^\$HOME(?=\/|$)/u, '~').replace(/^(?:\$PWD|\{\{CWD\}\})/u, '.')),
  ],
): AnsibleConfig {
  const file = project.inspect(path);
  const text = file?.kind === 'file' ? file.text : '';
  const list = (name: string, separator = ','): readonly string[] =>
    (
      new RegExp(`^[ \\t]*(?:${name})[ \\t]*[=:](.*(?:\\r?\\n[ \\t]+[^\\s=:[][^\\r\\n=:]*$)*)`, 'imu').exec(
        text,
      )?.[1] ?? ''
    )
      .replaceAll(/\s[;#].*/gu, '')
      .split(separator)
      .map((each) => each.trim().replaceAll(/^['"]|['"]$/gu, ''))
      .filter((each) => each !== '');
  const toPaths = (names: readonly string[]): readonly string[] =>
    names.flatMap((name) => locate(posix.dirname(path), name));
  const identities = list('vault_identity_list').map((identity) => identity.replace(/^[^@]*@/u, ''));
  return {
    inventories: toPaths(list('inventory|hostfile')),
    rolePaths: toPaths(list('roles_path', ':')),
    remoteUser: list('remote_user')[0],
    hasVaultPassword: list('vault_password_file|vault_identity_list').length > 0,
    vaultPasswordFiles: toPaths([
      ...list('vault_password_file'),
      ...identities.filter((source) => source !== 'prompt'),
    ]),
    enabledPlugins: {
      callback: ['callbacks_enabled', 'callback_whitelist', 'stdout_callback'].flatMap((name) => list(name)),
      vars: list('vars_plugins_enabled'),
    },
    pluginPaths: (type) => toPaths(list(`${type}_plugins`, ':')),
    ignoredEndings: list('(?:inventory_)?ignore_extensions'),
    ignoredPatterns: list('(?:inventory_)?ignore_patterns'),
  };
}
