import { describe, expect, test } from 'vitest';
import { isReseedDue } from '../../../../src/core/guest/wake.ts';
import { findGuest, findGuests } from '../../../../src/engine/guests/guests.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { resume, start, stop, suspend } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { restoreSnapshot } from '../../../../src/operations/snapshot/restore.ts';
import { saveSnapshot } from '../../../../src/operations/snapshot/save.ts';
import { lab, plainNodes, startedLab, stateRequest, upRequest, valueOf } from '../lab.ts';
import { releaseTest } from '../../../setup/tiers.ts';

const snapshot = (changes = {}) => ({ ...stateRequest(), name: 'base', diskOnly: false, ...changes });

/** Returns the largest number of guests that were booting at the same time. */
async function widestWave(cpus, options = {}) {
  const { ports, store } = lab();
  const sized = { ...ports, resources: { ...ports.resources, cpus: () => cpus } };
  expect(valueOf(await converge(sized, upRequest(plainNodes(20), options))).status).toBe('complete');
  const isBooting = ({ vm, guestSetup }) => vm.state !== 'pending' && guestSetup.state !== 'complete';
  return Math.max(...store.history.map(({ nodes }) => Object.values(nodes).filter(isBooting).length));
}

test.each([
  [64, {}, 20],
  [2, {}, 2],
  [64, { parallel: 3 }, 3],
  [2, { parallel: 20 }, 20],
])('on %i CPUs with %o, 20 nodes boot %i at a time', async (cpus, options, expected) => {
  expect(await widestWave(cpus, options)).toBe(expected);
});

releaseTest('200 nodes go through up, a snapshot and destroy', async () => {
  const { ports, host } = lab();
  const large = { ...ports, resources: { ...ports.resources, cpus: () => 64 } };
  expect(valueOf(await converge(large, upRequest(plainNodes(200)))).status).toBe('complete');
  expect(host.vms.size).toBe(200);
  expect(valueOf(await saveSnapshot(large, snapshot())).status).toBe('complete');
  expect(valueOf(await destroy(large, stateRequest())).status).toBe('complete');
  expect(host.vms.size).toBe(0);
});

async function savedLab(count) {
  const fixture = await startedLab(plainNodes(count));
  valueOf(await saveSnapshot(fixture.ports, snapshot()));
  fixture.host.effects.length = 0;
  return fixture;
}

/** The order of these kinds of effect, with each run of one kind as `KIND COUNT`. */
function sequence({ host }, kinds) {
  const runs = [];
  for (const kind of host.effects.map((effect) => effect.split(' ')[0]).filter((each) => kinds.includes(each))) {
    if (runs.at(-1)?.[0] !== kind) runs.push([kind, 0]);
    runs.at(-1)[1] += 1;
  }
  return runs.map((run) => run.join(' '));
}

describe('six nodes, two at a time', () => {
  const limited = { parallel: 2 };

  test('a restore loads every node and connects the switch before the first guest continues', async () => {
    const fixture = await savedLab(6);
    const { ports, host } = fixture;
    const connect = (...args) => {
      host.effects.push('connect');
      return ports.labSwitch.connect(...args);
    };
    valueOf(await restoreSnapshot({ ...ports, labSwitch: { ...ports.labSwitch, connect } }, snapshot(limited)));
    expect(sequence(fixture, ['load', 'cont', 'ready'])).toEqual(['load 6', 'cont 6', 'ready 6']);
    expect(sequence(fixture, ['connect', 'cont'])).toEqual(['connect 6', 'cont 6']);
  });

  test('a save pauses every node before it saves the first', async () => {
    const fixture = await savedLab(6);
    valueOf(await saveSnapshot(fixture.ports, snapshot({ ...limited, name: 'second' })));
    expect(sequence(fixture, ['pause', 'save', 'cont'])).toEqual(['pause 6', 'save 6', 'cont 6']);
  });

  test.each([
    ['resume', (ports) => resume(ports, stateRequest(limited))],
    ['start', (ports) => start(ports, stateRequest(limited))],
    ['up', (ports) => converge(ports, upRequest(plainNodes(6), limited))],
  ])('suspend pauses the nodes together, and %s continues them together', async (_name, wake) => {
    const fixture = await savedLab(6);
    valueOf(await suspend(fixture.ports, stateRequest(limited)));
    expect(valueOf(await wake(fixture.ports)).status).toBe('complete');
    expect(sequence(fixture, ['pause', 'save', 'load', 'cont', 'ready'])).toEqual([
      'pause 6',
      'save 6',
      'load 6',
      'cont 6',
      'ready 6',
    ]);
  });

  test('a node that cannot load does not keep the others paused', async () => {
    const fixture = await savedLab(6);
    const { ports, host } = fixture;
    valueOf(await suspend(ports, stateRequest()));
    const refusal = { ok: false, failures: [{ reason: 'vm_unreachable', node: 'node-2', detail: 'no listener' }] };
    const loadMemory = (permit, ...args) =>
      permit.node === 'node-2' ? Promise.resolve(refusal) : ports.hypervisor.loadMemory(permit, ...args);
    const report = valueOf(
      await resume({ ...ports, hypervisor: { ...ports.hypervisor, loadMemory } }, stateRequest(limited)),
    );
    expect(report.status).toBe('partial');
    expect([...host.vms.values()].map(({ state }) => state)).toEqual(Array(5).fill('running'));
  });
});

const dueNodes = ({ store }) =>
  Object.values(store.history.at(-1).nodes)
    .filter(isReseedDue)
    .map(({ name }) => name);

describe.each([
  ['snapshot restore', (ports) => restoreSnapshot(ports, snapshot({ wait: false }))],
  [
    'resume',
    async (ports) => {
      valueOf(await suspend(ports, stateRequest()));
      return resume(ports, stateRequest({ wait: false }));
    },
  ],
])('%s --no-wait', (_name, wake) => {
  test('logs in to no guest, and the first login to a node does its setup once', async () => {
    const fixture = await savedLab(2);
    const { ports } = fixture;
    const report = valueOf(await wake(ports));
    expect(report.status).toBe('complete');
    expect(report.nodes).toMatchObject(Array(2).fill({ state: 'running', ready: false }));
    expect(sequence(fixture, ['ready'])).toEqual([]);
    expect(dueNodes(fixture)).toEqual(['meta', 'node-1']);
    valueOf(await findGuest(ports, { ...stateRequest(), node: 'node-1', command: 'exec' }));
    expect(dueNodes(fixture)).toEqual(['meta']);
    valueOf(await findGuests(ports, { ...stateRequest(), command: 'exec' }));
    valueOf(await findGuests(ports, { ...stateRequest(), command: 'exec' }));
    expect(dueNodes(fixture)).toEqual([]);
    expect(sequence(fixture, ['ready'])).toEqual(['ready 2']);
  });

  test('a login does not start a node that was stopped since', async () => {
    const { ports, host } = await savedLab(1);
    valueOf(await wake(ports));
    valueOf(await stop(ports, stateRequest()));
    expect(await findGuest(ports, { ...stateRequest(), node: 'meta', command: 'exec' })).toMatchObject({
      failures: [{ reason: 'vm_not_running' }],
    });
    expect(host.vms.size).toBe(0);
  });
});

test('a login waits for a guest that a restore booted without waiting, but not after a plain up --no-wait', async () => {
  const fixture = await savedLab(1);
  const { ports, host } = fixture;
  const logIn = async () => {
    host.effects.length = 0;
    valueOf(await findGuest(ports, { ...stateRequest(), node: 'meta', command: 'exec' }));
    return sequence(fixture, ['ready']);
  };
  valueOf(await saveSnapshot(ports, snapshot({ name: 'disks', diskOnly: true })));
  valueOf(await restoreSnapshot(ports, snapshot({ name: 'disks', wait: false })));
  expect(await logIn()).toEqual(['ready 1']);
  expect(await logIn()).toEqual([]);
  valueOf(await stop(ports, stateRequest()));
  valueOf(await converge(ports, upRequest(plainNodes(1), { wait: false })));
  expect(await logIn()).toEqual([]);
});

test('a login reseeds its guest without waiting for an operation on another node', async () => {
  const fixture = await savedLab(2);
  const { ports, host } = fixture;
  valueOf(await restoreSnapshot(ports, snapshot({ wait: false })));
  const stopAfterLogin = async (...args) => {
    valueOf(await findGuest(ports, { ...stateRequest(), node: 'meta', command: 'exec' }));
    return ports.hypervisor.stop(...args);
  };
  const busy = { ...ports, hypervisor: { ...ports.hypervisor, stop: stopAfterLogin } };
  expect(valueOf(await stop(busy, stateRequest({ scope: ['node-1'] }))).status).toBe('complete');
  expect(host.effects).toContain('script reseed meta');
  expect(ports.seen.filter(({ kind, node }) => kind === 'waiting' && node === null)).toEqual([]);
  expect(dueNodes(fixture)).toEqual(['meta']);
});
