import { spawn, type ChildProcess } from 'node:child_process';
import { afterEach, beforeAll } from 'vitest';
import { type BundledScript, bundleScript } from '../../../fakes/bundle-script.ts';

/** A process that locks a lab, makes three commits, and then releases the lock or holds it until killed. */
export interface LockHolder {
  readonly child: ChildProcess;
  readonly exited: Promise<number | null>;
  /** The output so far: the holder being waited for, and `owner EPOCH backoff MS`. */
  readonly output: () => string;
}

/** The sum of the sleeps that a holder requested while the lock had no living owner. Host load does not increase it. */
export function backoffMs(holder: LockHolder): number {
  return Number(/owner \d+ backoff (\d+)/u.exec(holder.output())?.[1]);
}

export type StartHolder = (home: string, behavior: 'release' | 'keep') => LockHolder;

/** Bundles the lock holder once per test file and kills remaining holders after each test. */
export function useLockHolders(): StartHolder {
  let built: BundledScript | null = null;
  const children: ChildProcess[] = [];
  beforeAll(async () => {
    built = await bundleScript('test/contract/engine/lock/holder.program.ts');
    return built.remove;
  });
  afterEach(() => {
    for (const child of children.splice(0)) child.kill('SIGKILL');
  });
  return (home, behavior) => {
    if (built === null) throw new Error('the lock holder has not been bundled');
    const child = spawn('node', [built.path, home, behavior], { stdio: ['ignore', 'pipe', 'inherit'] });
    children.push(child);
    let output = '';
    child.stdout.on('data', (chunk: Buffer) => {
      output += chunk.toString();
    });
    const exited = new Promise<number | null>((resolve) => child.once('exit', resolve));
    return { child, exited, output: () => output };
  };
}
