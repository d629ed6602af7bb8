// Reads the user's own SSH configuration and the files that it includes. `ssh -G` would run its `Match exec` commands,
// and would answer from the labs' fragments.
import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import picomatch from 'picomatch';
import { glob } from 'tinyglobby';
import { plainGlob } from '../../core/base/glob.ts';
import { labDirectoryOfSshConfig } from '../../core/guest/ssh.ts';
import { type HostPatterns, parseDirectives, type SshDirective } from '../../core/guest/ssh-user-names.ts';

export const maxConfigBytes = 1024 * 1024;

/** That of OpenSSH. */
const maxIncludeDepth = 16;
const maxFiles = 1000;
const globOptions = { cwd: '/', absolute: true, globstar: false, expandDirectories: false };

interface UserConfig {
  /** The `HostName` directives outside the configurations that Paddock has generated. */
  readonly hostNames: readonly SshDirective[];
  /** Every file that it includes. */
  readonly included: readonly string[];
  /** Also holds for a file that does not exist yet. */
  readonly includes: (path: string) => boolean;
}

/** `sshDirectory` is `~/.ssh`, where a relative `Include` starts. A file that cannot be read defines nothing. */
export async function readUserConfig(config: string, sshDirectory: string): Promise<UserConfig> {
  const hostNames: SshDirective[] = [];
  const included: string[] = [];
  const patterns: string[] = [];
  const visit = async (path: string, conditions: readonly HostPatterns[], parents: readonly string[]) => {
    const text = Buffer.from(await readFollowingSymlinks(path), 'latin1').toString('utf8');
    if (parents.length > 0 && labDirectoryOfSshConfig(text) !== null) return;
    const chain = [...parents, path];
    for (const directive of parseDirectives(text, conditions)) {
      if (directive.keyword === 'hostname') hostNames.push(directive);
      if (directive.keyword !== 'include' || chain.length > maxIncludeDepth) continue;
      const own = includePatterns(directive, sshDirectory);
      patterns.push(...own);
      const found = await Promise.all(own.map((pattern) => glob(pattern, globOptions)));
      for (const file of found.flat()) {
        if (chain.includes(file) || included.length >= maxFiles) continue;
        included.push(file);
        await visit(file, directive.conditions, chain);
      }
    }
  };
  await visit(config, [], []);
  return {
    hostNames,
    included,
    includes: (path) => picomatch(patterns, { noglobstar: true, posix: true })(path),
  };
}

function includePatterns({ values }: SshDirective, sshDirectory: string): readonly string[] {
  const expand = (value: string): string => value.replace(/^(?:~|%d|\$\{HOME\})(?=\/)/u, () => dirname(sshDirectory));
  return values.map((value) => plainGlob(resolve(sshDirectory, expand(value))));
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
