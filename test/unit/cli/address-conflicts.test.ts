import { beforeAll, describe, expect, test } from 'vitest';
import { modelIdentity } from '../../fakes/model-host.ts';
import { cliAfter, copyOf } from './model-cli.ts';

const lab = (a, b) => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 2GiB, vm_disks: [] }
  hosts:
    10.10.10.${a}: { nodename: a }
    10.10.10.${b}: { nodename: b }
`;
const apart = lab(11, 12);
const swapped = lab(12, 11);

let halfWay;

/** Creates a half-finished address swap: b runs at the address of a, and a is stopped. */
beforeAll(async () => {
  halfWay = await cliAfter(apart, 'up');
  halfWay.manifests.set('paddock.yml', swapped);
  halfWay.host.failing.set('launch a', [{ reason: 'disk_full', path: '/home', mountPoint: '/' }]);
  expect(await halfWay.run('recreate --yes')).toMatchObject({ exit: 5, answer: { next: ['paddock recreate a'] } });
  expect(runningAt(halfWay)).toEqual(['b 10.10.10.11']);
});

const conflictWarnings = ({ answer }) => {
  const nodes = answer.nodes ?? [];
  return nodes.map(({ warnings }) =>
    warnings.some((each) => each.includes('To move a to its manifest address, run paddock recreate a')),
  );
};

function runningAt(cli) {
  const nodes = Object.values(cli.state()?.nodes ?? {});
  return nodes.filter(({ uuid }) => cli.host.vms.has(uuid)).map(({ name, address }) => `${name} ${address}`);
}

describe('a node whose address was taken by another node', () => {
  test.each([
    ['start a', swapped, ['paddock recreate a']],
    ['start', swapped, ['paddock recreate a']],
    ['restart a', swapped, ['paddock recreate a']],
    ['up a', apart, ['paddock recreate b']],
    ['reload a', apart, ['paddock recreate b']],
    ['recreate a --yes', apart, ['paddock recreate b']],
  ])('%s does not start it and suggests a working fix', async (line, manifest, next) => {
    const cli = await copyOf(halfWay);
    cli.manifests.set('paddock.yml', manifest);
    const refused = await cli.run(line);
    expect(refused).toMatchObject({ exit: 4, answer: { reason: 'address_taken', next } });
    expect(runningAt(cli)).toEqual(['b 10.10.10.11']);
    expect((await cli.run(`${next[0]} --yes`)).exit).toBe(0);
    expect((await cli.run(line)).exit).toBe(0);
    const addresses = runningAt(cli).map((each) => each.split(' ')[1]);
    expect([...addresses].sort()).toEqual(['10.10.10.11', '10.10.10.12']);
  });

  test('commands that connect to it do not suggest start', async () => {
    const refused = await (await copyOf(halfWay)).run('exec a true');
    expect(refused).toMatchObject({ exit: 255, answer: { reason: 'vm_not_running', next: ['paddock recreate a'] } });
  });

  test('plan suggests how to resolve the conflict', async () => {
    const cli = await copyOf(halfWay);
    cli.manifests.set('paddock.yml', apart);
    const { answer } = await cli.run('plan');
    expect(answer.nodes).toMatchObject([
      { name: 'a', next: 'paddock recreate b' },
      { name: 'b', next: 'paddock recreate b' },
    ]);
  });

  test('is not started without a manifest, and no blocked command is suggested', async () => {
    const cli = await copyOf(halfWay);
    cli.manifests.clear();
    for (const line of ['up', 'up a', 'recreate --yes']) {
      expect(await cli.run(line)).toMatchObject({ exit: 4, answer: { reason: 'address_taken', next: [] } });
    }
    expect((await cli.run('up b')).exit).toBe(0);
  });

  test('when both are stopped, the newer node may start', async () => {
    const cli = await copyOf(halfWay);
    expect((await cli.run('stop')).exit).toBe(0);
    expect(await cli.run('start')).toMatchObject({ exit: 4, answer: { reason: 'address_taken' } });
    expect((await cli.run('start b')).exit).toBe(0);
    expect(runningAt(cli)).toEqual(['b 10.10.10.11']);
  });

  test('can be resized while stopped but still cannot start', async () => {
    const cli = await copyOf(halfWay);
    cli.manifests.set('paddock.yml', apart.replace('nodename: a', 'nodename: a, vm_cpu: 2'));
    expect((await cli.run('resize a')).exit).toBe(0);
    expect(await cli.run('up a')).toMatchObject({ exit: 4, answer: { next: ['paddock recreate b'] } });
  });
});

describe('status', () => {
  test('reports a node that an address conflict prevents from starting', async () => {
    expect(conflictWarnings(await halfWay.run('status'))).toEqual([true, false]);
  });

  test('reports both running nodes until the older node is recreated', async () => {
    const cli = await copyOf(halfWay);
    await bothRun(cli);
    expect(conflictWarnings(await cli.run('status'))).toEqual([true, true]);
    expect(await cli.run('restart')).toMatchObject({ exit: 4, answer: { next: ['paddock recreate a'] } });
    expect((await cli.run('recreate a --yes')).exit).toBe(0);
    expect(conflictWarnings(await cli.run('status'))).toEqual([false, false]);
  });
});

/** An earlier version of Paddock could leave this state. */
async function bothRun(cli) {
  const state = cli.state();
  const a = state?.nodes['a'];
  const vm = { ...a.vm, outputs: { power: 'running' } };
  const nodes = { ...state.nodes, a: { ...a, vm, process: modelIdentity(999) } };
  const sizes = { cpus: 1, memoryBytes: 2 ** 28 };
  const config = { ...a, rootDisk: '', dataDisks: [], management: {}, nics: [{ transport: 'switch' }] };
  cli.host.vms.set(a.uuid, { identity: modelIdentity(999), state: 'running', ...sizes, config, ports: [] });
  const committed = await cli.store.commit(state, { ...state, version: state.version + 1, nodes });
  expect(committed.ok).toBe(true);
}
