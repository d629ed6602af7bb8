import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Lab } from '../open-lab.ts';

/**
 * Edits a shared file right after each read by the node `meta`, alternately in place and by rename, and expects the
 * next read to show the edit. One guest command does all reads, because starting a command can outlast a cache.
 */
export async function expectFreshReads(lab: Lab, hostDirectory: string, guestDirectory: string): Promise<void> {
  const versions = Array.from({ length: 20 }, (_, index) => `${index}${'x'.repeat((index * 7) % 20)}\n`);
  const file = join(hostDirectory, 'edited');
  let written = 0;
  const edit = (): void => {
    const isInPlace = written % 4 !== 3;
    writeFileSync(isInPlace ? file : `${file}.new`, versions[written] ?? '');
    if (!isInPlace) renameSync(`${file}.new`, file);
    writeFileSync(`${file}.${(written += 1)}`, '');
  };
  edit();
  const script = 'for i in $(seq "$2"); do until [ -e "$1.$i" ]; do :; done; echo "$(cat "$1")"; done';
  const words = ['sh', '-c', script, 'sh', `${guestDirectory}/edited`, String(versions.length)];
  const reader = lab.start(['exec', 'meta', '--', ...words]);
  reader.child.stdout?.on('data', () => {
    if (reader.stdout().split('\n').length > written) edit();
  });
  expect((await reader.finished).stdout).toBe(versions.join(''));
}
