import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { recordLab, removeAbandonedLabs } from '../lab/abandoned-labs.ts';
import { buildCommand } from '../lab/build-command.ts';
import { checkout } from '../lab/checkout.ts';
import { seed } from './sampling.ts';

/** Prints the seed and creates the directory for the bundles that the test files of one run share. */
export function setup() {
  // Vitest calls this for the root configuration and again for each project.
  if (process.env['PADDOCK_TEST_BUNDLES'] !== undefined) return undefined;
  process.stdout.write(`PADDOCK_TEST_SEED=${seed}\n`);
  removeAbandonedLabs();
  // An ordinary user's PATH lacks programs such as mkfs and ip.
  process.env['PATH'] += ':/usr/sbin:/sbin';
  // Tests that run from the source or from their own bundle also start the built switch.
  if (!existsSync(join(checkout, 'dist', 'service.cjs'))) buildCommand();
  mkdirSync(join(checkout, '.cache'), { recursive: true });
  const bundles = mkdtempSync(join(checkout, '.cache', 'bundles-'));
  recordLab(bundles);
  process.env['PADDOCK_TEST_BUNDLES'] = bundles;
  return () => {
    delete process.env['PADDOCK_TEST_BUNDLES'];
    rmSync(bundles, { recursive: true, force: true });
  };
}
