import { expect, test } from 'vitest';
import { multicastGroup } from '../../../../src/core/spec/devices.ts';
import { converge } from '../../../../src/engine/commands/nodes/apply.ts';
import { restart, start, stop } from '../../../../src/engine/commands/nodes/lifecycle.ts';
import { changeFaults } from '../../../../src/engine/commands/network/faults.ts';
import { bringUp, lab, oneNode, reasonsOf, stateRequest, twoNodes, upRequest, valueOf } from '../lab.ts';

async function multicastLab() {
  const fixture = lab();
  await bringUp(fixture, oneNode);
  const networks = () => [...fixture.host.vms.values()].map(({ config }) => config.nics[0]);
  const group = multicastGroup(fixture.store.history.at(-1).lab.id, fixture.ports.identifiers.sha256);
  Object.assign(networks()[0], { transport: 'multicast', ...group });
  return { ...fixture, networks, group };
}

test('a lab keeps multicast until all of its nodes have been stopped', async () => {
  const fixture = await multicastLab();
  const { ports, networks, group } = fixture;
  const multicast = { transport: 'multicast', ...group };
  await bringUp(fixture, twoNodes);
  expect(networks()).toMatchObject([multicast, multicast]);
  valueOf(await restart(ports, stateRequest()));
  expect(networks()).toMatchObject([multicast, multicast]);
  const refused = await changeFaults(ports, { kind: 'partition', nodes: ['meta'] }, stateRequest().signal);
  expect(reasonsOf(refused)).toEqual(['faults_need_switch']);
  valueOf(await stop(ports, stateRequest()));
  valueOf(await start(ports, stateRequest()));
  expect(networks()).toMatchObject([{ transport: 'switch' }, { transport: 'switch' }]);
});

test('the multicast port is checked before anything stops, and the switch does not need it', async () => {
  const fixture = await multicastLab();
  fixture.host.effects.length = 0;
  const ports = { ...fixture.ports, resources: { ...fixture.ports.resources, canJoinMulticast: async () => false } };
  const refused = await converge(ports, upRequest(oneNode, { command: 'recreate' }));
  expect(refused).toEqual({ ok: false, failures: [{ reason: 'network_port_taken', port: fixture.group.port }] });
  expect(fixture.host.effects).toEqual([]);
  valueOf(await stop(ports, stateRequest()));
  expect(valueOf(await start(ports, stateRequest())).status).toBe('complete');
});
