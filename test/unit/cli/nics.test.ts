import { expect, test } from 'vitest';
import { pendingGuestUpdates } from '../../../src/core/guest/pending.ts';
import { runningLab, succeed } from './snapshot-lab.ts';

const manifest = (vars) =>
  `all:\n  vars: { vm_image: local-mini, vm_mem: 256MiB }\n  hosts:\n    10.10.10.10: { nodename: meta, ${vars} }\n`;
const before = manifest('vm_nics: [dmz]');
const after = manifest('vm_nics: [lan, dmz], vm_interface: eth1');

const nicIds = ({ host }) => [...host.vms.values()].flatMap(({ config }) => config.nics.map(({ id }) => id));
const planned = async (cli) => (await succeed(cli, 'plan')).nodes[0];

async function editedLab(edited = after) {
  const cli = await runningLab(before);
  cli.manifests.set('paddock.yml', edited);
  return cli;
}

test('plan names reload, up refuses, and reload keeps the instance', async () => {
  const cli = await editedLab();
  const { uuid } = cli.state().nodes.meta;
  expect(await planned(cli)).toMatchObject({
    settled: false,
    next: 'paddock reload meta',
    effects: { restarts: true, replaces: [], removes: [] },
    changes: ['vm_nics[0]', 'vm_nics[1]', 'vm_interface'].map((path) => ({ path, needs: 'restart' })),
  });
  expect(await cli.run('up')).toMatchObject({ answer: { reason: 'reload_required', next: ['paddock reload meta'] } });
  await succeed(cli, 'restart');
  expect(nicIds(cli)).toEqual(['private', 'nic0.dmz']);
  await succeed(cli, 'reload');
  expect(nicIds(cli)).toEqual(['private', 'nic0.lan', 'nic1.dmz']);
  expect(cli.state().nodes.meta.uuid).toBe(uuid);
  expect(await planned(cli)).toMatchObject({ settled: true });
});

test('up changes the NICs of a stopped node, but not of a suspended node', async () => {
  const cli = await editedLab();
  await succeed(cli, 'suspend');
  expect((await cli.run('up')).answer.reason).toBe('reload_required');
  expect((await cli.run('reload')).answer.reason).toBe('node_suspended');
  await succeed(cli, 'resume');
  expect(nicIds(cli)).toEqual(['private', 'nic0.dmz']);
  await succeed(cli, 'stop');
  await succeed(cli, 'up');
  expect(nicIds(cli)).toEqual(['private', 'nic0.lan', 'nic1.dmz']);
  expect(await planned(cli)).toMatchObject({ settled: true });
});

test.each([
  [after, 'reload meta'],
  [manifest('vm_nics: [dmz], vm_disk: 100GiB'), 'resize meta'],
])('a suspended node is resumed before the suggested change: %#', async (edited, change) => {
  const cli = await editedLab(edited);
  await succeed(cli, 'suspend');
  const next = ['paddock resume meta', `paddock ${change}`];
  expect((await cli.run('up')).answer.next).toEqual(next);
  expect((await succeed(cli, 'plan')).blocked).toMatchObject([{ next }]);
  for (const line of next) await succeed(cli, line);
  expect(await planned(cli)).toMatchObject({ settled: true });
});

test.each(['up', 'start'])('after reload --no-wait, the setup is pending until %s', async (command) => {
  const cli = await editedLab();
  const pending = () => pendingGuestUpdates(cli.state().nodes.meta, cli.state());
  await succeed(cli, 'reload --no-wait');
  expect(pending()).toEqual(['devices']);
  expect(JSON.stringify(await succeed(cli, 'status'))).toContain('guest setup pending');
  await succeed(cli, command);
  expect(pending()).toEqual([]);
  expect(await planned(cli)).toMatchObject({ settled: true });
});

test('a resize leaves the NICs to reload', async () => {
  const cli = await editedLab(manifest('vm_cpu: 1'));
  await succeed(cli, 'resize meta --yes');
  expect(nicIds(cli)).toEqual(['private', 'nic0.dmz']);
  expect(await planned(cli)).toMatchObject({ next: 'paddock reload meta' });
  await succeed(cli, 'reload');
  expect(nicIds(cli)).toEqual(['private']);
});

test('a restore returns to the NICs of the snapshot', async () => {
  const cli = await editedLab();
  await succeed(cli, 'snapshot save base');
  await succeed(cli, 'reload');
  await succeed(cli, 'snapshot restore base --yes');
  expect(nicIds(cli)).toEqual(['private', 'nic0.dmz']);
  expect(cli.state().nodes.meta.spec.interface).toBeUndefined();
  expect(await planned(cli)).toMatchObject({ next: 'paddock reload meta' });
});

test('an unfinished creation is not recorded with NICs that it lacks', async () => {
  const cli = await runningLab(before);
  await succeed(cli, 'destroy --yes');
  expect(await cli.killedAt('up', 'before hypervisor.launch')).not.toBeNull();
  cli.manifests.set('paddock.yml', after);
  expect((await cli.run('up')).answer.reason).toBe('creation_unfinished');
});

test('up applies vm_domain without a restart', async () => {
  const cli = await editedLab(manifest('vm_nics: [dmz], vm_domain: lab.test'));
  expect(await planned(cli)).toMatchObject({ next: 'paddock up meta', effects: { restarts: false } });
  expect((await succeed(cli, 'up')).nodes).toMatchObject([{ action: 'updated' }]);
  expect((await succeed(cli, 'up')).nodes).toMatchObject([{ action: 'none' }]);
  expect(await planned(cli)).toMatchObject({ settled: true });
});
