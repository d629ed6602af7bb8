import { expect, test } from 'vitest';
import { fail, ok } from '../../../../src/core/errors/result.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { start } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { status } from '../../../../src/engine/inspect/status.ts';
import { warningText, warningTexts } from '../../../fakes/warning-text.ts';
import { bringUp, lab, reasonsOf, startedLab, stateRequest, stoppedLab, twoNodes, upRequest, valueOf } from '../lab.ts';

const threeNodes = `${twoNodes}    10.10.10.12: { nodename: node-2, vm_disks: [] }\n`;
const controlledBy = (address) => threeNodes.replace('vars: {', `vars: { admin_ip: ${address},`);

function documentOf(fixture) {
  const state = fixture.store.history.at(-1);
  const labRecord = state?.lab ?? null;
  return { state, lab: labRecord };
}

function uuidOf(fixture, name) {
  const record = documentOf(fixture).state.nodes[name];
  return record.uuid;
}

/** The values that the guest last received for a setup stage. */
function received(fixture, name, about) {
  const lines = fixture.host.guests.get(uuidOf(fixture, name)) ?? [];
  return lines.flatMap((line) => (line.startsWith(`# ${about} `) ? [line.slice(about.length + 3)] : []));
}

test('every guest knows its peers, the control node holds the key, and the others authorize it', async () => {
  const fixture = await startedLab(threeNodes);
  const key = documentOf(fixture).lab.controlKey;
  expect(received(fixture, 'node-1', 'names')).toEqual([
    'host 10.10.10.10 meta',
    'host 10.10.10.11 node-1',
    'host 10.10.10.12 node-2',
    'host 10.0.2.2 host.paddock.internal',
  ]);
  expect(received(fixture, 'meta', 'control').map((line) => line.split(' ').slice(0, 2))).toEqual([
    ['private', Buffer.from(`private ${key}\n`).toString('base64')],
    ['peer', 'node-1,10.10.10.11'],
    ['peer', 'node-2,10.10.10.12'],
  ]);
  expect(received(fixture, 'node-2', 'control')).toEqual([`accept ssh-ed25519 ${key}`]);
  expect(documentOf(fixture).state.nodes['node-2']?.guest).toMatchObject({
    controlKey: key,
    warnings: [],
    stages: { names: 'ok' },
  });
});

test('a changed alias and a new node reach every running guest, without a restart', async () => {
  const fixture = await startedLab(twoNodes);
  await bringUp(fixture, threeNodes.replace('nodename: node-1,', 'nodename: node-1, vm_alias: [db],'));
  expect(received(fixture, 'meta', 'names')).toEqual([
    'host 10.10.10.10 meta',
    'host 10.10.10.11 node-1 db',
    'host 10.10.10.12 node-2',
    'host 10.0.2.2 host.paddock.internal',
  ]);
  expect(fixture.host.effects.filter((effect) => /^(launch|stop|script)/u.test(effect)).toSorted()).toEqual([
    ...['launch node-2', 'script set-up meta', 'script set-up node-1', 'script set-up node-2'],
  ]);
});

test('guests outside the selection are unchanged', async () => {
  const fixture = await startedLab(twoNodes);
  const changed = twoNodes.replace('nodename: node-1,', 'nodename: node-1, vm_alias: [db],');
  valueOf(await converge(fixture.ports, upRequest(changed, { scope: ['node-1'] })));
  expect(fixture.host.effects.filter((effect) => effect.startsWith('script'))).toEqual(['script set-up node-1']);
  valueOf(await converge(fixture.ports, upRequest(changed)));
  expect(received(fixture, 'meta', 'names')).toContain('host 10.10.10.11 node-1 db');
});

test('moving the control role generates a new key', async () => {
  const fixture = await startedLab(controlledBy('10.10.10.10'));
  const before = documentOf(fixture).lab.controlKey;
  await bringUp(fixture, controlledBy('10.10.10.11'));
  const { lab: labRecord } = documentOf(fixture);
  expect(labRecord.control).toBe('node-1');
  expect(labRecord.controlKey).not.toBe(before);
  for (const name of ['meta', 'node-2'])
    expect(received(fixture, name, 'control')).toEqual([`accept ssh-ed25519 ${labRecord.controlKey}`]);
  expect(received(fixture, 'node-1', 'control')[1]).toMatch(/^peer meta,10\.10\.10\.10 /u);
  expect((await bringUp(fixture, controlledBy('10.10.10.11'))).operationId).toBeNull();
});

test('an unreachable peer reports a pending key revocation until the revocation is confirmed', async () => {
  const fixture = await startedLab(controlledBy('10.10.10.10'));
  fixture.host.failing.set('script set-up node-2', [
    { reason: 'guest_script_cut_off', node: 'node-2', script: 'set-up', detail: 'gone', connectionLost: false },
  ]);
  const report = await bringUp(fixture, controlledBy('10.10.10.11'));
  const pending = report.nodes.map(({ name, warnings }) => [name, warningTexts(warnings)]);
  expect(report.status).toBe('complete');
  expect(pending).toEqual([
    ['meta', []],
    ['node-1', []],
    ['node-2', [expect.stringContaining('setup: node node-2'), expect.stringContaining('key removal pending')]],
  ]);
  expect(valueOf(await status(fixture.ports, { scope: null })).nodes[2]?.warnings).toHaveLength(2);
  expect((await bringUp(fixture, controlledBy('10.10.10.11'))).nodes.flatMap(({ warnings }) => warnings)).toEqual([]);
});

test.each([
  { reason: 'guest_script_cut_off', node: 'node-1', script: 'set-up', detail: 'reset', connectionLost: true },
  { reason: 'guest_not_ready', node: 'node-1', waitedMs: null, lastError: 'reset' },
])('setup resumes after the guest reboots: $reason', async (lost) => {
  const fixture = lab();
  fixture.host.failing.set('script set-up node-1', [lost]);
  const report = await bringUp(fixture, twoNodes);
  expect(report.nodes.map(({ ready, warnings }) => [ready, warningTexts(warnings)])).toEqual([
    [true, []],
    [true, []],
  ]);
  expect(fixture.host.effects.filter((effect) => / node-1$/u.test(effect)).slice(-4)).toEqual([
    ...['ready node-1', 'script set-up node-1', 'ready node-1', 'script set-up node-1'],
  ]);
  expect(fixture.ports.seen.filter((event) => event.kind === 'waiting' && event.node === 'node-1')).toContainEqual(
    expect.objectContaining({ what: 'the guest, which disconnected during setup' }),
  );
});

test('setup gives up on a guest that keeps disconnecting', async () => {
  const fixture = lab();
  const lost = {
    reason: 'guest_script_cut_off',
    node: 'meta',
    script: 'set-up',
    detail: 'reset',
    connectionLost: true,
  };
  let asked = 0;
  const guest = {
    ...fixture.ports.guest,
    awaitReady: async (...wanted) => {
      asked += 1;
      const ready = await fixture.ports.guest.awaitReady(...wanted);
      return ready.ok ? ok({ ...ready.value, scriptResult: fail(lost) }) : ready;
    },
  };
  const report = valueOf(await converge({ ...fixture.ports, guest }, upRequest(twoNodes, { scope: ['meta'] })));
  expect([asked, warningTexts(report.nodes[0]?.warnings)]).toEqual([
    2,
    ['setup: node meta: the result of set-up in the guest is unknown (reset). To retry the setup, run paddock up meta'],
  ]);
});

test('destroying the control node moves the role, and peers accept only the new key', async () => {
  const fixture = await startedLab(threeNodes);
  const before = documentOf(fixture).lab.controlKey;
  valueOf(await destroy(fixture.ports, stateRequest({ scope: ['meta'] })));
  expect(documentOf(fixture).lab).toMatchObject({ control: 'node-1', controlKey: null });
  const rest = threeNodes.replace(/ {4}10\.10\.10\.10:\n(?: {6}.*\n)*/u, '');
  await bringUp(fixture, rest);
  const after = documentOf(fixture).lab.controlKey;
  expect(after).not.toBe(before);
  expect(received(fixture, 'node-2', 'control')).toEqual([`accept ssh-ed25519 ${after}`]);
  expect(received(fixture, 'node-1', 'control').map((line) => line.split(' ')[0])).toEqual(['private', 'peer']);
});

test('the applied specs keep the control role on its current node', async () => {
  const fixture = await startedLab(threeNodes);
  valueOf(await destroy(fixture.ports, stateRequest({ scope: ['meta'] })));
  valueOf(await converge(fixture.ports, upRequest(null)));
  expect(documentOf(fixture).lab.applied['node-1']?.spec.control).toBe(true);
  expect(reasonsOf(await converge(fixture.ports, upRequest(null)))).toEqual([]);
});

test('a guest that was set up for another spec is refused, and nothing is started', async () => {
  const fixture = await startedLab(twoNodes);
  const uuid = uuidOf(fixture, 'node-1');
  const lines = fixture.host.guests.get(uuid) ?? [];
  fixture.host.guests.set(
    uuid,
    lines.map((line) => (line.startsWith('spec-hash ') ? `spec-hash ${'f'.repeat(64)}` : line)),
  );
  const effects = fixture.host.effects.length;
  const refused = await converge(fixture.ports, upRequest(twoNodes));
  expect(reasonsOf(refused)).toEqual(['guest_spec_unexplained']);
  expect(fixture.host.effects).toHaveLength(effects);
});

test('start finishes an incomplete setup from the applied spec', async () => {
  const fixture = await stoppedLab(twoNodes);
  fixture.host.guests.delete(uuidOf(fixture, 'node-1'));
  fixture.host.effects.length = 0;
  valueOf(await start(fixture.ports, stateRequest()));
  expect(fixture.host.effects.filter((effect) => effect.startsWith('script'))).toEqual(['script set-up node-1']);
});

test('recreate sends the new host key to the control node, so the next up does nothing', async () => {
  const fixture = await startedLab(twoNodes);
  const before = received(fixture, 'meta', 'control');
  valueOf(await converge(fixture.ports, upRequest(twoNodes, { command: 'recreate', scope: ['node-1'], yes: true })));
  expect(received(fixture, 'node-1', 'control')).toEqual([`accept ssh-ed25519 ${documentOf(fixture).lab.controlKey}`]);
  const hostKey = documentOf(fixture).state.nodes['node-1']?.hostKey?.outputs['publicKey'];
  expect(received(fixture, 'meta', 'control')).not.toEqual(before);
  expect(received(fixture, 'meta', 'control')[1]).toBe(`peer node-1,10.10.10.11 ${hostKey}`);
  fixture.host.effects.length = 0;
  await bringUp(fixture, twoNodes);
  expect(fixture.host.effects.filter((effect) => effect.startsWith('script'))).toEqual([]);
});

test('a recreated peer is detected even if the clock was set back', async () => {
  const fixture = await startedLab(twoNodes);
  const clock = { ...fixture.ports.clock, now: () => '2025-12-30T00:00:00.000Z' };
  const back = { ...fixture.ports, clock };
  valueOf(await converge(back, upRequest(twoNodes, { command: 'recreate', scope: ['node-1'], wait: false })));
  const warningsOf = async (name) =>
    valueOf(await status(back, { scope: null }))
      .nodes.find((node) => node.name === name)
      ?.warnings.map(warningText) ?? [];
  expect(await warningsOf('meta')).toEqual([expect.stringContaining('host key update pending')]);
  valueOf(await converge(back, upRequest(twoNodes)));
  expect([await warningsOf('meta'), await warningsOf('node-1')]).toEqual([[], []]);
});

test('a setup failure in the guest produces a one-line warning with the cause', async () => {
  const fixture = lab();
  const stderr = '/run/paddock.pdkAld/script: line 7: noise\nthe marker cannot be written (Read-only file system)\n';
  const guest = {
    ...fixture.ports.guest,
    awaitReady: async (...asked) => {
      const ready = await fixture.ports.guest.awaitReady(...asked);
      return ready.ok ? ok({ ...ready.value, scriptResult: ok({ exitStatus: 1, stdout: '', stderr }) }) : ready;
    },
  };
  const report = valueOf(await converge({ ...fixture.ports, guest }, upRequest(twoNodes, { scope: ['meta'] })));
  expect(warningTexts(report.nodes[0]?.warnings)).toEqual([
    'setup failed with exit status 1: the marker cannot be written (Read-only file system)',
  ]);
});

test('a later command can make the first connection to a guest', async () => {
  const fixture = lab();
  const { signal } = new AbortController();
  const answers = async () => {
    const { nodes } = valueOf(await status(fixture.ports, { scope: null, check: { signal } }));
    return nodes.map(({ guest }) => guest?.answers);
  };
  valueOf(await converge(fixture.ports, upRequest(threeNodes, { wait: false })));
  expect(await answers()).toEqual([true, true, true]);
  valueOf(
    await converge(fixture.ports, upRequest(threeNodes, { command: 'recreate', scope: ['node-1'], wait: false })),
  );
  expect(await answers()).toEqual([true, true, true]);
});
