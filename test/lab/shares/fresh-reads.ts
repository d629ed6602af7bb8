import { existsSync, renameSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Lab } from '../open-lab.ts';
import { until } from '../until.ts';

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

/** Rewrites a file in place with the same size and time, between two reads of one descriptor in the node `meta`. */
export async function expectFreshHeldFile(lab: Lab, hostDirectory: string, guestDirectory: string): Promise<void> {
  const file = join(hostDirectory, 'same');
  const write = (text: string): void => {
    writeFileSync(file, text, { flag: existsSync(file) ? 'r+' : 'w' });
    utimesSync(file, 1e9, 1e9);
  };
  write('old 1\nold 2\n');
  const script = `cd ${guestDirectory}; exec 3<same; read -r a <&3; : >same.read
    until [ -e same.written ]; do sleep 0.1; done; read -r b <&3; echo $a, $b`;
  const reading = lab.guest('meta', script);
  await until('the first read', () => existsSync(`${file}.read`));
  write('new 1\nnew 2\n');
  writeFileSync(`${file}.written`, '');
  expect((await reading).trim()).toBe('old 1, new 2');
}
