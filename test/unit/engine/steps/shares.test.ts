import { describe, expect, it } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { restart, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { status } from '../../../../src/engine/inspect/status.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { warningTexts } from '../../../fakes/warning-text.ts';
import { bringUp, lab, oneNode, reasonsOf, stateRequest, twoNodes, upRequest, valueOf } from '../lab.ts';
import { modelLabHome, modelUserHome } from '../../../fakes/model-paths.ts';

const shares = 'vm_shares: [{ host: /srv/a, guest: /a }, { host: /srv/b, guest: /b, readonly: false }]';
const sharing = oneNode.replace('nodename: meta', `nodename: meta\n      ${shares}`);
const two = twoNodes.replace('nodename: meta', `nodename: meta\n      ${shares}`);

function world(...folders) {
  const fixture = lab();
  for (const folder of folders) fixture.host.files.set(folder, 'folder');
  return fixture;
}

function served({ host }) {
  return [...host.files].flatMap(([file, source]) => (/\.fs\d$/u.test(file) ? [source] : []));
}

it('each share has a server that listens before QEMU starts', async () => {
  const fixture = world('/srv/a', '/srv/b');
  await bringUp(fixture, sharing);
  const order = fixture.host.effects.filter((effect) => /^(?:serve|launch) /u.test(effect));
  expect(order).toEqual(['serve /srv/a readonly', 'serve /srv/b writable', 'launch meta']);
  const resource = fixture.store.history.at(-1)?.nodes['meta']?.shareServers;
  expect(resource).toMatchObject({ state: 'complete' });
  expect(JSON.parse(String(resource?.outputs['server1']))).toMatchObject({ bootId: 'boot' });
});

it('share servers stop and start with the VM', async () => {
  const fixture = world('/srv/a', '/srv/b');
  await bringUp(fixture, sharing);
  valueOf(await stop(fixture.ports, stateRequest()));
  expect(served(fixture)).toEqual([]);
  await bringUp(fixture, sharing);
  expect(served(fixture)).toEqual(['/srv/a', '/srv/b']);
  valueOf(await destroy(fixture.ports, stateRequest()));
  expect(served(fixture)).toEqual([]);
});

it('a missing directory is not created, and fails only its node before QEMU starts', async () => {
  const fixture = world('/srv/a');
  const report = valueOf(await converge(fixture.ports, upRequest(two)));
  expect(report.status).toBe('partial');
  expect(report.failures.map(({ node, failure }) => [node, failure.reason])).toEqual([['meta', 'share_source']]);
  expect(fixture.host.effects).toContain('launch node-1');
  expect(fixture.host.effects).not.toContain('launch meta');
  expect(served(fixture)).toEqual([]);
  fixture.host.files.set('/srv/b', 'folder');
  expect(await bringUp(fixture, two)).toMatchObject({ status: 'complete' });
  expect(served(fixture)).toEqual(['/srv/a', '/srv/b']);
});

it('a misspelled directory leaves no partial node, so correcting the path is enough', async () => {
  const fixture = world('/srv/a', '/srv/b');
  const { nodes } = valueOf(await converge(fixture.ports, upRequest(two.replace('/srv/b', '/srv/typo'))));
  expect(nodes.map(({ state }) => state)).toEqual(['destroyed', 'running']);
  expect([...fixture.host.files.keys()].filter((path) => path.includes('meta'))).toEqual([]);
  expect(await bringUp(fixture, two)).toMatchObject({ status: 'complete' });
});

it.each([
  [
    modelUserHome,
    `${modelLabHome}. Paddock's own directories cannot be shared, even read-only. Share a directory beside it, or set PADDOCK_HOME and PADDOCK_CACHE outside the share`,
  ],
  ['/srv/a/x', 'the share /srv/a of meta. Shares can overlap only if both are read-only'],
])('a share of %s is refused with a reason', async (source, why) => {
  const fixture = world('/srv/a', '/srv/b');
  const refused = await converge(fixture.ports, upRequest(sharing.replace('/srv/b', source)));
  const said = refused.ok ? [] : refused.failures.map((each) => describeFailure(each).message);
  expect(said).toEqual([`node meta: share ${source} overlaps with ${why}`]);
});

it('the error for a moved directory names the command that applies the new path', async () => {
  const fixture = world('/srv/a', '/srv/b');
  await bringUp(fixture, sharing);
  fixture.host.files.delete('/srv/b');
  const refused = await converge(fixture.ports, upRequest(sharing, { command: 'reload' }));
  expect(describeFailure(refused.failures[0]).message).toContain('reload --shares');
});

it('a VM is not stopped if a missing directory would prevent its restart', async () => {
  const fixture = world('/srv/a', '/srv/b');
  await bringUp(fixture, sharing);
  fixture.host.files.delete('/srv/b');
  const before = fixture.host.effects.length;
  expect(reasonsOf(await converge(fixture.ports, upRequest(sharing, { command: 'reload' })))).toEqual(['share_source']);
  expect(fixture.host.effects).toHaveLength(before);
});

it('an exited share server is reported with a remedy, and up leaves the VM running', async () => {
  const fixture = world('/srv/a', '/srv/b');
  await bringUp(fixture, sharing);
  for (const file of [...fixture.host.files.keys()].filter((each) => each.endsWith('.fs1')))
    fixture.host.files.delete(file);
  const seen = valueOf(await status(fixture.ports, { scope: null }));
  const warnings = [
    'share /b: its server on the host has exited, so access from the guest hangs. To restore it, run paddock restart meta',
  ];
  expect(warningTexts(seen.nodes[0]?.warnings)).toEqual(warnings);
  const before = fixture.host.effects.length;
  expect(warningTexts((await bringUp(fixture, sharing)).nodes[0]?.warnings)).toEqual(warnings);
  expect(fixture.host.effects.slice(before).filter((effect) => /^(?:serve|launch|stop|cont) /u.test(effect))).toEqual(
    [],
  );
});

it('guest setup skips a share without a server until after a restart', async () => {
  const fixture = world('/srv/a', '/srv/b');
  await bringUp(fixture, sharing);
  const stagesOf = () => fixture.store.history.at(-1)?.nodes['meta']?.guest?.stages;
  for (const [uuid, lines] of fixture.host.guests) {
    fixture.host.guests.set(
      uuid,
      lines.filter((line) => !line.startsWith('stage shares ')),
    );
  }
  for (const file of [...fixture.host.files.keys()].filter((each) => each.endsWith('.fs1')))
    fixture.host.files.delete(file);
  await bringUp(fixture, sharing);
  expect(stagesOf()).not.toHaveProperty('shares');
  valueOf(await restart(fixture.ports, stateRequest()));
  expect(stagesOf()).toMatchObject({ shares: 'ok' });
});

it.each([
  ['before its server starts', 1],
  ['while its server starts', 2],
])('does not serve a directory that was replaced %s', async (_when, probes) => {
  const fixture = world('/srv/a', '/srv/b');
  let seen = 0;
  const nodeFiles = {
    ...fixture.ports.nodeFiles,
    probeShare: async (source) => {
      const look = await fixture.ports.nodeFiles.probeShare(source);
      if (source !== '/srv/b') return look;
      seen += 1;
      return seen > probes ? { problem: null, identity: 'another' } : look;
    },
  };
  const report = valueOf(await converge({ ...fixture.ports, nodeFiles }, upRequest(sharing)));
  expect(report.failures.map(({ failure }) => failure)).toMatchObject([
    { reason: 'share_source', source: '/srv/b', problem: 'was replaced by another directory after it was checked' },
  ]);
  expect(served(fixture)).toEqual([]);
  expect(fixture.host.effects).not.toContain('launch meta');
});

describe('without virtiofsd', () => {
  const missing = failure('tool_missing', { tool: 'virtiofsd', packages: 'virtiofsd' });
  /** A lab without virtiofsd whose guest kernel supports the given transports. Null means unknown. */
  function without({ nineP, ways }) {
    const fixture = world('/srv/a', '/srv/b');
    const { hypervisor, images } = fixture.ports;
    const ports = {
      ...fixture.ports,
      shareServers: { ...fixture.ports.shareServers, find: () => Promise.resolve(fail(missing)) },
      hypervisor: {
        ...hypervisor,
        features: async (arch) => {
          const found = await hypervisor.features(arch);
          return found.ok ? ok({ ...found.value, nineP }) : found;
        },
      },
      images: {
        ...images,
        resolve: async (selector, arch) => {
          const found = await images.resolve(selector, arch);
          return found.ok ? ok({ ...found.value, shareTransports: ways }) : found;
        },
      },
    };
    return { ...fixture, ports };
  }

  it.each([{ ways: null }, { ways: ['virtiofs', '9p'] }])(
    'uses 9p if the kernel may support it ($ways), and reports no missing server',
    async ({ ways }) => {
      const fixture = without({ nineP: true, ways });
      expect((await bringUp(fixture, sharing)).nodes[0]?.warnings).toEqual([]);
      expect(served(fixture)).toEqual([]);
      const resource = fixture.store.history.at(-1)?.nodes['meta']?.shareServers;
      expect(resource).toMatchObject({ state: 'complete', outputs: { transport: '9p' } });
      expect(valueOf(await status(fixture.ports, { scope: null })).nodes[0]?.warnings).toEqual([]);
    },
  );

  it('refuses a kernel without 9p before any change, with a reason for each transport', async () => {
    const fixture = without({ nineP: true, ways: ['virtiofs'] });
    const refused = await converge(fixture.ports, upRequest(sharing));
    expect(refused).toMatchObject({
      ok: false,
      failures: [
        { reason: 'share_no_way', node: 'meta', problem: describeFailure(missing).message, next: [['setup']] },
      ],
    });
    expect(fixture.host.effects).toEqual([]);
  });

  it('gives a kernel without virtiofs 9p even if virtiofsd is installed, and refuses it if QEMU has no 9p', async () => {
    const { find } = world().ports.shareServers;
    const bionic = sharing.replace('nodename: meta', 'nodename: meta\n      vm_image: u18');
    const [usable, unusable] = [true, false].map((nineP) => {
      const fixture = without({ nineP, ways: ['9p'] });
      return { ...fixture, ports: { ...fixture.ports, shareServers: { ...fixture.ports.shareServers, find } } };
    });
    // The model host has no UEFI firmware, which its cached images do not need.
    for (const { ports } of [usable, unusable]) await ports.images.ensure('u18', 'amd64', { onProgress: () => {} });
    await bringUp(usable, bionic);
    expect(usable.store.history.at(-1)?.nodes['meta']?.shareServers?.outputs).toMatchObject({ transport: '9p' });
    expect(reasonsOf(await converge(unusable.ports, upRequest(bionic)))).toEqual(['share_needs_9p']);
    expect(unusable.host.effects).toEqual([]);
  });

  it('reports the virtiofs requirement if QEMU has no 9p', async () => {
    const fixture = without({ nineP: false, ways: null });
    expect(reasonsOf(await converge(fixture.ports, upRequest(sharing)))).toEqual(['tool_missing']);
    expect(fixture.host.effects).toEqual([]);
  });

  it('returns to virtiofs at the first start after virtiofsd is installed', async () => {
    const fixture = without({ nineP: true, ways: null });
    await bringUp(fixture, sharing);
    const { find } = world().ports.shareServers;
    const ports = { ...fixture.ports, shareServers: { ...fixture.ports.shareServers, find } };
    valueOf(await restart(ports, stateRequest()));
    expect(served(fixture)).toEqual(['/srv/a', '/srv/b']);
  });
});
