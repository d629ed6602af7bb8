import { expect, test } from 'vitest';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { restart, start, stop, suspend } from '../../../../src/engine/lifecycle/lifecycle.ts';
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
  ['an up without changes', (ports) => converge(ports, upRequest(oneNode))],
  ['a new node', (ports) => converge(ports, upRequest(twoNodes))],
  ['a recreate', (ports) => converge(ports, upRequest(oneNode, { command: 'recreate' }))],
  ['a suspend', (ports) => suspend(ports, stateRequest())],
  ['a restart', (ports) => restart(ports, stateRequest())],
  [
    'a network fault',
    (ports) =>
      changeFaults(ports, { kind: 'delay', nodes: ['meta'], delayMs: 10, lossPercent: 0 }, stateRequest().signal),
  ],
])('%s is refused while a VM uses multicast, before anything changes', async (_, command) => {
  const { ports, host } = await multicastLab();
  expect(await command(ports)).toMatchObject({ failures: [{ reason: 'network_outdated' }] });
  expect(host.effects).toEqual([]);
});

test('stop and start move such a VM to the switch', async () => {
  const fixture = await multicastLab();
  valueOf(await stop(fixture.ports, stateRequest()));
  valueOf(await start(fixture.ports, stateRequest()));
  await bringUp(fixture, twoNodes);
  expect(fixture.networks()).toMatchObject([{ transport: 'switch' }, { transport: 'switch' }]);
});
