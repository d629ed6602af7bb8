import { expect, test } from 'vitest';
import { ok } from '../../../../src/core/errors/result.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { modelFeatures } from '../../../fakes/model-hypervisor.ts';
import { bringUp, lab, oneNode, reasonsOf, upRequest, valueOf } from '../lab.ts';

const small = { code: '/2m', codeFormat: 'raw', varsTemplate: '/2m-vars', varsBytes: 2 ** 17 };
const large = { code: '/4m', codeFormat: 'qcow2', varsTemplate: '/4m-vars', varsBytes: 540_672 };

/** Creates a UEFI node, then starts it again on a QEMU with other features. */
async function startAfterUpgrade(changes) {
  const fixture = lab();
  const { hypervisor, images } = fixture.ports;
  const image = valueOf(await images.resolve('local-mini', 'amd64'));
  images.resolve = async () => ok({ ...image, boot: 'uefi' });
  hypervisor.features = async () => ok({ ...modelFeatures, firmwares: [small] });
  await bringUp(fixture, oneNode);
  fixture.host.vms.clear();
  hypervisor.features = async () => ok({ ...modelFeatures, firmwares: [small], ...changes });
  const launched = [];
  const { launch } = hypervisor;
  hypervisor.launch = (running, config, mayKill) => {
    launched.push(config);
    return launch(running, config, mayKill);
  };
  return { ...fixture, launched, result: await converge(fixture.ports, upRequest(oneNode)) };
}

test('a node keeps its machine type and firmware when the defaults change', async () => {
  const { launched } = await startAfterUpgrade({
    firmwares: [large, small],
    machines: ['pc-q35-14.0', ...modelFeatures.machines],
  });
  expect(launched).toMatchObject([{ firmware: { code: '/2m' }, machine: { type: modelFeatures.machines[0] } }]);
});

test('preflight refuses firmware that does not match the variable store', async () => {
  const { launched, result } = await startAfterUpgrade({ firmwares: [large] });
  expect(reasonsOf(result)).toEqual(['firmware_mismatch']);
  expect(launched).toEqual([]);
});

test('a removed machine type is replaced with a warning', async () => {
  const { launched, store, ports } = await startAfterUpgrade({ machines: ['pc-q35-14.0'] });
  expect(launched).toMatchObject([{ machine: { type: 'pc-q35-14.0' } }]);
  expect(valueOf(await store.read()).nodes.meta.machine.type).toBe('pc-q35-14.0');
  expect(ports.seen).toContainEqual({
    kind: 'warning',
    node: 'meta',
    warning: expect.objectContaining({ reason: 'machine_type_replaced', to: 'pc-q35-14.0' }),
  });
});
