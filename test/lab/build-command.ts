import { execFileSync } from 'node:child_process';
import { checkout } from './checkout.ts';

let isBuilt = false;

/** Builds the CLI if it is missing or older than its source. */
export function buildCommand(): void {
  if (isBuilt) return;
  execFileSync(process.execPath, ['scripts/build.mjs', '--if-stale'], {
    cwd: checkout,
    stdio: 'ignore',
    timeout: 60_000,
  });
  isBuilt = true;
}
