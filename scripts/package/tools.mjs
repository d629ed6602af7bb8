// Runs the programs that packaging needs, and writes the files of a package.
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

/** A failure that is reported without a stack trace. */
export class PackagingError extends Error {}

export function isInstalled(program) {
  return spawnSync('sh', ['-c', 'command -v "$0"', program], { timeout: 10_000 }).status === 0;
}

/** Returns the program's stdout. Its stderr is shown only if it fails. */
export function runTool([program, ...args], options = {}) {
  const { status, error, stdout, stderr } = spawnSync(program, args, {
    encoding: 'utf8',
    timeout: 20 * 60_000,
    ...options,
  });
  if (status !== 0) throw new PackagingError(`${program} failed: ${error?.message ?? stderr.trim()}`);
  return stdout;
}

export function writeFile(path, contents, mode = 0o644) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, contents);
  chmodSync(path, mode);
}
