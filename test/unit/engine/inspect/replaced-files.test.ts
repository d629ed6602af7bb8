import { describe, expect, test } from 'vitest';
import { allDisks } from '../../../../src/core/state/resources.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { status } from '../../../../src/engine/inspect/status.ts';
import { warningText } from '../../../fakes/warning-text.ts';
import { bringUp, lab, oneNode, reasonsOf, startedLab, stateRequest, upRequest, valueOf } from '../lab.ts';

const smaller = oneNode.replace('vm_disk: 1GiB', 'vm_disk: 768MiB');

/** A running node, before and after the file of this disk is deleted or replaced. */
async function withDeleted(kind) {
  const fixture = await startedLab(oneNode);
  const resource = allDisks(fixture.store.history.at(-1).nodes['meta']).find((each) => each.kind === kind);
  const file = fixture.ports.layout.absolute(resource?.file ?? '');
  const replacedDisks = ({ uuid }) => (fixture.host.vms.has(uuid) ? [file] : []);
  return { ...fixture, ports: { ...fixture.ports, hypervisor: { ...fixture.ports.hypervisor, replacedDisks } }, file };
}

const warningsOf = async ({ ports }) =>
  valueOf(await status(ports, { scope: null })).nodes[0]?.warnings.map(warningText) ?? [];

describe('a disk whose file was deleted, moved or replaced while its VM runs', () => {
  test.each([
    ['root_disk', 'its root disk'],
    ['data_disk', 'its disk /data'],
  ])('is reported by status and up, and the VM is not stopped without consent (%s)', async (kind, called) => {
    const fixture = await withDeleted(kind);
    const words = [
      expect.stringContaining(
        `the file of ${called} was deleted, moved or replaced while the VM is running (${fixture.file})`,
      ),
    ];
    expect(await warningsOf(fixture)).toEqual(words);
    expect(valueOf(await converge(fixture.ports, upRequest(oneNode))).nodes[0]).toMatchObject({
      ready: true,
      warnings: [{ reason: 'disk_deleted', file: fixture.file }],
    });
    const stopped = valueOf(await stop(fixture.ports, stateRequest()));
    expect(stopped.failures).toMatchObject([{ failure: { reason: 'disk_deleted', file: fixture.file } }]);
    expect(fixture.host.vms.size).toBe(1);
    valueOf(await stop(fixture.ports, stateRequest({ force: true })));
    expect(fixture.host.vms.size).toBe(0);
    expect(await warningsOf(fixture)).toEqual([]);
    expect(valueOf(await start(fixture.ports, stateRequest())).status).toBe('complete');
  });

  test('blocks removal of the node only if the disk is to be retained', async () => {
    const recreate = upRequest(smaller, { command: 'recreate', scope: ['meta'] });
    const kept = await withDeleted('data_disk');
    const recreated = valueOf(await converge(kept.ports, recreate));
    expect(recreated.failures).toMatchObject([{ failure: { reason: 'disk_deleted' } }]);
    // No step has started, so the node is unchanged.
    expect(reasonsOf(await destroy(kept.ports, stateRequest()))).toEqual(['disk_deleted']);
    expect(valueOf(await converge(kept.ports, upRequest(oneNode))).status).toBe('complete');
    expect(kept.host.vms.size).toBe(1);
    expect(valueOf(await destroy(kept.ports, stateRequest({ deletePersistent: true }))).status).toBe('complete');
    const root = await withDeleted('root_disk');
    expect(valueOf(await converge(root.ports, recreate)).status).toBe('complete');
  });
});

describe('a share', () => {
  const sharing = oneNode.replace('nodename: meta', 'nodename: meta\n      vm_shares: [{ host: /srv/a, guest: /a }]');

  test('whose directory was replaced is reported as stale until a restart', async () => {
    const fixture = lab();
    fixture.host.files.set('/srv/a', 'folder');
    await bringUp(fixture, sharing);
    expect(await warningsOf(fixture)).toEqual([]);
    fixture.host.files.set('/srv/a', 'folder of another checkout');
    expect(await warningsOf(fixture)).toEqual([
      expect.stringMatching(/^share \/a: .*the directory that replaced it.*restart meta$/u),
    ]);
    expect(valueOf(await converge(fixture.ports, upRequest(sharing))).nodes[0]?.warnings).toHaveLength(1);
    fixture.host.files.delete('/srv/a');
    expect(await warningsOf(fixture)).toEqual([expect.stringContaining('That path now does not exist')]);
    fixture.host.files.set('/srv/a', 'folder of another checkout');
    valueOf(await stop(fixture.ports, stateRequest()));
    valueOf(await start(fixture.ports, stateRequest()));
    expect(await warningsOf(fixture)).toEqual([]);
  });

  test('counts as served while its server is alive, regardless of the socket path', async () => {
    const fixture = lab();
    fixture.host.files.set('/srv/a', 'folder');
    await bringUp(fixture, sharing);
    for (const file of fixture.host.files.keys()) if (/\.fs\d$/u.test(file)) fixture.host.files.delete(file);
    expect(await warningsOf(fixture)).toEqual([expect.stringContaining('its server on the host has exited')]);
    const processes = { ...fixture.ports.processes, checkLiveness: () => 'alive' };
    expect(await warningsOf({ ...fixture, ports: { ...fixture.ports, processes } })).toEqual([]);
  });
});
