// Commands that need the lab's switch, or a Linux host, refuse other labs and hosts before they change anything.
import { expect, test } from 'vitest';
import { planBridgeUninstall, planConnect, planDisconnect } from '../../../../src/operations/network/host-network.ts';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { cloneLab } from '../../../../src/operations/copies/clone.ts';
import { capture } from '../../../../src/operations/network/capture.ts';
import { createHostNetwork } from '../../../../src/host/network/devices.ts';
import { otherLab } from '../copy.ts';
import { lab, oneNode, reasonsOf, startedLab, stateRequest, upRequest } from '../lab.ts';

const onBridge = oneNode.replace('vars: {', 'vars: { vm_network: bridge,');

/** The model host has no bridge, so the lab is moved to one in its state. */
async function bridgedLab() {
  const it = await startedLab(oneNode);
  const state = it.store.history.at(-1);
  const runtime = { ...state.lab.runtime, network: 'bridge' };
  it.store.history.push({ ...state, lab: { ...state.lab, runtime } });
  it.host.effects.length = 0;
  return it;
}

async function multicastLab() {
  const it = await startedLab(oneNode);
  for (const { config } of it.host.vms.values()) config.nics[0].transport = 'multicast';
  it.host.effects.length = 0;
  return it;
}

test('a lab on a bridge cannot be cloned, and is not paused', async () => {
  const [source, target] = [await bridgedLab(), otherLab()];
  expect(await cloneLab(source.ports, target.ports, { ...stateRequest(), snapshot: null })).toMatchObject({
    failures: [{ reason: 'clone_on_bridge', subnet: '10.10.10.0/24' }],
  });
  expect([...source.host.effects, ...target.host.effects, ...target.store.history]).toEqual([]);
});

test.each([
  ['bridge', bridgedLab, 'switch_required', ['network', 'status']],
  ['multicast', multicastLab, 'network_outdated', ['stop']],
])('network connect and network capture refuse the %s transport', async (_transport, makeLab, reason, next) => {
  const { ports, store } = await makeLab();
  const versions = store.history.length;
  const results = {
    'network connect': await planConnect(ports),
    'network capture': await capture(ports, { ...stateRequest(), node: null, network: null }),
  };
  for (const result of Object.values(results)) {
    expect(result).toMatchObject({ failures: [{ reason }] });
    expect(describeFailure(result.failures[0]).next).toEqual([next]);
  }
  expect(store.history).toHaveLength(versions);
});

function onMacos({ ports }) {
  return { ...ports, hostNetwork: createHostNetwork({ platform: 'darwin', home: ports.layout.home, programs: null }) };
}

test('macOS has no bridge', async () => {
  const it = lab();
  expect(reasonsOf(await converge(onMacos(it), upRequest(onBridge)))).toEqual(['bridge_unsupported']);
  expect(reasonsOf(await planBridgeUninstall(onMacos(it)))).toEqual(['bridge_unsupported']);
  expect(it.host.effects).toEqual([]);
});

test('macOS has no host link, and the error does not speak of a bridge', async () => {
  const it = await startedLab(oneNode);
  for (const plan of [planConnect, planDisconnect])
    expect(reasonsOf(await plan(onMacos(it)))).toEqual(['host_link_unsupported']);
});
