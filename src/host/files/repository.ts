// Asks Git about the repository of a directory.
import { createHash } from 'node:crypto';
import { createPrograms } from '../system/exec.ts';

type Env = { readonly [name: string]: string | undefined };

/** A repository whose history takes longer to walk is known by its origin alone. */
const timeoutMs = 3000;
const maxMarks = 16;

/** Shallow clones have different root commits, and a repository may have no origin. The URL may hold a password. */
export async function repositoryMarks(directory: string): Promise<readonly string[]> {
  const [origins, roots] = await Promise.all([
    gitLines(directory, ['config', '--local', '--get', 'remote.origin.url']),
    gitLines(directory, ['rev-list', '--max-parents=0', 'HEAD', '--']),
  ]);
  const digests = origins.map((url) =>
    createHash('sha256')
      .update(url.replace(/(?:\.git)?\/*$/u, ''))
      .digest('hex'),
  );
  return [...digests, ...roots].slice(0, maxMarks);
}

/** The name and the email address that the user's Git configuration gives in the working directory. */
export async function readGitIdentity({
  env,
  cwd,
}: {
  readonly env: Env;
  readonly cwd: string | null;
}): Promise<{ readonly [key in 'name' | 'email']?: string }> {
  const settings = Object.entries(env).filter(([name]) => /^(?:HOME|XDG_CONFIG_HOME|GIT_CONFIG_\w+)$/u.test(name));
  const variables = Object.fromEntries(settings.map(([name, value = '']) => [name, value]));
  const lines = await gitLines(cwd ?? '/', ['config', '--get-regexp', '^user\\.(name|email)$'], variables);
  const matches = lines.map((line) => /^user\.(name|email) (.+)$/u.exec(line)).filter((match) => match !== null);
  return Object.fromEntries(matches.map(([, key = '', value = '']) => [key, value]));
}

async function gitLines(
  directory: string,
  args: readonly string[],
  env: Record<string, string> = {},
): Promise<readonly string[]> {
  const output = await createPrograms().run({
    executable: 'git',
    arguments: ['-C', directory, ...args],
    env,
    timeoutMs,
  });
  return output.ok ? output.value.stdout.split('\n').filter((line) => line !== '') : [];
}
