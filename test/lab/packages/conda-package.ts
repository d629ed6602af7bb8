import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { checkout } from '../checkout.ts';

/** Installs a package from conda-forge into `.cache`, once. Returns the directory of its programs. */
export function prepareCondaPackage(name: string, version: string): string {
  const prefix = join(checkout, '.cache', `${name}-${version}`);
  const marker = join(prefix, 'installed');
  if (existsSync(marker)) return join(prefix, 'bin');
  mkdirSync(dirname(prefix), { recursive: true });
  const script = `[ ! -e "$2" ] || exit 0
    rm -rf "$0" && micromamba create --yes --quiet --prefix "$0" --channel conda-forge "$1" && touch "$2"`;
  // All environments share one lock, because they share micromamba's package cache.
  const args = [join(dirname(prefix), 'conda.lock'), 'sh', '-c', script, prefix, `${name}=${version}`, marker];
  const { error, status, stderr } = spawnSync('flock', args, { encoding: 'utf8', timeout: 15 * 60_000 });
  if (status === 127)
    throw new Error(`this test installs ${name} ${version} with micromamba, which is not on PATH; install micromamba`);
  if (status !== 0) throw new Error(`micromamba cannot install ${name} ${version}: ${error?.message ?? stderr}`);
  return join(prefix, 'bin');
}
