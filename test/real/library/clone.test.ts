import { existsSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { paddock } from '../../contract/library/built-library.ts';
import { openLab } from '../../lab/open-lab.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [], vm_protect: true }
  hosts:
    10.10.10.10: { nodename: meta, vm_ports: [22] }
    10.10.10.11: { nodename: db }
`;

test('clones of a protected lab run side by side, and are deleted when they are disposed', async () => {
  const cli = openLab({ manifest });
  onTestFinished(() => cli.close());
  const source = await paddock.openLab({ cwd: cli.folder, env: { ...cli.env, TMPDIR: cli.folder } });
  await source.up();
  await source.node('meta').exec(['touch', '/dev/shm/kept']);
  await source.snapshots.save('clean');
  const [one, two] = await Promise.all([source.clone({ snapshot: 'clean' }), source.clone()]);
  const ports = await Promise.all([source, one, two].map((lab) => lab.node('meta').port(22)));
  expect(new Set(ports).size).toBe(3);
  expect(await one.port(22)).toBe(ports[1]);

  expect(await one.up()).toMatchObject({ operationId: null });
  await one.snapshots.save('own');
  const restored = await one.snapshots.restore('own', { nodes: ['db'], yes: true });
  expect(restored.nodes).toMatchObject([{ name: 'db', action: 'restored' }]);
  for (const lab of [one, two]) {
    expect(await lab.node('meta').exec(['rm', '/dev/shm/kept'])).toMatchObject({ exitCode: 0 });
    await lab.dispose();
    expect(existsSync(lab.home)).toBe(false);
  }
  await expect(source.clone({ snapshot: 'absent' })).rejects.toMatchObject({ reason: 'snapshot_not_found' });
  expect(cli.vms()).toHaveLength(2);
});

test('a temporary lab ignores vm_protect', async () => {
  const cli = openLab({ manifest });
  onTestFinished(() => cli.close());
  const lab = await paddock.openLab({ cwd: cli.folder, env: { ...cli.env, TMPDIR: cli.folder }, temporary: true });
  const nodes = ['meta'];
  await lab.up({ nodes });
  expect((await lab.plan({ nodes })).nodes).toMatchObject([{ outcome: 'unchanged', changes: [] }]);
  expect(cli.vms()).toHaveLength(1);
  await lab.destroy({ yes: true });
  await lab.up({ nodes });
  await lab.dispose();
  expect([existsSync(lab.home), cli.vms()]).toEqual([false, []]);
});
