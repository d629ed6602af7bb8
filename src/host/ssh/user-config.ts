// Reads the user's own SSH configuration and the files that it includes. `ssh -G` would run its `Match exec` commands.
import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { glob } from 'tinyglobby';
import { plainGlob } from '../../core/base/glob.ts';

export const maxConfigBytes = 1024 * 1024;

/** That of OpenSSH. */
const maxIncludeDepth = 16;
const maxFiles = 1000;
const globOptions = { cwd: '/', absolute: true, globstar: false, expandDirectories: false };

/** `sshDirectory` is `~/.ssh`, where a relative `Include` starts. A file that cannot be read includes nothing. */
export async function findIncludedFiles(config: string, sshDirectory: string): Promise<readonly string[]> {
  const included: string[] = [];
  const visit = async (path: string, parents: readonly string[]) => {
    const text = Buffer.from(await readFollowingSymlinks(path), 'latin1').toString('utf8');
    const chain = [...parents, path];
    if (chain.length > maxIncludeDepth) return;
    const found = await Promise.all(includePatterns(text, sshDirectory).map((pattern) => glob(pattern, globOptions)));
    for (const file of found.flat()) {
      if (chain.includes(file) || included.length >= maxFiles) continue;
      included.push(file);
      await visit(file, chain);
    }
  };
  await visit(config, []);
  return included;
}

function includePatterns(text: string, sshDirectory: string): readonly string[] {
  const expand = (value: string): string => value.replace(/^(?:~|%d|\$\{HOME\})(?=\/)/u, () => dirname(sshDirectory));
  const values = text.split('\n').flatMap((line) => splitArguments(/^\s*include[\s=]+(.*)/iu.exec(line)?.[1] ?? ''));
  return values.map((value) => plainGlob(resolve(sshDirectory, expand(value))));
}

function splitArguments(text: string): readonly string[] {
  const words = text.match(/(?:"[^"]*"|'[^']*'|\\.|\S)+/gu) ?? [];
  const comment = words.findIndex((word) => word.startsWith('#'));
  return words
    .slice(0, comment === -1 ? undefined : comment)
    .map((word) => word.replaceAll(/"([^"]*)"|'([^']*)'|\\([ "'\\])/gu, '$1$2$3'));
}

/** Returns Latin-1 text, which is empty if the file cannot be read. */
export async function readFollowingSymlinks(path: string): Promise<string> {
  let handle: FileHandle | null = null;
  try {
    handle = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
    const stats = await handle.stat();
    return stats.isFile() && stats.size <= maxConfigBytes ? await handle.readFile('latin1') : '';
  } catch {
    return '';
  } finally {
    await handle?.close();
  }
}
