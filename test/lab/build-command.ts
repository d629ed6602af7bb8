import { execFileSync } from 'node:child_process';
import { checkout } from './checkout.ts';

/** Builds the CLI if it is missing or older than its source. */
export function buildCommand(): void {
  execFileSync(process.execPath, ['scripts/build.mjs', '--if-stale'], {
    cwd: checkout,
    stdio: 'ignore',
    timeout: 60_000,
  });
}
