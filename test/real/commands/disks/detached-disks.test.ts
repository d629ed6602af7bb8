// The life of a disk that a restore detaches. The tests build on each other.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { rootShell } from '../../../lab/commands.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';

const manifest = (disks: string) => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10: { nodename: a, vm_disks: [${disks}] }
`;
const disk = (path: string, persistent = false) =>
  `{ path: ${path}, size: 32MiB, fs: ext4, persistent: ${persistent} }`;

let lab: Lab;

beforeAll(async () => {
  lab = openLab({ manifest: manifest('') }).with(rootShell);
  for (const line of ['up', 'snapshot save old']) await lab.check(line);
  writeFileSync(lab.manifest, manifest([disk('/d'), disk('/e'), disk('/f')].join()));
  for (const line of ['reload', 'snapshot save new']) await lab.check(line);
});
afterAll(() => lab.close());

test('a guest that does not answer is restored with a warning', async () => {
  await lab.guest('a', 'for home in /home/*; do echo "sleep 600" >$home/.bashrc; done');
  expect((await lab.check('snapshot restore old --yes')).stderr).toContain('sync timed out');
  await lab.check('snapshot restore new --yes');
});

test('deleting a detached disk marks the snapshot that needs it', async () => {
  await lab.guest('a', 'echo unsynced-d >/d/file; echo unsynced-e >/e/file');
  await lab.check('snapshot restore old --yes');
  expect(await lab.output('disk delete a /f --dry-run')).toContain('snapshot new unusable for a');
  await lab.check('disk delete a /f --yes');
  expect((await lab.json('snapshot list')).snapshots).toMatchObject([{ lostNodes: [] }, { lostNodes: ['a'] }]);
});

test('recreate reattaches the disk that is now persistent, with its last writes', async () => {
  writeFileSync(lab.manifest, manifest([disk('/d', true), disk('/e')].join()));
  await lab.check('recreate --yes');
  expect(await lab.guest('a', 'cat /d/file; ls /e')).toBe('unsynced-d\nlost+found');
});

test('the command that export suggests copies the retained disk', async () => {
  await lab.check('stop');
  const [command] = /(?<=^next: paddock )disk export .*/mu.exec(
    (await lab.check('export lab.tgz', { exit: 4 })).stderr,
  );
  await lab.check(`${command} --format raw`);
  await lab.check('export lab.tgz --omit-retained');
  expect(readFileSync(join(lab.folder, 'a-e.qcow2')).includes('unsynced-e')).toBe(true);
  expect((await lab.check('disk export a /d d.qcow2 --retained', { exit: 2 })).stderr).toContain('no retained disk /d');
});
