import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { expect } from 'vitest';
import { imageCache } from '../images/mini-image.ts';
import { type Lab, openLab } from '../open-lab.ts';
import type { HostOptions } from '../hosts/test-host.ts';
import { oneNode } from '../two-nodes.ts';

/** Runs the copy of the host's Perl that is in the share. */
export const perl = ['bin/ld-linux-x86-64.so.2', '--library-path', 'bin', 'bin/perl', '-e'];

export function copyPerl(share: string): void {
  mkdirSync(join(share, 'bin'));
  const libraries = execFileSync('ldd', ['/usr/bin/perl'], { encoding: 'utf8' }).match(/\/\S+/gu) ?? [];
  for (const file of ['/usr/bin/perl', ...libraries]) copyFileSync(file, join(share, 'bin', basename(file)));
}

/** Shares `src`, with `fileCount` files in `many`. The guest has Linux 6.1 with `bookworm`, and 6.12 with `trixie`. */
export async function openSharingLab(host: HostOptions, suite: 'bookworm' | 'trixie', fileCount = 0): Promise<Lab> {
  const shares = 'vm_shares: [{ host: src, guest: /src, readonly: false }]';
  const manifest = oneNode
    .replace('local-mini', `local-${suite}`)
    .replace('nodename: meta', `nodename: meta, ${shares}`);
  const lab = openLab({ manifest, ...host });
  const source = join(lab.folder, 'src');
  mkdirSync(join(source, 'many'), { recursive: true });
  for (let index = 0; index < fileCount; index += 1) writeFileSync(join(source, 'many', String(index)), '');
  copyPerl(source);
  writeFileSync(join(source, 'mapped'), '.....');
  // Only a share with such a file gets the note about mmap.
  writeFileSync(join(source, 'app.sqlite3'), '');
  execFileSync('chown', ['-R', `${lab.uid}:${lab.uid}`, source]);
  const image = join(dirname(imageCache), `mini-${suite}.qcow2`);
  execFileSync('flock', [
    `${image}.lock`,
    'sh',
    join(import.meta.dirname, '../images/build-debian-mini.sh'),
    suite,
    image,
  ]);
  copyFileSync(image, join(lab.folder, 'image'));
  expect(await lab.run(['image', 'import', 'image', '--name', suite])).toMatchObject({ exit: 0 });
  return lab;
}
