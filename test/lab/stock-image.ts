import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { imageCache } from './mini-image.ts';

const script = join(import.meta.dirname, 'build-stock-image.sh');

/** Returns the path of the untuned Debian 13 UEFI image. Building a missing or outdated image needs root. */
export function stockImage(): string {
  const version = createHash('sha256').update(readFileSync(script)).digest('hex').slice(0, 12);
  const image = join(dirname(imageCache), 'stock', `debian-13-${version}.qcow2`);
  if (!existsSync(image)) {
    mkdirSync(dirname(image), { recursive: true });
    execFileSync('sh', [script, image], { stdio: ['ignore', 'inherit', 'inherit'], timeout: 30 * 60_000 });
  }
  return image;
}
