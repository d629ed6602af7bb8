import { expect, test, vi } from 'vitest';
import { ok } from '../../../../src/core/errors/result.ts';
import { cachedRecreate, cachedUp, labWithTemplate } from '../cached-lab.ts';
import { lab, plainNodes, valueOf } from '../lab.ts';
import { apply, withSteps } from '../provision/steps-lab.ts';

test('no template is saved after a step that breaks sudo, because its copies could not replace their keys', async () => {
  const { host, ports } = lab();
  const complaint = 'sudo: sorry, you must have a tty to run sudo';
  vi.spyOn(ports.guest, 'capture').mockImplementation(async (_target, { command, onOutput }) => {
    if (command[0] !== 'sudo' || !host.steps.runs.includes('meta harden')) return ok(0);
    await onOutput({ from: 'stderr', text: complaint });
    return ok(1);
  });
  expect(valueOf(await cachedUp(ports, withSteps(['name: harden, run: one'])))).toMatchObject({
    status: 'complete',
    cache: { saved: null, notSaved: 'guest_modified', checkpoints: [{ steps: 0 }] },
  });
  const { warning } = ports.seen.find((event) => event.warning?.reason === 'template_not_saved');
  expect(warning.problem).toContain(complaint);
});

test('the miss for a template that cannot replace its keys does not blame the free space', async () => {
  const it = await labWithTemplate(plainNodes(1));
  it.host.refusesKeys = true;
  expect(valueOf(await cachedUp(it.ports, plainNodes(1))).cache).toMatchObject({
    reason: 'template_unusable',
    message: expect.stringMatching(/the SSH keys of meta could not be replaced$/u),
  });
});

test('only a recreate from the cache changes a default MAC address', async () => {
  const fixed = '52:54:00:aa:bb:cc';
  const manifest = plainNodes(1).replace('meta', `meta, vm_nics: [{ network: a }, { network: b, mac: "${fixed}" }]`);
  const { ports } = await labWithTemplate(manifest);
  const launch = vi.spyOn(ports.hypervisor, 'launch');
  valueOf(await apply(ports, manifest));
  valueOf(await apply(ports, manifest, { command: 'recreate' }));
  expect(valueOf(await cachedRecreate(ports, manifest)).cache.result).toBe('hit');
  const [first, recreated, cached] = launch.mock.calls.map((call) => JSON.stringify(call).match(/(\w\w:){5}\w\w/gu));
  expect(recreated).toEqual(first);
  expect(cached).not.toEqual(first);
  expect(cached).toContain(fixed);
});
