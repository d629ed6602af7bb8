// Identifies the Git repository of a directory across clones.
import { createHash } from 'node:crypto';
import { createPrograms } from '../system/exec.ts';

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

async function gitLines(directory: string, args: readonly string[]): Promise<readonly string[]> {
  const output = await createPrograms().run({ executable: 'git', arguments: ['-C', directory, ...args], timeoutMs });
  return output.ok ? output.value.stdout.split('\n').filter((line) => line !== '') : [];
}
