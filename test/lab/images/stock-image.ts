import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { checkout } from '../checkout.ts';
import { imageCache } from './mini-image.ts';

/** The distribution whose cloud image a stand-in resembles. All but `debian11` consist of Debian 13 packages. */
export type StockVariant = 'debian' | 'generic' | 'debian11' | 'rocky' | 'fedora' | 'ubuntu' | 'arm64';

/** Returns the path of an untuned image. Building a missing or outdated image needs root. */
export function stockImage(variant: StockVariant = 'debian'): string {
  const script = join(checkout, 'test', 'lab', 'images', 'build-stock-image.sh');
  const version = createHash('sha256').update(readFileSync(script)).digest('hex').slice(0, 12);
  const image = join(dirname(imageCache), 'stock', `${variant}-${version}.qcow2`);
  if (!existsSync(image)) {
    mkdirSync(dirname(image), { recursive: true });
    // Another file may build the same image while this one waits for the lock.
    const args = [`${image}.lock`, 'sh', '-c', '[ -e "$2" ] || exec sh "$0" "$@"', script, variant, image];
    execFileSync('flock', args, { stdio: ['ignore', 'inherit', 'inherit'], timeout: 30 * 60_000 });
  }
  return image;
}
