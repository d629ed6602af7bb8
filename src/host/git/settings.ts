// Builds the files that give Git in a node the settings of the host, for each shared repository and worktree.
import { createHash } from 'node:crypto';
import { dirname, join, relative, resolve } from 'node:path';
import { type Checkout, guestFiles } from '../../core/checkouts/model.ts';
import { escapeBytes, type GuestFile } from '../../core/shares/upkeep.ts';
import type { ShareSpec } from '../../core/spec/spec.ts';
import { configText, isInclude, listSettings, type Reading, readSource, type Settings } from './config.ts';
import { readWorktreeRecords } from './directories.ts';
import type { Sourced } from './files.ts';
import type { Env } from './run.ts';
import { isTranslated, translate } from './translate.ts';

export interface SharedRepository {
  /** Absolute, on the host. */
  readonly gitDirectory: string;
  /** The same directory in the guest, at each of its paths. */
  readonly guestPaths: readonly string[];
}

/** The variables that select the user's Git configuration and identity. */
export function gitEnvironment(env: Env): Record<string, string> {
  const names =
    /^(?:HOME|XDG_CONFIG_HOME|EMAIL|GIT_(?:AUTHOR|COMMITTER)_(?:NAME|EMAIL)|GIT_CONFIG_(?!PARAMETERS)\w+)$/u;
  const selected: Record<string, string> = {};
  for (const [name, value] of Object.entries(env)) {
    if (value === undefined || !names.test(name)) continue;
    // Other settings may be credentials.
    const key = name.startsWith('GIT_CONFIG_VALUE_') ? env[name.replace('VALUE', 'KEY')]?.toLowerCase() : undefined;
    selected[name] = key === undefined || isTranslated(key) || isInclude(key) ? value : '0';
  }
  return selected;
}

/**
 * The files of /etc/paddock/git in the guest. The entry point `config` comes last, because it names the others.
 * `shares` are all shares of the node, which decide the host files that it can see and write.
 */
export function readGitFiles(
  repositories: readonly SharedRepository[],
  env: Env,
  shares: readonly ShareSpec[],
): Sourced<readonly { readonly name: string; readonly contents: Buffer }[]> {
  const reading: Reading = { env: gitEnvironment(env), shares, sources: new Set(), files: new Map(), hasFailed: false };
  let config = '[gc]\n\tworktreePruneExpire = never\n';
  const include = (name: string, settings: Settings, patterns: readonly string[], ignored = ''): void => {
    reading.files.set(name, configText(translate(name, settings, reading, ignored)));
    config += configText(patterns.map((pattern) => [`includeIf.gitdir:${pattern}.path`, name]));
  };
  // These also serve a repository that appears later. A condition can only add settings to them.
  const common = repositories.length === 0 ? [] : listSettings('/dev/null', '/', reading);
  const trees = shares.flatMap(({ guest, samePath = guest }) => [...new Set([guest, samePath])].map(escapeGlob));
  if (repositories.length > 0) include('common', common, [...trees, ...trees.map((tree) => `${tree}/`)]);
  const hasConditions = common?.some(({ key }) => key.startsWith('includeif.')) === true;
  for (const { gitDirectory, guestPaths } of repositories) {
    reading.sources.add(join(gitDirectory, 'worktrees'));
    for (const { name, gitFile } of [{ name: null, gitFile: '' }, ...readWorktreeRecords(gitDirectory)]) {
      const below = name === null ? '' : `worktrees/${name}`;
      const path = join(gitDirectory, below);
      const own = [join(gitDirectory, 'config'), join(path, 'config.worktree')];
      const text = own.map((file) => readSource(file, reading)).join('\n');
      if (name !== null) reading.sources.add(join(path, 'gitdir'));
      const checkout = dirname(resolve(path, gitFile));
      const ignored = guestDirRules(checkout, shares);
      if (ignored === '' && !hasConditions && !/include|filter|hook|(?:excludes|attributes)file/iu.test(text)) continue;
      const patterns = guestPaths.map((guest) => escapeGlob(join(guest, below)));
      const digest = createHash('sha256').update(path).digest('hex').slice(0, 16);
      include(digest, listSettings(path, checkout, reading), patterns, ignored);
    }
  }
  reading.files.set('config', config);
  const value = [...reading.files].map(([name, contents]) => ({ name, contents: Buffer.from(contents) }));
  return { value, sources: [...reading.sources], hasFailed: reading.hasFailed };
}

/** The copy lacks the repository's own configuration, so its values count as included. It has no hooks or filters. */
export function readCheckoutSettings(checkout: Checkout, gitDirectory: string, env: Env): readonly GuestFile[] {
  const [shares, files] = [[{ ...checkout, readonly: false }], new Map<string, string | Buffer>()];
  const { settings: directory } = guestFiles(checkout.guest);
  const reading: Reading = { env: gitEnvironment(env), shares, sources: new Set(), files, directory, hasFailed: false };
  const settings = listSettings(gitDirectory, checkout.host, reading)
    ?.filter(({ key }) => !/^(?:hook\.|filter\.|core\.(?:hookspath|ignorecase)$)/u.test(key))
    .map((each) => (each.scope === 'local' ? { ...each, scope: 'included' as const } : each));
  // Git may have failed only because the host was busy.
  if (settings === undefined) return [];
  files.set('settings', configText(translate('host', settings, reading, guestDirRules(checkout.host, shares))));
  return [...files].map(([name, text]) => ({ name, contents: escapeBytes(Buffer.from(text).toString('latin1')) }));
}

/** Git in a node must ignore its `guest_dirs`. It cannot remove a mount point, and the host lacks the files that it would add. */
function guestDirRules(checkout: string, shares: readonly ShareSpec[]): string {
  const paths = shares.flatMap(({ host, guestDirs = [] }) =>
    guestDirs.map((path) => relative(checkout, join(host, path))),
  );
  return paths.map((path) => (path.startsWith('../') ? '' : `\n/${escapeGlob(path)}/\n`)).join('');
}

/** The name of a section cannot hold a line break. */
function escapeGlob(path: string): string {
  return path.replaceAll(/[*?[\\]/gu, '\\$&').replaceAll('\n', '?');
}
