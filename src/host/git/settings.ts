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
  const reading = startReading(env, shares);
  let config = '[gc]\n\tworktreePruneExpire = never\n';
  const include = (name: string, settings: Settings, patterns: readonly string[], ignored: string): void => {
    reading.files.set(name, configText(translate(name, settings, reading, ignored)));
    config += configText(patterns.map((pattern) => [`includeIf.gitdir:${pattern}.path`, name]));
  };
  if (repositories.length > 0) {
    // These also serve a repository that appears later. A condition can only add settings to them.
    const common = listSettings('/dev/null', '/', reading);
    const roots = shares.flatMap(({ guest, samePath = guest }) => [...new Set([guest, samePath])].map(escapeGlob));
    include('common', common, [...roots, ...roots.map((root) => `${root}/`)], '');
    const hasConditions = common?.some(({ key }) => key.startsWith('includeif.')) === true;
    for (const tree of repositories.flatMap((repository) => readWorkingTrees(repository, reading))) {
      const ignored = guestDirRules(tree.checkout, shares);
      // Asking Git takes a process, and most working trees need only the common settings.
      if (ignored === '' && !hasConditions && !tree.mayNeedTranslation) continue;
      const name = createHash('sha256').update(tree.gitDirectory).digest('hex').slice(0, 16);
      include(name, listSettings(tree.gitDirectory, tree.checkout, reading), tree.guestPaths.map(escapeGlob), ignored);
    }
  }
  reading.files.set('config', config);
  const value = [...reading.files].map(([name, contents]) => ({ name, contents: Buffer.from(contents) }));
  return { value, sources: [...reading.sources], hasFailed: reading.hasFailed };
}

function startReading(env: Env, shares: readonly ShareSpec[]): Reading {
  return { env: gitEnvironment(env), shares, sources: new Set(), files: new Map(), hasFailed: false };
}

interface WorkingTree extends SharedRepository {
  readonly checkout: string;
  /** Its own configuration may name a file or a command of the host. */
  readonly mayNeedTranslation: boolean;
}

/** The main working tree of a repository, then each linked worktree. */
function readWorkingTrees({ gitDirectory, guestPaths }: SharedRepository, reading: Reading): readonly WorkingTree[] {
  const describe = (below: string, gitFile: string): WorkingTree => {
    const own = [join(gitDirectory, 'config'), join(gitDirectory, below, 'config.worktree')];
    const text = own.map((file) => readSource(file, reading)).join('\n');
    return {
      gitDirectory: join(gitDirectory, below),
      guestPaths: guestPaths.map((guest) => join(guest, below)),
      checkout: dirname(resolve(gitDirectory, below, gitFile)),
      mayNeedTranslation: /include|filter|hook|(?:excludes|attributes)file/iu.test(text),
    };
  };
  reading.sources.add(join(gitDirectory, 'worktrees'));
  const trees = [describe('', '')];
  for (const { name, gitFile } of readWorktreeRecords(gitDirectory)) {
    reading.sources.add(join(gitDirectory, 'worktrees', name, 'gitdir'));
    trees.push(describe(`worktrees/${name}`, gitFile));
  }
  return trees;
}

/** The copy lacks the repository's own configuration, so its values count as included. It has no hooks or filters. */
export function readCheckoutSettings(checkout: Checkout, gitDirectory: string, env: Env): readonly GuestFile[] {
  const shares = [{ ...checkout, readonly: false }];
  const reading = { ...startReading(env, shares), directory: guestFiles(checkout.guest).settings };
  const { files } = reading;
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
