// A data disk, a share, a private checkout and the growth of the root disk depend on the guest's kernel, tools and security policy.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { rootShell } from '../lab/commands.ts';
import type { Lab } from '../lab/open-lab.ts';

export const storageVars = `vm_disk: 8GiB, vm_disks: [{ path: /data, size: 1GiB }],
    vm_shares: [{ host: src, guest: /src, readonly: false }, { host: own, guest: /own, private: true }]`;

export function createShare(lab: Lab): void {
  mkdirSync(join(lab.folder, 'src'));
  writeFileSync(join(lab.folder, 'src', 'from-host'), 'shared\n');
  const repository = 'git init -q own; cd own; echo private >staged; git add staged; ln -s staged link';
  execFileSync('sh', ['-ec', repository], { cwd: lab.folder });
}

/** `lab` has `storageVars`. Leaves a file for `expectKeptStorage`. */
export async function useStorage(lab: Lab, node: string): Promise<void> {
  await lab.guest(node, 'cat /src/from-host >/data/kept', rootShell);
  await lab.guest(node, 'echo edited >>/own/staged && cp /own/link /src/from-guest');
  expect.soft(readFileSync(join(lab.folder, 'src', 'from-guest'), 'utf8')).toBe('private\nedited\n');
  writeFileSync(lab.manifest, readFileSync(lab.manifest, 'utf8').replace('vm_disk: 8GiB', 'vm_disk: 10GiB'));
  await lab.check(`resize ${node} --yes`);
  const rootKib = Number(await lab.guest(node, "df -kP / | awk 'END { print $2 }'", rootShell));
  expect.soft(rootKib).toBeGreaterThan(9000 * 1024);
}

export async function expectKeptStorage(lab: Lab, node: string): Promise<void> {
  const script = 'findmnt -no FSTYPE /data; cat /data/kept /src/from-host /own/link';
  expect.soft(await lab.guest(node, script, rootShell)).toBe('xfs\nshared\nshared\nprivate\nedited');
}
