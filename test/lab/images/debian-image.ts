import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { buildCommand } from '../build-command.ts';
import { checkout, program } from '../checkout.ts';
import { imageCache } from './mini-image.ts';

/** Builds the command and the debian image where they are missing or stale, and returns the image cache. */
export function prepareDebianImage(): string {
  buildCommand();
  mkdirSync(imageCache, { recursive: true });
  const env = { ...process.env, PADDOCK_CACHE: imageCache };
  const before = packageLists();
  // The same recipe is not built twice, even by two workers.
  execFileSync(
    'flock',
    [`${imageCache}.debian.lock`, process.execPath, program, 'image', 'build', 'debian', '--json'],
    {
      ...{ cwd: checkout, stdio: 'ignore', timeout: 30 * 60_000, env },
    },
  );
  // The image build runs its own apt, which must not touch the host's package lists.
  if (packageLists() < before) throw new Error('the build has emptied the package lists of this host');
  return imageCache;
}

function packageLists(): number {
  const folder = '/var/lib/apt/lists';
  return existsSync(folder) ? readdirSync(folder).length : 0;
}
