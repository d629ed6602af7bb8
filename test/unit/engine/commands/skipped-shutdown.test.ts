import { expect, test, vi } from 'vitest';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { destroy, purge } from '../../../../src/engine/lifecycle/destroy.ts';
import { stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { bringUp, lab, stateRequest, upRequest, valueOf } from '../lab.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: plain }
    10.10.10.11: { nodename: keeper, vm_disks: [{ path: /data, size: 1, persistent: true }] }
    10.10.10.12: { nodename: reader, vm_shares: [{ host: /srv/a, guest: /a }] }
    10.10.10.13: { nodename: writer, vm_shares: [{ host: /srv/b, guest: /b, readonly: false }] }
`;

test.each([
  ['destroy', (ports) => destroy(ports, stateRequest()), ['plain', 'reader']],
  [
    'destroy --delete-persistent',
    (ports) => destroy(ports, stateRequest({ deletePersistent: true })),
    ['keeper', 'plain', 'reader'],
  ],
  ['purge', (ports) => purge(ports, stateRequest()), ['keeper', 'plain', 'reader']],
  ['stop', (ports) => stop(ports, stateRequest()), []],
  // A failed recreate returns to the old disks.
  ['recreate', (ports) => converge(ports, upRequest(manifest, { command: 'recreate', yes: true })), []],
])('%s skips the shutdown only where no data survives, and does not warn', async (_, command, skipped) => {
  const it = lab();
  for (const directory of ['/srv/a', '/srv/b']) it.host.files.set(directory, `folder ${directory}`);
  await bringUp(it, manifest);
  const spy = vi.fn(it.ports.hypervisor.stop);
  const report = valueOf(await command({ ...it.ports, hypervisor: { ...it.ports.hypervisor, stop: spy } }));
  expect([report.status, spy.mock.calls.length]).toEqual(['complete', 4]);
  expect(spy.mock.calls.flatMap(([, { name }, { skipsShutdown }]) => (skipsShutdown ? name : [])).sort()).toEqual(
    skipped,
  );
  expect(report.nodes.flatMap(({ warnings }) => warnings.map(({ reason }) => reason))).not.toContain('stopped_by_quit');
});
