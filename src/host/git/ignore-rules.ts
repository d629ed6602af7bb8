// What the watcher needs to know about the Git repository of a share: its ignored directories, and whether Git is at work.
import { existsSync, lstatSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join, relative, resolve } from 'node:path';
import ignore, { type Ignore } from 'ignore';
import { attempt } from '../../core/base/primitives.ts';
import { readSmallFile } from './files.ts';
import { findWorkingTree, hasGit } from './pointers.ts';
import { gitLines } from './run.ts';

/** The longest pause between two steps of a rebase that is waited out. */
const gitPauseMs = 2_000;
const signsOfWork = ['index.lock', 'rebase-merge', 'rebase-apply', 'sequencer'];

/** The patterns that are relative to one directory. */
interface Rules {
  readonly directory: string;
  readonly patterns: Ignore;
}

export class Repository {
  /** The top of the working tree, or the share itself if it is in no repository. */
  readonly #top: string;
  readonly #gitDirectory: string | null = null;
  readonly #excludes: string = '';
  /** By directory. The innermost rules come first. */
  readonly #rules = new Map<string, readonly Rules[]>();
  /** The text of each .gitignore that has been read, by directory. */
  readonly #texts = new Map<string, string>();

  constructor(share: string) {
    const top = findWorkingTree(share);
    this.#top = top ?? share;
    if (top === null) return;
    const [gitDirectory, exclude] = gitLines(
      top,
      ['rev-parse', '--git-dir', '--git-path', 'info/exclude'],
      process.env,
    );
    const [global] = gitLines(top, ['config', '--path', 'core.excludesFile'], process.env);
    this.#gitDirectory = resolve(top, gitDirectory ?? '.git');
    const files = [global ?? join(homedir(), '.config', 'git', 'ignore'), exclude ?? '.git/info/exclude'];
    this.#excludes = files.map((file) => readSmallFile(resolve(top, file))).join('\n');
  }

  /** The parents of the directory are not checked. */
  ignoresDirectory(path: string): boolean {
    for (const { directory, patterns } of this.#rulesIn(dirname(path))) {
      const name = relative(directory, path);
      const { ignored, unignored } = patterns.test(`${name}/`);
      if (unignored) return false;
      // These patterns may ignore a parent that an inner .gitignore has included again.
      if (ignored && (dirname(name) === '.' || !patterns.ignores(`${dirname(name)}/`))) return true;
    }
    return false;
  }

  /** True if the directory's .gitignore has changed since it was used. */
  isOutdated(directory: string): boolean {
    return this.#rules.has(directory) && (this.#texts.get(directory) ?? '') !== readGitignore(directory);
  }

  /** An event can change a ctime, which Git takes for a local edit during a rebase, and stops. Events wait meanwhile. */
  isBusy(): boolean {
    const directory = this.#gitDirectory;
    if (directory === null || !signsOfWork.some((name) => existsSync(join(directory, name)))) return false;
    return ['index', 'index.lock'].some((name) => {
      const stats = attempt(() => lstatSync(join(directory, name)));
      return stats !== null && Math.abs(Date.now() - stats.mtimeMs) < gitPauseMs;
    });
  }

  #rulesIn(directory: string): readonly Rules[] {
    const known = this.#rules.get(directory);
    if (known !== undefined) return known;
    const isTop = directory === this.#top || directory === dirname(directory);
    // The patterns of a superproject do not apply in a submodule.
    const outer = isTop || hasGit(directory) ? [] : this.#rulesIn(dirname(directory));
    const own = readGitignore(directory);
    if (own !== '') this.#texts.set(directory, own);
    const text = isTop ? `${this.#excludes}\n${own}` : own;
    const options = { ignoreCase: false, allowRelativePaths: true };
    const rules = text === '' ? outer : [{ directory, patterns: ignore(options).add(text) }, ...outer];
    this.#rules.set(directory, rules);
    return rules;
  }
}

function readGitignore(directory: string): string {
  return readSmallFile(join(directory, '.gitignore')).toString();
}
