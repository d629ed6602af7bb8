import { expect, test } from 'vitest';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { restart, start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { changeFaults } from '../../../../src/engine/network/faults.ts';
import { bringUp, oneNode, startedLab, stateRequest, twoNodes, upRequest, valueOf } from '../lab.ts';

/** A lab whose node has been running since Paddock 0.1. */
async function multicastLab() {
  const fixture = await startedLab(oneNode);
  const networks = () => [...fixture.host.vms.values()].map(({ config }) => config.nics[0]);
  networks()[0].transport = 'multicast';
  fixture.host.effects.length = 0;
  return { ...fixture, networks };
}

test.each([
  ['a new node', (ports) => converge(ports, upRequest(twoNodes))],
  ['a recreate', (ports) => converge(ports, upRequest(oneNode, { command: 'recreate' }))],
  ['a restart', (ports) => restart(ports, stateRequest())],
  ['a network fault', (ports) => changeFaults(ports, { kind: 'partition', nodes: ['meta'] }, stateRequest().signal)],
])('%s is refused while a VM uses multicast, before anything changes', async (_, command) => {
  const { ports, host } = await multicastLab();
  expect(await command(ports)).toMatchObject({ failures: [{ reason: 'network_outdated', nodes: ['meta'] }] });
  expect(host.effects).toEqual([]);
});

test('up leaves such a VM running, and stop and start move it to the switch', async () => {
  const fixture = await multicastLab();
  await bringUp(fixture, oneNode);
  expect(fixture.networks()).toMatchObject([{ transport: 'multicast' }]);
  valueOf(await stop(fixture.ports, stateRequest()));
  valueOf(await start(fixture.ports, stateRequest()));
  await bringUp(fixture, twoNodes);
  expect(fixture.networks()).toMatchObject([{ transport: 'switch' }, { transport: 'switch' }]);
});
