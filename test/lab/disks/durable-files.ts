import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { rawCopy } from './disk-contents.ts';

/** File hashes parsed from `sha256sum` output. */
export type FileHashes = ReadonlyMap<string, string>;

/**
 * A guest script that writes 64 KiB files. It prints a line for each file only after fsync returns, so every printed
 * file was acknowledged as durable.
 */
export function writeDurably(folder: string, count: number): string {
  return [
    `cd ${folder} && i=0`,
    `while [ $i -lt ${count} ]; do`,
    'dd if=/dev/urandom of=f$i bs=64k count=1 conv=fsync 2>/dev/null && sha256sum f$i || exit 1',
    'i=$((i+1)); done',
  ].join('\n');
}

/** A guest script that reads the files back from disk, bypassing the page cache. */
export function readBack(folder: string): string {
  return `echo 3 >/proc/sys/vm/drop_caches; cd ${folder} && sha256sum f*`;
}

export function hashesIn(printed: string): FileHashes {
  return new Map([...printed.matchAll(/^([0-9a-f]{64}) +(\w+)$/gmu)].map(([, hash = '', name = '']) => [name, hash]));
}

/** Hashes the files directly from the image after replaying its journal, as if the VM never ran again. */
export function hashesOn(image: string, names: readonly string[]): FileHashes {
  return rawCopy(image, (raw) => {
    // Exit status 1 means that the checker made repairs.
    execFileSync('sh', ['-c', 'e2fsck -fp "$1" >&2 || [ $? -le 1 ]', 'sh', raw], { stdio: 'ignore' });
    return new Map(names.map((name) => [name, hashOf(raw, name)]));
  });
}

function hashOf(raw: string, name: string): string {
  const copy = join(raw, '..', name);
  execFileSync('debugfs', ['-R', `dump /${name} ${copy}`, raw], { stdio: 'ignore' });
  return createHash('sha256').update(readFileSync(copy)).digest('hex');
}
