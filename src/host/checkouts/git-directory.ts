// Builds the Git directory of a copy. It gets only what is known to be safe, so no stash, hook, reflog or credential.
import { copyFile, mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { configText, type Setting } from '../git/config.ts';
import { readSmallFile } from '../git/files.ts';
import { git, type GitHost, type Repository } from './repository.ts';

/** The guest's system-wide settings have the others that it needs. */
const plainKeys =
  /^(?:core\.sparsecheckout(?:cone)?|extensions\.(?:objectformat|partialclone)|remote\..+\.(?:fetch|promisor|partialclonefilter|tagopt)|branch\..+\.(?:merge|rebase)|submodule\.(?:.+\.)?(?:active|ignore))$/su;
const urlKeys = /^(?:remote\..+\.(?:push)?url|branch\..+\.(?:push)?remote|submodule\..+\.url)$/su;

/** Without the credentials that it may hold. Null for a form that is not known. */
export function publicUrl(url: string): string | null {
  const [, scheme, user = '', location = ''] =
    /^(https?|ssh|git|file):\/\/(?:([^:@/]*)[^/]*@)?([^?#@]*)(?:[?#]|$)/u.exec(url) ?? [];
  if (scheme !== undefined) return `${scheme}://${scheme === 'ssh' && user !== '' ? `${user}@` : ''}${location}`;
  // A path, the name of a remote, or the short form of SSH.
  return /^(?:(?:[\w.-]+@)?[\w.-]+:(?!\/\/))?[^:@?]+$/u.test(url) ? url : null;
}

function copiedSettings(settings: readonly Setting[]): readonly (readonly [string, string])[] {
  const copied: (readonly [string, string])[] = [];
  for (const { scope, key, value } of settings) {
    const safe = urlKeys.test(key) ? publicUrl(value) : plainKeys.test(key) && value;
    if (scope !== 'user' && typeof safe === 'string') copied.push([key, safe]);
  }
  const version = copied.some(([key]) => key.startsWith('extensions.')) ? '1' : '0';
  return [['core.repositoryformatversion', version], ['core.bare', 'false'], ...copied];
}

/** Git writes only to `tree`, which is new. It reads the objects of the repository as borrowed ones. */
export async function buildGitDirectory(host: GitHost, repository: Repository, tree: string): Promise<void> {
  const { gitDirectory, commonDirectory, head } = repository;
  const target = join(tree, '.git');
  const write = async (name: string, contents: string | Buffer): Promise<void> => {
    await mkdir(dirname(join(target, name)), { recursive: true });
    await writeFile(join(target, name), contents);
  };
  const settings = copiedSettings(repository.settings);
  const refs = repository.refs.map((line) => line.split(' '));
  const tips = [...new Set([head.commit, ...refs.map(([id = '']) => id)])].filter((id) => id !== '');
  await write('config', configText(settings));
  await write('HEAD', head.branch === '' ? `${head.commit}\n` : `ref: ${head.branch}\n`);
  await write('packed-refs', refs.map((ref) => (ref[2] === '' ? `${ref.slice(0, 2).join(' ')}\n` : '')).join(''));
  for (const [, name = '', link = ''] of refs) if (link !== '') await write(name, `ref: ${link}\n`);
  // checkout-work.sh lists only the commits that the node has added to these.
  await write('paddock-base', tips.map((id) => `^${id}\n`).join(''));
  for (const name of ['info/exclude', 'info/attributes', 'info/sparse-checkout', 'shallow']) {
    const contents = readSmallFile(join(name.includes('sparse') ? gitDirectory : commonDirectory, name));
    if (contents.length > 0) await write(name, contents);
  }
  for (const name of ['objects/pack', 'refs/heads', 'hooks']) await mkdir(join(target, name), { recursive: true });
  const indexFiles = (await readdir(gitDirectory)).filter((name) => /^(?:index$|sharedindex\.)/u.test(name));
  for (const name of indexFiles) await copyFile(join(gitDirectory, name), join(target, name));
  const objects = JSON.stringify(join(commonDirectory, 'objects'));
  const env = { HOME: tree, GIT_CONFIG_NOSYSTEM: '1', GIT_ALTERNATE_OBJECT_DIRECTORIES: objects };
  // The guest's Git may lack these extensions of the index.
  const plain = ['--no-split-index', '--no-untracked-cache', '--no-fsmonitor', '--clear-resolve-undo'];
  await git(host, tree, ['update-index', ...plain, '--force-write-index'], { env });
  for (const name of indexFiles) if (name !== 'index') await rm(join(target, name));
  const isPartial = settings.some(([key]) => /\.(?:promisor|partialclone)$/u.test(key));
  const selection = ['--all', '--indexed-objects', ...(isPartial ? ['--missing=allow-any'] : [])];
  const pack = ['-c', 'core.fsync=none', 'pack-objects', '-q', '--delta-base-offset', ...selection];
  const name = await git(host, tree, [...pack, '.git/objects/pack/pack'], { env, stdin: '' });
  if (isPartial) await write(`objects/pack/pack-${name.trim()}.promisor`, '');
}
