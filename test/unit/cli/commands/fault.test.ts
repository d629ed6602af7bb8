import { describe, expect, test } from 'vitest';
import { plainNodes } from '../../engine/lab.ts';
import { cliAfter } from '../model-cli.ts';

const disks = 'vm_disks: [{ path: /data, size: 1GiB, persistent: true }, { name: wal, size: 1GiB, fs: none }]';
const manifest = plainNodes(2).replace('nodename: meta', `nodename: meta, ${disks}`);

async function runningLab() {
  const cli = await cliAfter(manifest);
  const faultsAfter = async (...lines) => {
    for (const line of lines) expect(await cli.run(line), line).toMatchObject({ exit: 0 });
    return (await cli.run('status meta')).answer.nodes[0].faults;
  };
  await faultsAfter('up', 'snapshot save clean');
  const vm = () => cli.host.vms.get(cli.state().nodes.meta.uuid);
  return { cli, faultsAfter, vm };
}

test('each disk has its latest fault, and heal removes those of the named nodes', async () => {
  const { cli, faultsAfter, vm } = await runningLab();
  await faultsAfter('fault disk meta /data --errors', 'fault disk meta wal --stall', 'fault disk all / --iops 20');
  expect(await faultsAfter('fault disk meta /data/ --stall', 'fault pause meta', 'fault pause meta')).toEqual([
    { kind: 'disk_stall', disk: 'wal' },
    { kind: 'disk_iops', disk: '/', iops: 20 },
    { kind: 'disk_stall', disk: '/data' },
    { kind: 'pause' },
  ]);
  expect([vm().state, ...vm().diskFaults.keys()]).toEqual(['paused', 'wal', 'paddock_root', 'data']);
  await faultsAfter('network partition meta');
  expect((await cli.run('fault heal meta')).answer).toMatchObject({
    nodes: [{ name: 'node-1', faults: [{ kind: 'disk_iops' }] }],
    network: { faults: [] },
  });
  expect([vm().state, vm().diskFaults.size]).toEqual(['running', 0]);
});

test.each([
  ['fault disk meta /data', 'usage_error'],
  ['fault disk meta /data --stall --errors', 'usage_error'],
  ['fault disk meta /data --iops 0', 'usage_error'],
  ['fault disk meta /data --iops many', 'usage_error'],
  ['fault disk meta /other --stall', 'unknown_disk'],
  ['fault disk all /data --stall', 'unknown_disk'],
  ['fault pause', 'usage_error'],
  ['fault pause all', 'vm_not_running'],
  ['fault heal other', 'unknown_node'],
])('%s fails with %s, and injects nothing', async (line, reason) => {
  const { cli, faultsAfter, vm } = await runningLab();
  await faultsAfter('stop node-1');
  expect((await cli.run(line)).answer.reason).toBe(reason);
  expect([await faultsAfter(), vm().state, vm().diskFaults]).toEqual([undefined, 'running', undefined]);
});

describe.each(['fault pause meta', 'fault disk meta /data --stall', 'fault disk meta / --errors'])(
  'after %s',
  (fault) => {
    test('commands that change or save the node refuse, and name fault heal', async () => {
      const { cli, faultsAfter } = await runningLab();
      const faults = await faultsAfter(fault);
      cli.host.effects.length = 0;
      const snapshots = ['snapshot save other', 'snapshot save other --disk-only', 'snapshot delete clean --yes'];
      const power = ['start', 'restart', 'suspend', 'resume'];
      for (const line of ['up', 'reload', ...power, ...snapshots])
        expect((await cli.run(line)).answer, line).toMatchObject({
          reason: 'fault_active',
          next: ['paddock fault heal meta'],
        });
      const { problem } = (await cli.run('status meta --check')).answer.nodes[0].guest;
      expect(problem).toEqual(fault.includes('/data') ? null : expect.stringContaining('fault heal'));
      expect([cli.host.effects, await faultsAfter()]).toEqual([[], faults]);
    });

    test('other nodes can still be changed', async () => {
      const { faultsAfter } = await runningLab();
      const faults = await faultsAfter(fault);
      expect(await faultsAfter('restart node-1', 'snapshot save one node-1', 'recreate node-1 --yes')).toEqual(faults);
    });

    test.each([
      'stop',
      'recreate meta --yes',
      'stop meta --force',
      'snapshot restore clean --yes',
      'destroy meta --yes',
      'purge --yes',
    ])('%s ends the fault', async (line) => {
      const { faultsAfter } = await runningLab();
      expect(await faultsAfter(fault, line, 'up')).toBeUndefined();
    });

    test('the fault ends when its VM dies', async () => {
      const { cli, faultsAfter } = await runningLab();
      await faultsAfter(fault);
      cli.host.vms.clear();
      expect([await faultsAfter(), await faultsAfter('up')]).toEqual([undefined, undefined]);
    });
  },
);

test('heal does not continue a VM that something else has paused', async () => {
  const { cli, faultsAfter, vm } = await runningLab();
  vm().state = 'paused';
  expect((await cli.run('fault pause meta')).answer.reason).toBe('vm_paused');
  await faultsAfter('fault heal');
  expect(vm().state).toBe('paused');
});

test.each([
  ['--errors', ['fault heal'], false],
  ['--errors', ['destroy meta --yes', 'up'], false],
  ['--stall', ['fault heal'], true],
])('after %s and %j, a damaged disk is reformatted: %s', async (mode, lines, isReformatted) => {
  const { cli, faultsAfter } = await runningLab();
  await faultsAfter(`fault disk meta /data ${mode}`, ...lines, 'stop');
  cli.host.damaged.add('data');
  cli.host.guests.clear();
  expect((await cli.run('up --reset-corrupt-disks --yes meta')).exit === 0).toBe(isReformatted);
  expect(cli.host.effects.includes('script reset-disk meta')).toBe(isReformatted);
});
