import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { releases, type Version } from '../../compat/releases.ts';
import { checkout } from '../checkout.ts';
import { imageCache } from '../images/mini-image.ts';

const timeoutMs = 10 * 60_000;

/** Builds a release from Git history, with its own dependencies and its own mini image. Later runs reuse the result. */
export function buildRelease(version: Version = '0.1.0') {
  const root = buildCommit(releases[version].commit, { withMiniImage: true });
  return { program: join(root, 'dist', 'paddock.cjs'), images: join(root, '.cache', 'paddock', 'images') };
}

/** Builds the commit with this full hash, once, and returns the root of its files. */
export function buildCommit(commit: string, { withMiniImage = false } = {}): string {
  const root = join(checkout, '.cache', `release-${commit}`);
  const script = join(checkout, 'test', 'lab', 'releases', 'build-release.sh');
  const packages = withMiniImage ? [join(imageCache, 'recipes', 'mini', 'packages')] : [];
  mkdirSync(root, { recursive: true });
  execFileSync('flock', [root, 'sh', script, process.execPath, commit, root, ...packages], {
    cwd: checkout,
    stdio: 'pipe',
    timeout: timeoutMs,
  });
  return root;
}
