// Runs the recorder of a Vagrantfile under Ruby, and reads the files that the recording names.
import { mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { attempt } from '../../core/base/primitives.ts';
import { fail, failure, type Result } from '../../core/errors/result.ts';
import { rubies } from '../../core/spec/host-tools.ts';
import type { ProgramOutput } from '../../ports/host.ts';
import { anyExitStatus, createPrograms, isInstalled, searchPath } from '../system/exec.ts';

type Environment = { readonly [name: string]: string | undefined };

const maxInspectedBytes = 4 << 20;

interface RubyRun {
  readonly script: string;
  readonly stdin: string;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** Ruby starts with the user's home directory, which version managers need. The recorder then clears its environment. */
export async function runRuby(env: Environment, { script, ...request }: RubyRun): Promise<Result<ProgramOutput>> {
  const executable = rubies.find((ruby) => isInstalled(env, ruby));
  if (executable === undefined) return fail(failure('ruby_missing', {}));
  return createPrograms().run({
    ...request,
    executable,
    arguments: ['-W0', '-E', 'UTF-8', script],
    env: { PATH: searchPath(env['PATH']), LC_ALL: process.platform === 'darwin' ? 'en_US.UTF-8' : 'C.UTF-8' },
    accept: anyExitStatus,
    killOnParentExit: true,
  });
}

export async function withEmptyDirectory<T>(use: (path: string) => Promise<T>): Promise<T> {
  const path = realpathSync.native(mkdtempSync(join(tmpdir(), 'paddock-home-')));
  try {
    return await use(path);
  } finally {
    rmSync(path, { recursive: true, force: true });
  }
}

/** Null if the path cannot be read. The text of a large or special file is left out. */
export function inspectPath(
  path: string,
): { kind: 'directory'; realPath: string } | { kind: 'file'; text: string; isOmitted?: true } | null {
  try {
    const facts = statSync(path);
    if (facts.isDirectory()) return { kind: 'directory', realPath: realpathSync.native(path) };
    if (!facts.isFile() || facts.size > maxInspectedBytes) return { kind: 'file', text: '', isOmitted: true };
    return { kind: 'file', text: readFileSync(path, 'utf8') };
  } catch {
    return null;
  }
}

/** Empty if the path is not a readable directory. */
export function listNames(path: string): readonly string[] {
  return attempt(() => readdirSync(path).sort()) ?? [];
}
