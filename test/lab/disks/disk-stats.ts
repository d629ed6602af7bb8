import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Lab } from '../open-lab.ts';

export interface DiskStats {
  readonly inode: number;
  readonly fileBytes: number;
  readonly virtualSizeBytes: number;
}

/** File metadata of every disk, by path relative to the lab directory. Works while the VMs run. */
export function diskStats(lab: Lab): ReadonlyMap<string, DiskStats> {
  const names = readdirSync(lab.home, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.qcow2'));
  return new Map(names.sort().map((name) => [name, statDisk(join(lab.home, name))]));
}

function statDisk(path: string): DiskStats {
  const info = execFileSync('qemu-img', ['info', '--force-share', '--output=json', path], { encoding: 'utf8' });
  const facts = statSync(path);
  const virtualSizeBytes = (JSON.parse(info) as { readonly 'virtual-size': number })['virtual-size'];
  return { inode: facts.ino, fileBytes: facts.size, virtualSizeBytes };
}

/** Hashes the current disks of a node, which must be stopped. */
export function diskHashes(lab: Lab, node: string): ReadonlyMap<string, string> {
  const { folder = '', disks = [] } = lab.state().nodes[node] ?? {};
  const hash = (file: string): string =>
    createHash('sha256')
      .update(readFileSync(join(lab.home, file)))
      .digest('hex');
  return new Map([`${folder}/root.qcow2`, ...disks.map(({ file }) => file)].map((file) => [file, hash(file)]));
}
