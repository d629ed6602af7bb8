import { expect, test } from 'vitest';
import { plainNodes } from '../../engine/lab.ts';
import { cliAfter, modelCli } from '../model-cli.ts';

async function runningLab() {
  const cli = await cliAfter(plainNodes(3));
  const faultsAfter = async (...lines) => {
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
  ['partition meta --from absent', 'unknown_node'],
  ['partition meta --from meta', 'usage_error'],
  ['partition meta --one-way', 'usage_error'],
  ['partition meta --from node-1 --link-down', 'usage_error'],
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

test('a partition of all nodes needs a connected host', async () => {
  const { cli, faultsAfter } = await runningLab();
  expect((await cli.run('network partition all')).answer.reason).toBe('usage_error');
  const state = cli.state();
  await cli.store.commit(state, { ...state, version: state.version + 1, lab: { ...state.lab, hostLink: true } });
  expect(await faultsAfter('network partition all')).toEqual([partition('meta', 'node-1', 'node-2')]);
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

/** `a` is on both added networks, `b` only on `dmz`, `c` only on `back` and `d` on neither. */
async function labWithNetworks() {
  const cli = modelCli();
  const nics = { a: ['dmz', 'dmz', 'back'], b: ['dmz'], c: ['back'], d: [] };
  const hosts = Object.entries(nics).map(
    ([name, networks], index) =>
      `10.10.10.1${index}: { nodename: ${name}, vm_nics: [${networks.map((each) => `{ network: ${each} }`).join(', ')}] }`,
  );
  cli.manifests.set(
    'paddock.yml',
    `all: { vars: { vm_image: local-mini, vm_disks: [] }, hosts: { ${hosts.join(', ')} } }`,
  );
  expect(await cli.run('up')).toMatchObject({ exit: 0 });
  const change = async (line) => {
    const { answer } = await cli.run(`network ${line}`);
    return answer.reason ?? answer.faults;
  };
  return { cli, change };
}

const on = (network, ...nodes) => ({ ...partition(...nodes), network });

test('--network limits a fault to one network, whatever its spelling', async () => {
  const { change } = await labWithNetworks();
  expect(await change('partition a c --network DMZ')).toEqual([on('dmz', 'a')]);
  expect(await change('partition a --network private')).toEqual([on('dmz', 'a'), on('inventory', 'a')]);
  expect(await change('heal --network dmz')).toEqual([on('inventory', 'a')]);
  expect(await change('partition a')).toEqual([partition('a')]);
});

test('a change on one network keeps a fault of all networks on the others', async () => {
  const { change } = await labWithNetworks();
  await change('partition a b');
  expect(await change('heal b --network back')).toEqual([partition('a', 'b')]);
  expect(await change('heal a --network dmz')).toEqual([on('inventory', 'a', 'b'), on('dmz', 'b'), on('back', 'a')]);
  await change('heal');
  await change('delay b 5ms');
  expect(await change('delay b 9ms --network dmz')).toMatchObject([
    { node: 'b', delayMs: 5, network: 'inventory' },
    { node: 'b', delayMs: 9, network: 'dmz' },
  ]);
});

test.each([
  ['partition a --network absent', 'unknown_network'],
  ['heal --network absent', 'unknown_network'],
  ['partition a b --network dmz', 'usage_error'],
  ['partition a --from d --network dmz', 'usage_error'],
  ['delay d 5ms --network dmz', 'usage_error'],
])('network %s fails with %s', async (line, reason) => {
  const { cli, change } = await labWithNetworks();
  const before = cli.state();
  expect(await change(line)).toBe(reason);
  expect(cli.state()).toBe(before);
});

test('--link-down follows its nodes through later faults, and may name every node', async () => {
  const { cli, change } = await labWithNetworks();
  const down = (fault) => ({ ...fault, linkDown: true });
  expect(await change('partition a b --network dmz --link-down')).toEqual([down(on('dmz', 'a', 'b'))]);
  expect(await change('partition b --link-down')).toEqual([down(on('dmz', 'a')), down(partition('b'))]);
  expect(await change('heal b --network dmz')).toEqual([down(on('dmz', 'a')), down(on('inventory', 'b'))]);
  expect(await change('partition a')).toEqual([down(on('inventory', 'b')), partition('a')]);
  expect((await cli.run('status')).answer.network.faults).toEqual([down(on('inventory', 'b')), partition('a')]);
});

const cut = (nodes, from, rest = {}) => ({
  ...partition(...nodes.split(' ')),
  from: from.split(' '),
  ...rest,
});

test('--from takes a list in any spelling, and groups that contain the node', async () => {
  const { change } = await labWithNetworks();
  for (const from of ['b c d', 'b,c,d', 'b --from c d', 'all'])
    expect(await change(`partition a --from ${from}`), from).toEqual([cut('a', 'b c d')]);
  expect(await change('partition all --from a')).toEqual([cut('b c d', 'a')]);
});

test('a cut replaces only the cuts between the same pairs on its network', async () => {
  const { change } = await labWithNetworks();
  await change('partition a d --from b c');
  await change('partition a');
  expect(await change('partition b --from a --one-way --network dmz')).toEqual([
    cut('a d', 'b c', { network: 'inventory' }),
    cut('a', 'c', { network: 'back' }),
    partition('a'),
    cut('b', 'a', { network: 'dmz', oneWay: true }),
  ]);
  expect(await change('partition a --from b c')).toEqual([
    cut('d', 'b c', { network: 'inventory' }),
    partition('a'),
    cut('a', 'b c'),
  ]);
});

test('a pair stays cut until either node is healed or destroyed', async () => {
  const { cli, change } = await labWithNetworks();
  await change('partition a b --from c d');
  expect(await change('heal b')).toEqual([cut('a', 'c d')]);
  for (const line of ['recreate c --yes', 'destroy d --yes']) expect(await cli.run(line)).toMatchObject({ exit: 0 });
  expect(await change('heal c --network inventory')).toEqual([cut('a', 'c', { network: 'back' })]);
  expect(await change('heal c')).toEqual([]);
});
