import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { buildCommand } from '../build-command.ts';
import { checkout, program } from '../checkout.ts';

/** The image cache for the real tests and the demo. It is separate from the user's cache. */
export const imageCache = process.env['PADDOCK_TEST_CACHE'] ?? join(checkout, '.cache', 'paddock');

let prepared = false;

/** Builds the command and the mini image where they are missing or stale, and returns the image cache. */
export function prepareMiniImage(): string {
  if (prepared) return imageCache;
  const options = { cwd: checkout, stdio: 'inherit', timeout: 280_000 } as const;
  buildCommand();
  mkdirSync(imageCache, { recursive: true });
  if (!existsSync(join(imageCache, 'images', 'local-mini.amd64.json'))) {
    const env = { ...process.env, PADDOCK_CACHE: imageCache };
    execFileSync(process.execPath, [program, 'image', 'build', 'mini', '--json'], { ...options, env });
  }
  prepared = true;
  return imageCache;
}

/** Returns a separate image cache with the mini image for arm64, which it builds if necessary. */
export function prepareArm64Image(): string {
  const cache = join(dirname(imageCache), 'arm64');
  buildCommand();
  mkdirSync(cache, { recursive: true });
  if (!existsSync(join(cache, 'images', 'local-mini.arm64.json'))) {
    const options = { env: { ...process.env, PADDOCK_CACHE: cache }, timeout: 15 * 60_000 };
    const build = [process.execPath, program, 'image', 'build', 'mini', '--arch', 'arm64', '--json'];
    execFileSync('flock', [`${cache}.lock`, ...build], options);
  }
  return cache;
}

export function copyMiniImages(fromCache: string, toCache: string) {
  copyImages(fromCache, toCache, 'local-mini');
}

/** Copying the whole cache would race with the temporary files of other tests. */
export function copyImages(fromCache: string, toCache: string, alias: string) {
  const [from, to] = [join(fromCache, 'images'), join(toCache, 'images')];
  for (const record of readdirSync(from).filter((name) => name.startsWith(`${alias}.`))) {
    const { digest } = JSON.parse(readFileSync(join(from, record), 'utf8')) as { digest: string };
    for (const name of [record, `${digest.replace(':', '-')}.qcow2`]) cpSync(join(from, name), join(to, name));
  }
}
