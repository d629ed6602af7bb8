import { setImmediate } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { fail, failure } from '../../../../src/core/errors/result.ts';
import { pendingGuestUpdates } from '../../../../src/core/guest/pending.ts';
import { withOutputs } from '../../../../src/core/state/resources.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { createMemoryStore } from '../../../fakes/memory-store.ts';
import { modelPorts } from '../../../fakes/model-ports.ts';
import { warningText } from '../../../fakes/warning-text.ts';
import { lastState, startedLab, stateRequest, twoNodes, upRequest, valueOf } from '../lab.ts';

const threeNodes = `${twoNodes}    10.10.10.12: { nodename: node-2, vm_disks: [] }\n`;
const unreachable = [failure('guest_not_ready', { node: 'meta', waitedMs: 1, lastError: 'refused' })];

function run(fixture, changes, text = twoNodes) {
  return converge(fixture.ports, upRequest(text, changes));
}

const recreated = async (fixture, names = ['node-1'], text = twoNodes) =>
  valueOf(await run(fixture, { command: 'recreate', scope: names }, text));

const nodeOf = (fixture, name) => lastState(fixture).nodes[name];

const pendingFor = (fixture, name = 'meta') => pendingGuestUpdates(nodeOf(fixture, name), lastState(fixture));

/** The peer host keys known to the control guest, and the actual keys of those peers. */
function keys(fixture, control = 'meta') {
  const received = (fixture.host.guests.get(nodeOf(fixture, control).uuid) ?? []).filter((line) =>
    line.startsWith('# control peer'),
  );
  const peers = Object.values(lastState(fixture).nodes).filter(({ name }) => name !== control);
  const wanted = peers.map(({ name, address, hostKey }) => {
    const key = hostKey.outputs['publicKey'];
    return `# control peer ${name},${address} ${key}`;
  });
  return { received, wanted };
}

function expectIntroduced(fixture, control = 'meta') {
  const { received, wanted } = keys(fixture, control);
  expect(received).toEqual(wanted);
  expect(pendingFor(fixture, control)).toEqual([]);
}

const toldOf = (fixture, control = 'meta') =>
  fixture.host.effects.filter((effect) => effect === `script set-up ${control}`);

function listened(fixture) {
  const warnings = [];
  const emit = (event) => {
    if (event.kind === 'warning') warnings.push(`${event.node}: ${warningText(event.warning)}`);
  };
  return { lab: { ...fixture, ports: { ...fixture.ports, events: { emit } } }, warnings };
}

describe('a new or recreated peer', () => {
  test('is introduced to the control node in the last step, with no other change to that node', async () => {
    const fixture = await startedLab(twoNodes);
    const before = nodeOf(fixture, 'meta');
    const marker = fixture.host.guests.get(before.uuid)?.find((line) => line.startsWith('spec-hash'));
    const report = await recreated(fixture);
    expect(report).toMatchObject({ status: 'complete', nodes: [{ name: 'node-1', action: 'recreated' }] });
    expect(report.steps.at(-1)).toEqual({ node: 'meta', kind: 'introduce_peers', state: 'complete' });
    expectIntroduced(fixture);
    const now = nodeOf(fixture, 'meta');
    expect(now.process).toEqual(before.process);
    expect(now.guest).toEqual(before.guest);
    expect(now.guestSetup).toMatchObject({ state: 'complete' });
    expect(fixture.host.guests.get(now.uuid)).toContain(marker);
    expect(lastState(fixture).events.map(({ kind, node }) => `${kind} ${node}`)).toContain('peers.introduced meta');
    expect(valueOf(await run(fixture, {})).operationId).toBeNull();
  });

  test('resolves by name to its new address', async () => {
    const fixture = await startedLab(twoNodes);
    await recreated(fixture, ['node-1'], twoNodes.replace('10.10.10.11', '10.10.10.21'));
    const names = (fixture.host.guests.get(nodeOf(fixture, 'meta').uuid) ?? []).filter((line) =>
      line.startsWith('# names'),
    );
    expect(names).toEqual([
      '# names host 10.10.10.10 meta',
      '# names host 10.10.10.21 node-1',
      '# names host 10.0.2.2 host.paddock.internal',
    ]);
    expectIntroduced(fixture);
  });

  test('is introduced by a command that selects only that peer', async () => {
    const fixture = await startedLab(twoNodes);
    valueOf(await run(fixture, { scope: ['node-2'] }, threeNodes));
    expectIntroduced(fixture);
    expect(toldOf(fixture)).toHaveLength(1);
  });

  test('can join a one-node lab', async () => {
    const fixture = await startedLab(twoNodes.replace(/ *10\.10\.10\.11.*\n/u, ''));
    valueOf(await run(fixture, { scope: ['node-1'] }));
    expectIntroduced(fixture);
    expect(nodeOf(fixture, 'meta').guest?.controlKey).toBe(lastState(fixture).lab?.controlKey);
  });

  test('shares one introduction step with other peers', async () => {
    const fixture = await startedLab(threeNodes);
    await recreated(fixture, ['node-1', 'node-2'], threeNodes);
    expectIntroduced(fixture);
    expect(toldOf(fixture)).toHaveLength(1);
  });

  test.each([
    { role: 'keeps', control: 'meta', address: '10.10.10.10' },
    { role: 'gains', control: 'node-1', address: '10.10.10.11' },
  ])(
    'is introduced when the recreated node that $role the control role is set up before the peer keys change',
    async ({ control, address }) => {
      const fixture = await startedLab(threeNodes);
      const { hypervisor } = fixture.ports;
      const launch = async (running, ...more) => {
        while (running.node !== control && toldOf(fixture, control).length === 0) await setImmediate();
        return hypervisor.launch(running, ...more);
      };
      await recreated(
        { ...fixture, ports: { ...fixture.ports, hypervisor: { ...hypervisor, launch } } },
        null,
        threeNodes.replace('vars: {', `vars: { admin_ip: ${address},`),
      );
      expectIntroduced(fixture, control);
      expect(toldOf(fixture, control)).toHaveLength(2);
    },
  );

  test('needs no introduction step if it is the control node', async () => {
    const fixture = await startedLab(twoNodes);
    const { steps } = await recreated(fixture, ['meta']);
    expect(steps.map(({ kind }) => kind)).not.toContain('introduce_peers');
    expectIntroduced(fixture);
  });

  test('is introduced even if another peer fails', async () => {
    const fixture = await startedLab(threeNodes);
    fixture.host.failing.set('launch node-2', [failure('disk_full', { path: '/home', mountPoint: '/' })]);
    expect((await recreated(fixture, ['node-1', 'node-2'], threeNodes)).status).toBe('partial');
    expectIntroduced(fixture);
  });
});

describe('an incomplete peer introduction', () => {
  test.each(['ready meta', 'script set-up meta'])('warns if %s fails, and up completes it', async (effect) => {
    const { lab: fixture, warnings } = listened(await startedLab(twoNodes));
    fixture.host.failing.set(effect, unreachable);
    // Only a control node that misses the check is waited for.
    const guest = { ...fixture.ports.guest, check: async () => fail(...unreachable) };
    expect(await recreated({ ...fixture, ports: { ...fixture.ports, guest } })).toMatchObject({
      status: 'complete',
      failures: [],
    });
    expect(warnings).toEqual([
      expect.stringMatching(/^meta: could not update peer host keys: .*The next up will retry$/u),
    ]);
    expect(pendingFor(fixture)).toEqual(['peer_keys']);
    expect(nodeOf(fixture, 'meta').guestSetup).toMatchObject({ state: 'complete' });
    valueOf(await run(fixture, {}));
    expectIntroduced(fixture);
  });

  test('warns if the control VM has exited, and up completes it', async () => {
    const { lab: fixture, warnings } = listened(await startedLab(twoNodes));
    fixture.host.vms.delete(nodeOf(fixture, 'meta').uuid);
    expect((await recreated(fixture)).status).toBe('complete');
    expect(warnings).toEqual([expect.stringContaining('the VM is not running')]);
    valueOf(await run(fixture, {}));
    expectIntroduced(fixture);
  });

  test('is completed when the stopped control node next starts', async () => {
    const { lab: fixture, warnings } = listened(await startedLab(twoNodes));
    valueOf(await stop(fixture.ports, stateRequest({ scope: ['meta'] })));
    const { steps } = await recreated(fixture);
    expect(steps.map(({ kind }) => kind)).not.toContain('introduce_peers');
    expect(warnings).toEqual([
      'meta: the control node is stopped. It will receive the host keys of node-1 when it starts',
    ]);
    expect(pendingFor(fixture)).toEqual(['peer_keys']);
    valueOf(await start(fixture.ports, stateRequest({ scope: ['meta'] })));
    expectIntroduced(fixture);
  });

  test('is completed by up if the command did not wait for the guest', async () => {
    const fixture = await startedLab(twoNodes);
    valueOf(await run(fixture, { command: 'recreate', scope: ['node-1'], wait: false }));
    expect(pendingFor(fixture)).toEqual(['peer_keys']);
    valueOf(await run(fixture, {}));
    expectIntroduced(fixture);
  });

  test('is confirmed from the guest by up if only the state update was lost', async () => {
    const fixture = await startedLab(twoNodes);
    await recreated(fixture);
    const meta = nodeOf(fixture, 'meta');
    const guestSetup = withOutputs(meta.guestSetup, { peers: null });
    const lost = { ...lastState(fixture), nodes: { ...lastState(fixture).nodes, meta: { ...meta, guestSetup } } };
    const store = createMemoryStore({ history: [...fixture.store.history.slice(0, -1), lost] });
    const again = { host: fixture.host, store, ports: modelPorts(fixture.host, { store, pid: 2 }) };
    expect(pendingFor(again)).toEqual(['peer_keys']);
    const before = toldOf(again).length;
    valueOf(await run(again, {}));
    expectIntroduced(again);
    expect(toldOf(again)).toHaveLength(before);
  });
});

test('is skipped for a control node with an outdated key, which up replaces', async () => {
  const fixture = await startedLab(threeNodes);
  const moved = threeNodes.replace('vars: {', 'vars: { admin_ip: 10.10.10.12,');
  const late = failure('guest_script_late', { node: 'node-2', script: 'set-up', timeoutMs: 1000 });
  fixture.host.failing.set('script set-up node-2', [late]);
  valueOf(await run(fixture, {}, moved));
  const { steps } = await recreated(fixture, ['node-1'], moved);
  expect(steps.map(({ kind }) => kind)).not.toContain('introduce_peers');
  valueOf(await run(fixture, {}, moved));
  expectIntroduced(fixture, 'node-2');
});

test('a control role or name change on one node is reported once as pending for each other node', async () => {
  const { lab: fixture, warnings } = listened(await startedLab(threeNodes));
  const moved = threeNodes
    .replace('vars: {', 'vars: { admin_ip: 10.10.10.12,')
    .replace('nodename: node-2,', 'nodename: node-2, vm_alias: [db],');
  valueOf(await run(fixture, { scope: ['node-2'] }, moved));
  const pending = ['key removal pending', 'hosts file update pending'];
  const said = warnings.map((text) => text.split(': ').slice(0, 2).join(': '));
  expect(said).toEqual(['meta', 'node-1'].flatMap((name) => pending.map((text) => `${name}: ${text}`)));
  warnings.length = 0;
  valueOf(await run(fixture, { scope: ['node-2'] }, moved.replace('[db]', '[db, web]')));
  expect(warnings).toEqual([]);
  valueOf(await run(fixture, {}, moved.replace('[db]', '[db, web]')));
  expect([warnings, pendingFor(fixture), pendingFor(fixture, 'node-1')]).toEqual([[], [], []]);
});
