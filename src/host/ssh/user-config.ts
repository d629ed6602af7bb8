// Reads the user's own SSH configuration and the files that it includes. `ssh -G` would run its `Match exec` commands,
// and would answer from the labs' fragments.
import { constants } from 'node:fs';
import { type FileHandle, open, readdir } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { labDirectoryOfSshConfig } from '../../core/guest/ssh.ts';
import {
  type HostPatterns,
  matchesWildcards,
  parseDirectives,
  type SshDirective,
} from '../../core/guest/ssh-user-names.ts';

export const maxConfigBytes = 1024 * 1024;

/** That of OpenSSH. */
const maxIncludeDepth = 16;
const maxFiles = 1000;

interface UserConfig {
  /** The `HostName` directives outside the configurations that Paddock has generated. */
  readonly hostNames: readonly SshDirective[];
  /** Every file that it includes. */
  readonly included: readonly string[];
}

/** `sshDirectory` is `~/.ssh`, where a relative `Include` starts. A file that cannot be read defines nothing. */
export async function readUserConfig(config: string, sshDirectory: string): Promise<UserConfig> {
  const hostNames: SshDirective[] = [];
  const included: string[] = [];
  const visit = async (path: string, conditions: readonly HostPatterns[], parents: readonly string[]) => {
    const text = Buffer.from(await readFollowingSymlinks(path), 'latin1').toString('utf8');
    if (parents.length > 0 && labDirectoryOfSshConfig(text) !== null) return;
    const chain = [...parents, path];
    for (const directive of parseDirectives(text, conditions)) {
      if (directive.keyword === 'hostname') hostNames.push(directive);
      if (directive.keyword !== 'include' || chain.length > maxIncludeDepth) continue;
      for (const file of await includedFiles(directive, sshDirectory)) {
        if (chain.includes(file) || included.length >= maxFiles) continue;
        included.push(file);
        await visit(file, directive.conditions, chain);
      }
    }
  };
  await visit(config, [], []);
  return { hostNames, included };
}

async function includedFiles({ values }: SshDirective, sshDirectory: string): Promise<readonly string[]> {
  const home = dirname(sshDirectory);
  const patterns = values.map((value) => value.replace(/^(?:~|%d|\$\{HOME\})(?=\/)/u, () => home));
  return (await Promise.all(patterns.map((pattern) => expandGlob(resolve(sshDirectory, pattern))))).flat();
}

/** A bracket expression is taken for any one character. */
async function expandGlob(pattern: string): Promise<readonly string[]> {
  let paths = ['/'];
  for (const part of pattern.split('/')) {
    const wildcards = part.replaceAll(/\[[^\]]+\]/gu, '?');
    const matches = (name: string): boolean =>
      matchesWildcards(name, wildcards) && (part.startsWith('.') || !name.startsWith('.'));
    const next: string[] = [];
    for (const path of paths) {
      const names = /[*?]/u.test(wildcards) ? (await readdir(path).catch(() => [])).filter(matches) : [part];
      next.push(...names.map((name) => join(path, name)));
    }
    paths = next.slice(0, maxFiles);
  }
  return paths;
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
