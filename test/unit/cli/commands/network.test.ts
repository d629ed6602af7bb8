import { expect, test } from 'vitest';
import { plainNodes } from '../../engine/lab.ts';
import { modelCli } from '../model-cli.ts';

async function runningLab() {
  const cli = modelCli();
  cli.manifests.set('paddock.yml', plainNodes(3));
  const faultsAfter = async (...lines: string[]) => {
    for (const line of lines) expect(await cli.run(line), line).toMatchObject({ exit: 0 });
    return (await cli.run('status')).answer.network.faults;
  };
  await faultsAfter('up');
  return { cli, faultsAfter };
}

const partition = (...nodes) => ({ kind: 'partition', nodes });

test('a fault replaces earlier faults of its kind on the same nodes', async () => {
  const { cli, faultsAfter } = await runningLab();
  await faultsAfter('network partition node-1 node-2', 'network partition node-2', 'network delay node-1 5ms');
  expect(await faultsAfter('network delay node-1 1.001s --loss 0.5%')).toEqual([
    partition('node-1'),
    partition('node-2'),
    { kind: 'delay', node: 'node-1', delayMs: 1001, lossPercent: 0.5 },
  ]);
  expect(await faultsAfter('network heal node-1', 'network delay meta 0')).toEqual([partition('node-2')]);
  expect(await faultsAfter('network heal')).toEqual([]);
  expect(cli.state().lab).not.toHaveProperty('networkFaults');
});

test('a fault lasts until its node is destroyed', async () => {
  const { faultsAfter } = await runningLab();
  await faultsAfter('network partition node-1');
  expect(await faultsAfter('stop', 'up', 'recreate node-1 --yes')).toEqual([partition('node-1')]);
  expect(await faultsAfter('destroy node-1 --yes', 'up')).toEqual([]);
});

test.each([
  ['partition absent', 'unknown_node'],
  ['heal absent', 'unknown_node'],
  ['partition meta node-1 node-2', 'usage_error'],
  ['delay meta 100', 'usage_error'],
  ['delay meta 61s', 'usage_error'],
  ['delay meta 0.5ms', 'usage_error'],
  ['delay meta 1ms --loss 0.05', 'usage_error'],
  ['delay meta 1ms --loss 101%', 'usage_error'],
])('network %s fails with %s and changes nothing', async (line, reason) => {
  const { cli } = await runningLab();
  const before = cli.state();
  expect((await cli.run(`network ${line}`)).answer.reason).toBe(reason);
  expect(cli.state()).toBe(before);
});

test('faults need a lab', async () => {
  const cli = modelCli();
  expect((await cli.run('network heal')).answer.reason).toBe('no_deployment');
  expect(cli.state()).toBeNull();
});

test('commands that leave a node running warn about its faults', async () => {
  const { cli, faultsAfter } = await runningLab();
  const warnedBy = async (line) =>
    (await cli.run(line)).answer.nodes.filter(({ warnings }) => warnings.length > 0).map(({ name }) => name);
  await faultsAfter('network partition node-1', 'network delay node-2 5ms');
  expect(await warnedBy('stop')).toEqual([]);
  for (const line of ['start', 'up', 'restart', 'recreate --yes'])
    expect(await warnedBy(line), line).toEqual(['node-1', 'node-2']);
  await faultsAfter('network heal');
  expect(await warnedBy('up')).toEqual([]);
});
