// Loads and runs the bundled program, using V8's code cache for a faster start.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Script } from 'node:vm';

/** The exports of dist/program.cjs. */
export interface Program {
  readonly runProgram: (argv: readonly string[]) => Promise<number>;
  readonly runWorker: () => Promise<void>;
  readonly runRemoteWorker: () => Promise<void>;
  readonly runInventory: (argv: readonly string[]) => Promise<number>;
  readonly runGitRemote: (argv: readonly string[]) => Promise<number>;
}

export interface LoadedProgram extends Program {
  /** Whether V8 accepted the code cache. */
  readonly usesCache: boolean;
  /** Returns the contents for `program.cache`, covering every function that has run so far. */
  createCodeCache(): Buffer;
}

type Wrapper = (
  ...args: [
    exports: object,
    require: (name: string) => unknown,
    module: { exports: object },
    file: string,
    directory: string,
    importBeside: (name: string) => Promise<unknown>,
  ]
) => void;

const digestBytes = 32;

/**
 * Loads program.cjs with the V8 code cache that the build wrote next to it. The cache is only an optimization, so it
 * is ignored if it is missing, corrupt, or was made for another program or Node version.
 */
export function loadProgram(directory: string): LoadedProgram {
  const filename = join(directory, 'program.cjs');
  const bytes = readFileSync(filename);
  const cachedData = readCache(join(directory, 'program.cache'), bytes);
  // scripts/compile-program.mjs ensures that the bundle is ASCII, and latin1 is the fastest decoder.
  const script = new Script(bytes.toString('latin1'), {
    filename,
    ...(cachedData === null ? {} : { cachedData }),
  });
  const module: { exports: object } = { exports: {} };
  const wrapper = script.runInThisContext() as Wrapper;
  // A script restored from a code cache cannot use dynamic import itself.
  const importBeside = (name: string): Promise<unknown> => import(pathToFileURL(join(directory, name)).href);
  // The bundle requires only built-in modules, so it can skip the slower CommonJS loader.
  const requireBuiltin = (name: string): unknown => process.getBuiltinModule(name);
  wrapper(module.exports, requireBuiltin, module, filename, directory, importBeside);
  return {
    ...(module.exports as Program),
    usesCache: script.cachedDataRejected === false,
    createCodeCache() {
      const payload = script.createCachedData();
      return Buffer.concat([digest(bytes, payload), payload]);
    },
  };
}

/** Exits with the program's status. The program reports its own stalls, but that report can stall as well. */
export async function exitAfter(status: Promise<number>): Promise<never> {
  const onExit = (code: number): void => {
    if (code !== 0) return;
    process.exitCode = 1;
    process.stderr.write('error: this is a bug in paddock: the process ended before it had a result\n');
  };
  process.once('exit', onExit);
  process.exit(await status.finally(() => process.off('exit', onExit)));
}

function readCache(file: string, program: Buffer): Buffer | null {
  let cache: Buffer;
  try {
    cache = readFileSync(file);
  } catch {
    return null;
  }
  const payload = cache.subarray(digestBytes);
  return digest(program, payload).equals(cache.subarray(0, digestBytes)) ? payload : null;
}

/**
 * V8 checks only its version, its flags and the source length. Without this digest, it would run the cache of another
 * program of the same length, and crash on a corrupt cache.
 */
function digest(program: Buffer, payload: Buffer): Buffer {
  const { arch, platform, version } = process;
  return createHash('sha256').update(`${version} ${platform} ${arch}\n`).update(program).update(payload).digest();
}
