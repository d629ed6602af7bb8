import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { releases, type Version } from '../compat/releases.ts';
import { checkout } from './checkout.ts';
import { imageCache } from './mini-image.ts';

const timeoutMs = 10 * 60_000;

/** Builds a release from Git history, with its own dependencies and its own mini image. Later runs reuse the result. */
export function buildRelease(version: Version = '0.1.0') {
  const { commit } = releases[version];
  const root = join(checkout, '.cache', `release-${commit}`);
  const script = join(import.meta.dirname, 'build-release.sh');
  const packages = join(imageCache, 'recipes', 'mini', 'packages');
  mkdirSync(root, { recursive: true });
  execFileSync('flock', [root, 'sh', script, process.execPath, commit, root, packages], {
    cwd: checkout,
    stdio: 'pipe',
    timeout: timeoutMs,
  });
  return { program: join(root, 'dist', 'paddock.cjs'), images: join(root, '.cache', 'paddock', 'images') };
}
