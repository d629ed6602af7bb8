import { setTimeout } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { failure } from '../../../../src/core/errors/result.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { bringUp, lab, lastState, reasonsOf, startedLab, stateRequest, upRequest, valueOf } from '../lab.ts';

const nodes = (addresses, more = '') => `
all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: []${more} }
  hosts:
    ${addresses[0]}: { nodename: node-1 }
    ${addresses[1]}: { nodename: node-2 }
`;
const before = nodes(['10.10.10.11', '10.10.10.12']);
const swapped = nodes(['10.10.10.12', '10.10.10.11']);
const otherUser = nodes(['10.20.20.11', '10.20.20.12'], ', node_admin_username: admin');

function recreate(fixture, text) {
  return converge(fixture.ports, upRequest(text, { command: 'recreate' }));
}

const addressesOf = (fixture) =>
  Object.values(lastState(fixture).nodes).map(({ name, address }) => `${name} ${address}`);

function failNext(fixture, effect) {
  fixture.host.failing.set(effect, [failure('disk_full', { path: '/home', mountPoint: '/' })]);
}

describe('nodes that exchange addresses', () => {
  test('all stop before any starts', async () => {
    const fixture = await startedLab(before);
    expect(valueOf(await recreate(fixture, swapped)).status).toBe('complete');
    const power = fixture.host.effects
      .filter((effect) => /^(?:stop|launch) /u.test(effect))
      .map((effect) => effect.split(' ')[0]);
    expect(power).toEqual(['stop', 'stop', 'launch', 'launch']);
    expect(addressesOf(fixture)).toEqual(['node-1 10.10.10.12', 'node-2 10.10.10.11']);
  });

  test('are both rolled back if one cannot be stopped', async () => {
    const fixture = await startedLab(before);
    failNext(fixture, 'stop node-2');
    const report = valueOf(await recreate(fixture, swapped));
    expect(report.status).toBe('error');
    expect(addressesOf(fixture)).toEqual(['node-1 10.10.10.11', 'node-2 10.10.10.12']);
    expect([...fixture.host.vms.values()].map(({ state }) => state)).toEqual(['running', 'running']);
    expect(lastState(fixture).replacements).toEqual({});
    expect(valueOf(await recreate(fixture, swapped)).status).toBe('complete');
  });

  test('leave an old VM stopped if its address is taken, until the next recreate finishes', async () => {
    const fixture = await startedLab(before);
    failNext(fixture, 'launch node-2');
    expect(valueOf(await recreate(fixture, swapped)).status).toBe('partial');
    expect(addressesOf(fixture)).toEqual(['node-1 10.10.10.12', 'node-2 10.10.10.12']);
    expect(fixture.host.vms.size).toBe(1);
    expect(valueOf(await recreate(fixture, swapped)).status).toBe('complete');
    expect(addressesOf(fixture)).toEqual(['node-1 10.10.10.12', 'node-2 10.10.10.11']);
  });

  test('do not restart an old VM while another node is about to start at its address', async () => {
    const fixture = await startedLab(before);
    failNext(fixture, 'launch node-2');
    const { hypervisor } = fixture.ports;
    const launch = async (running, spec, canKill) => {
      if (spec.name === 'node-1') await setTimeout(50);
      return hypervisor.launch(running, spec, canKill);
    };
    const ports = { ...fixture.ports, hypervisor: { ...hypervisor, launch } };
    const report = valueOf(await converge(ports, upRequest(swapped, { command: 'recreate' })));
    expect(report.nodes.map(({ name, state }) => `${name} ${state}`)).toEqual(['node-1 running', 'node-2 stopped']);
    expect(fixture.host.vms.size).toBe(1);
  });
});

describe('recreating the whole lab', () => {
  test('applies the new envelope to every node and to the lab', async () => {
    const fixture = await startedLab(before);
    expect(reasonsOf(await converge(fixture.ports, upRequest(otherUser)))).toEqual(['envelope_changed']);
    expect(valueOf(await recreate(fixture, otherUser)).status).toBe('complete');
    expect(lastState(fixture).lab?.envelope).toMatchObject({ user: 'admin', subnet: '10.20.20.0/24' });
    expect(Object.values(lastState(fixture).nodes).map(({ labSettings }) => labSettings.envelope.user)).toEqual([
      'admin',
      'admin',
    ]);
    expect(valueOf(await converge(fixture.ports, upRequest(otherUser))).operationId).toBeNull();
  });

  test('tracks the envelope and user of each node after a partial failure, and finishes when rerun', async () => {
    const fixture = await startedLab(before);
    failNext(fixture, 'launch node-2');
    const report = valueOf(await recreate(fixture, otherUser));
    expect(report).toMatchObject({
      status: 'partial',
      nodes: [
        { name: 'node-1', action: 'recreated', ssh: { user: 'admin' } },
        { name: 'node-2', action: 'failed', state: 'running', ssh: { user: 'dba' } },
      ],
    });
    expect(lastState(fixture).lab?.envelope.user).toBe('dba');
    const up = await converge(fixture.ports, upRequest(otherUser));
    expect(up.ok ? [] : up.failures).toMatchObject([{ reason: 'envelope_changed', nodes: ['node-2'] }]);
    expect(valueOf(await recreate(fixture, otherUser)).status).toBe('complete');
    expect(lastState(fixture).lab?.envelope.user).toBe('admin');
  });

  test('creates missing nodes', async () => {
    const fixture = await startedLab(before.replace(/ *10\.10\.10\.12.*\n/u, ''));
    expect(valueOf(await recreate(fixture, before)).nodes.map(({ action }) => action)).toEqual([
      'recreated',
      'created',
    ]);
  });
});

describe('up --rollback', () => {
  const up = (fixture) => converge(fixture.ports, upRequest(before, { rollback: true }));

  test('removes only the resources of the node that failed to start', async () => {
    const fixture = lab();
    failNext(fixture, 'launch node-2');
    expect(valueOf(await up(fixture)).status).toBe('partial');
    expect(lastState(fixture).nodes).toMatchObject({
      'node-1': { phase: 'committed' },
      'node-2': { phase: 'destroyed' },
    });
    expect([...fixture.host.files.keys()].filter((file) => file.includes('node-2'))).toEqual([]);
    expect(fixture.host.vms.size).toBe(1);
    expect(valueOf(await up(fixture)).status).toBe('complete');
  });

  test('keeps a disk that already existed', async () => {
    const fixture = lab();
    const disk = 'vm_disks: [{ path: /data, size: 1GiB, persistent: true }]';
    const text = before.replace('nodename: node-2', `nodename: node-2, ${disk}`);
    await bringUp(fixture, text);
    const file = [...fixture.host.files.keys()].find((name) => name.includes('/disks/')) ?? '';
    valueOf(await destroy(fixture.ports, stateRequest({ scope: ['node-2'] })));
    failNext(fixture, 'launch node-2');
    valueOf(await converge(fixture.ports, upRequest(text, { rollback: true })));
    expect(lastState(fixture).retained.map(({ path }) => path)).toEqual(['/data']);
    expect(fixture.host.files.has(file)).toBe(true);
  });
});
