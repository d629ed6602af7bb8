import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { paddock } from '../../contract/library/built-library.ts';
import { openLab } from '../../lab/open-lab.ts';

const manifest = (disks: string) => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10: { nodename: meta, vm_disks: [${disks}] }
`;

test('up copies the lab of a directory, and reload adds a disk and keeps the root disk', async () => {
  const cli = openLab({ manifest: manifest('') });
  onTestFinished(() => cli.close());
  const lab = await paddock.openLab({ cwd: cli.folder, env: { ...cli.env, TMPDIR: cli.folder } });
  await lab.up();
  await lab.node('meta').exec(['sh', '-c', 'echo kept >file']);
  const env = { ...cli.env, PADDOCK_HOME: undefined };
  const copy = await paddock.openLab({ manifest: manifest(''), home: join(cli.folder, 'copy'), env });
  await expect(copy.up({ fromLab: join(cli.folder, 'missing') })).rejects.toMatchObject({
    reason: 'source_differs',
  });
  expect((await copy.up({ fromLab: cli.home })).nodes).toMatchObject([{ action: 'created' }]);
  expect((await copy.node('meta').exec(['cat', 'file'])).stdout).toBe('kept\n');

  writeFileSync(cli.manifest, manifest('{ name: wal, size: 16MiB, fs: none }'));
  await lab.reload();
  expect(await lab.node('meta').exec(['cat', 'file', '/sys/block/vdb/serial'])).toMatchObject({ stdout: 'kept\nwal' });
});
