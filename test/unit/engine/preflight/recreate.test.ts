import { describe, expect, test } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { restart, start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { lab, reasonsOf, startedLab, stateRequest, upRequest, valueOf } from '../lab.ts';
import { positionOf } from '../../../fakes/position.ts';

const withDisks = (disks, more = '') => `
all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB${more} }
  hosts:
    10.10.10.10: { nodename: meta, vm_disks: [${disks}] }
`;
const kept = '{ path: /a/data, size: 2GiB, fs: ext4, persistent: true }';

const runningLab = () => startedLab(withDisks(kept));

function recreate(ports, text) {
  return converge(ports, upRequest(text, { command: 'recreate' }));
}

function expectUntouched(fixture) {
  expect(fixture.host.effects).toEqual([]);
  expect([...fixture.host.vms.values()].map(({ state }) => state)).toEqual(['running']);
  expect(fixture.store.history.at(-1)).toMatchObject({ operation: null, replacements: {}, fence: { owner: null } });
}

describe('recreate preflight', () => {
  test.each([
    [
      'is smaller than it is',
      '{ path: /a/data, size: 1GiB, fs: ext4, persistent: true }',
      /2GiB.*cannot shrink to 1GiB/u,
    ],
    ['has another file system', '{ path: /a/data, size: 2GiB, fs: xfs, persistent: true }', /fs: ext4.*fs: xfs/u],
    [
      'has the same identity but a different path',
      '{ path: /a-data, size: 2GiB, fs: ext4, persistent: true }',
      /\/a\/data/u,
    ],
  ])('a persistent disk that %s is refused', async (_, disk, words) => {
    const fixture = await runningLab();
    const refused = await recreate(fixture.ports, withDisks(disk));
    expect(reasonsOf(refused)).toEqual(['retained_incompatible']);
    expect(JSON.stringify(refused)).toMatch(words);
    expectUntouched(fixture);
  });

  test('a persistent disk with a larger size or an auto filesystem is reused and grown before boot', async () => {
    const fixture = await runningLab();
    const grown = withDisks('{ path: /a/data, size: 3GiB, fs: auto, persistent: true }');
    expect(valueOf(await recreate(fixture.ports, grown)).status).toBe('complete');
    const effects = fixture.host.effects.map((effect) => effect.split(' ')[0]);
    expect(positionOf(effects, 'stop')).toBeLessThan(positionOf(effects, 'grow'));
    expect(positionOf(effects, 'grow')).toBeLessThan(positionOf(effects, 'launch'));
    const disk = fixture.store.history.at(-1)?.nodes['meta']?.disks.find((resource) => resource.disk === 'a-data');
    expect(disk?.outputs).toMatchObject({ virtualSizeBytes: 3 * 2 ** 30 });
  });

  test('a persistent disk created with auto matches only its actual filesystem', async () => {
    const fixture = await startedLab(withDisks(kept.replace('ext4', 'auto')));
    const [file = '', facts = ''] = [...fixture.host.files].find(([name]) => name.includes('/disks/')) ?? [];
    fixture.host.files.set(file, facts.replace('{', '{"fileSystem":"ext4",'));
    const refused = await recreate(fixture.ports, withDisks(kept.replace('ext4', 'xfs')));
    expect(reasonsOf(refused)).toEqual(['retained_incompatible']);
    expect(JSON.stringify(refused)).toMatch(/fs: ext4.*fs: xfs/u);
    expect(valueOf(await recreate(fixture.ports, withDisks(kept))).status).toBe('complete');
    expect(fixture.host.files.has(file)).toBe(true);
  });

  test('a missing persistent disk is reported', async () => {
    const fixture = await runningLab();
    const file = [...fixture.host.files.keys()].find((name) => name.includes('/disks/')) ?? '';
    fixture.host.files.delete(file);
    const refused = await recreate(fixture.ports, withDisks(kept));
    expect(refused.ok ? [] : refused.failures).toMatchObject([
      { reason: 'node_file_missing', file, remedy: 'destroy' },
    ]);
    expectUntouched(fixture);
  });

  test('all diagnostics are returned and nothing changes', async () => {
    const fixture = await runningLab();
    const broken = {
      ...fixture.ports,
      hypervisor: {
        ...fixture.ports.hypervisor,
        features: () =>
          Promise.resolve(fail(failure('tool_missing', { tool: 'qemu-system-x86_64', packages: 'qemu' }))),
      },
      images: {
        ...fixture.ports.images,
        verify: ({ alias, file }) =>
          Promise.resolve(fail(failure('image_damaged', { alias, file, problem: 'has other bytes', recipe: null }))),
      },
      resources: {
        ...fixture.ports.resources,
        memory: () => ({ totalBytes: 2 ** 27, availableBytes: 2 ** 26 }),
        diskSpace: () => Promise.resolve(ok({ freeBytes: 2 ** 20, mountPoint: '/' })),
      },
    };
    const refused = await recreate(broken, withDisks('{ path: /a/data, size: 1GiB, persistent: true }'));
    expect([...reasonsOf(refused)].sort()).toEqual([
      'disk_space_short',
      'image_damaged',
      'memory_short',
      'retained_incompatible',
      'tool_missing',
    ]);
    expectUntouched(fixture);
  });

  test('every check is listed with its requirement, whether it passes or fails', async () => {
    const fixture = await runningLab();
    fixture.ports.seen.length = 0;
    await recreate(fixture.ports, withDisks('{ path: /a/data, size: 1GiB, fs: ext4, persistent: true }'));
    const checks = fixture.ports.seen.flatMap((event) => (event.kind === 'checked' ? [event] : []));
    const names = checks.map(({ name }) => name);
    expect(new Set(names).size).toBe(names.length);
    expect(names).toEqual(expect.arrayContaining(['host', 'images', 'firmware', 'memory', 'disk space', 'ports']));
    expect(checks.every(({ needs }) => needs.length > 5)).toBe(true);
    expect(checks.filter(({ failures }) => failures.length > 0).map(({ name }) => name)).toEqual(['retained disks']);
  });

  test('a missing BIOS is refused before any VM stops, unless the host needs no BIOS', async () => {
    const fixture = await runningLab();
    const features = valueOf(await fixture.ports.hypervisor.features('amd64'));
    const problem = 'bios-256k.bin can be read in none of its folders';
    const hypervisor = {
      ...fixture.ports.hypervisor,
      features: () => Promise.resolve(ok({ ...features, biosProblem: problem })),
    };
    const ports = { ...fixture.ports, hypervisor };
    const refusals = [
      await recreate(ports, withDisks(kept)),
      await converge(ports, upRequest(withDisks(kept), { command: 'reload' })),
      await restart(ports, stateRequest()),
    ];
    for (const refused of refusals) {
      expect(refused.ok ? [] : refused.failures).toEqual([{ reason: 'bios_missing', problem }]);
    }
    expectUntouched(fixture);
    expect((await converge(ports, upRequest(withDisks(kept)))).ok).toBe(true);
    await stop(fixture.ports, stateRequest());
    expect(reasonsOf(await start(ports, stateRequest()))).toEqual(['bios_missing']);
    const found = valueOf(await fixture.ports.images.resolve('local-mini', 'amd64'));
    const uefi = { ...fixture.ports.images, resolve: () => Promise.resolve(ok({ ...found, boot: 'uefi' })) };
    const other = lab();
    const created = await converge({ ...other.ports, hypervisor, images: uefi }, upRequest(withDisks(kept)));
    expect(reasonsOf(created)).toEqual(['tool_missing']);
  });

  test('a missing network backend and missing firmware have separate diagnostics', async () => {
    const fixture = await runningLab();
    const features = await fixture.ports.hypervisor.features('amd64');
    const image = await fixture.ports.images.resolve('local-mini', 'amd64');
    const broken = {
      ...fixture.ports,
      hypervisor: {
        ...fixture.ports.hypervisor,
        features: () => Promise.resolve(ok({ ...valueOf(features), networkUser: false, firmwares: [] })),
      },
      images: { ...fixture.ports.images, resolve: () => Promise.resolve(ok({ ...valueOf(image), boot: 'uefi' })) },
    };
    const refused = await recreate(broken, withDisks(kept));
    expect(refused.ok ? [] : refused.failures).toMatchObject([
      { reason: 'tool_missing', tool: 'QEMU user networking' },
      { reason: 'tool_missing', tool: 'UEFI firmware' },
    ]);
    expectUntouched(fixture);
  });
});
