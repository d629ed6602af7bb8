import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { OperationReport } from '../../../src/core/report/reports.ts';
import { fillImage, hashGuestData } from '../../lab/disks/disk-contents.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10: { nodename: meta, vm_disks: [{ path: /file, size: 64MiB }, { path: /inode, size: 64MiB }] }
`;

// The checker finds damage on both disks, but the mount fails because the guest kernel does not support 64 KiB blocks.
const disks = [
  { id: 'file', features: ['-O', '^extent,^64bit'], damage: ['write precious g', 'sif g block[0] 999999'] },
  { id: 'inode', features: [], damage: ['clri <7>'] },
];

let lab: Lab;
let warnings: readonly string[];
const digests = new Map<string, string>();

const imageOf = (id: string) =>
  join(lab.home, lab.state().nodes['meta']?.disks.find((resource) => resource.disk === id)?.file ?? 'missing');

async function run(command: string) {
  return ((await lab.json(command)) as OperationReport).nodes.flatMap((node) => node.warnings);
}

beforeAll(async () => {
  lab = openLab({ manifest });
  await run('up');
  await run('stop');
  writeFileSync(join(lab.folder, 'precious'), 'precious');
  const options = { cwd: lab.folder, stdio: 'ignore' } as const;
  for (const { id, features, damage } of disks) {
    fillImage(imageOf(id), (file) => {
      execFileSync('mkfs.ext4', ['-q', '-F', '-b', '65536', ...features, file], options);
      for (const request of damage) execFileSync('debugfs', ['-w', '-R', request, file], options);
    });
    digests.set(id, hashGuestData(imageOf(id)));
  }
  warnings = (await lab.json('up --reset-corrupt-disks --yes', { exit: 4 })).nodes.flatMap((node) => node.warnings);
  await run('stop');
});

afterAll(() => lab.close());

test.each(disks)('ext4 with an unsupported block size and a damaged $id is not reformatted', ({ id }) => {
  expect(warnings.filter((text) => text.includes(`/${id}:`))).toEqual([
    expect.stringContaining('bad block size 65536'),
  ]);
  expect(hashGuestData(imageOf(id))).toBe(digests.get(id));
});
