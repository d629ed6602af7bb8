import { expect, test } from 'vitest';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { recover } from '../../../../src/operations/inspect/recover.ts';
import { start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { modelPorts } from '../../../fakes/model-ports.ts';
import { createCrashTrigger } from '../../../crash/crash-trigger.ts';
import { withCrashPoints } from '../../../crash/crash-ports.ts';
import { bringUp, lab, oneNode, reasonsOf, startedLab, stateRequest, stoppedLab, upRequest, valueOf } from '../lab.ts';

/** Runs a command as process 2 and kills it when it first reaches `where`. */
async function killedAt(fixture, run, where) {
  const ports = modelPorts(fixture.host, { store: fixture.store, pid: 2 });
  const trigger = createCrashTrigger(null);
  const death = new Promise((resolve) => {
    const reach = (point) => {
      if (!`${point} `.startsWith(`${where} `)) return trigger.reach(point);
      resolve();
      return new Promise(() => undefined);
    };
    void run(withCrashPoints(ports, { reach }));
  });
  await death;
  return modelPorts(fixture.host, { store: fixture.store, pid: 3 });
}

function request(changes = {}) {
  return { dryRun: false, accept: false, scope: null, yes: false, signal: new AbortController().signal, ...changes };
}

function withObservation(ports, evidence) {
  let asked = 0;
  const hypervisor = { ...ports.hypervisor, observe: () => Promise.resolve(evidence((asked += 1))) };
  return { ports: { ...ports, hypervisor }, asked: () => asked };
}

const up = (ports) => converge(ports, upRequest(oneNode));
const verdictsOf = (report) =>
  valueOf(report).operations.flatMap(({ steps }) => steps.map((step) => `${step.kind} ${step.verdict}`));
const unknown = (why) => ({
  ...{ kind: 'unknown', why, qmp: 'silent', process: 'unreadable', detail: 'as told' },
});

test('recovery writes nothing if no operation was interrupted', async () => {
  const fixture = lab();
  expect(valueOf(await recover(fixture.ports, request())).operations).toEqual([]);
  await bringUp(fixture, oneNode);
  const before = fixture.store.history.length;
  expect(valueOf(await recover(fixture.ports, request())).operations).toEqual([]);
  expect(fixture.store.history).toHaveLength(before);
});

test('an existing file is detected and not created again', async () => {
  const fixture = lab();
  const ports = await killedAt(fixture, up, 'after hypervisor.createOverlay');
  fixture.host.effects.length = 0;
  expect(verdictsOf(await recover(ports, request()))).toEqual(['create_root_disk complete']);
  expect(fixture.host.effects).toEqual([]);
  valueOf(await converge(ports, upRequest(oneNode)));
  expect(fixture.host.effects.filter((effect) => effect.includes('root.qcow2'))).toEqual([]);
  expect(fixture.store.history.at(-1)?.events.filter(({ kind }) => kind === 'operation.lost')).toHaveLength(1);
});

test('up rolls back an invalid file from an uncommitted creation in a separate step', async () => {
  const fixture = lab();
  const ports = await killedAt(fixture, up, 'after hypervisor.createOverlay');
  const [file = ''] = [...fixture.host.files.keys()].filter((name) => name.endsWith('root.qcow2'));
  const whole = JSON.parse(fixture.host.files.get(file) ?? '{}');
  fixture.host.files.set(file, JSON.stringify({ ...whole, virtualSizeBytes: 7 }));
  expect(verdictsOf(await recover(ports, request()))).toEqual(['create_root_disk rollback_due']);
  const done = valueOf(await converge(ports, upRequest(oneNode)));
  expect(done.steps.map(({ kind }) => kind)).toContain('remove_root_disk');
  expect(JSON.parse(fixture.host.files.get(file) ?? '{}')).toMatchObject(whole);
});

test('a VM that was launched is adopted, and up continues it with the same process', async () => {
  const fixture = lab();
  const ports = await killedAt(fixture, up, 'after hypervisor.launch');
  const [vm] = fixture.host.vms.values();
  expect(verdictsOf(await recover(ports, request()))).toEqual(['start_vm adopt']);
  const [record] = Object.values(fixture.store.history.at(-1)?.nodes ?? {});
  expect(record).toMatchObject({ phase: 'creating', process: vm?.identity });
  fixture.host.effects.length = 0;
  valueOf(await converge(ports, upRequest(oneNode)));
  expect(fixture.host.effects.filter((effect) => /^(?:cont|launch) /u.test(effect))).toEqual(['cont meta']);
});

test('a dry run gives the same verdicts without writing, and reports a live owner', async () => {
  const fixture = lab();
  const ports = await killedAt(fixture, up, 'after hypervisor.launch');
  const before = fixture.store.history.length;
  expect(verdictsOf(await recover(ports, request({ dryRun: true })))).toEqual(['start_vm adopt']);
  const living = { ...ports, processes: { ...ports.processes, checkLiveness: () => 'alive' } };
  expect(verdictsOf(await recover(living, request({ dryRun: true })))).toEqual(['start_vm resolved']);
  expect(fixture.store.history).toHaveLength(before);
});

test('a claimed step is marked lost without a probe', async () => {
  const fixture = await startedLab(oneNode);
  const ports = await killedAt(fixture, (each) => stop(each, stateRequest()), 'before hypervisor.stop');
  const newest = fixture.store.history.at(-1);
  const steps = newest?.operation?.steps.map((step) => ({ ...step, state: 'claimed' })) ?? [];
  valueOf(await fixture.store.commit(newest, { ...newest, operation: { ...newest.operation, steps } }));
  const watched = withObservation(ports, () => unknown('probe_unavailable'));
  expect(verdictsOf(await recover(watched.ports, request()))).toEqual(['stop_vm lost']);
  expect(watched.asked()).toBe(0);
});

test('a failing probe is tried three times, and its verdict is stored', async () => {
  const fixture = await startedLab(oneNode);
  const dead = await killedAt(fixture, (each) => stop(each, stateRequest()), 'before hypervisor.stop');
  const watched = withObservation(dead, () => unknown('probe_unavailable'));
  expect(verdictsOf(await recover(watched.ports, request()))).toEqual(['stop_vm retry']);
  expect(watched.asked()).toBe(3);
  const kept = fixture.store.history.at(-1);
  expect(kept?.events.at(-1)).toMatchObject({ kind: 'step.retry', node: 'meta' });
  expect(kept?.operation?.steps[0]?.state).toBe('running');
  // A repeated verdict is stored only once.
  await recover(watched.ports, request());
  expect(fixture.store.history.at(-1)?.events.filter(({ kind }) => kind === 'step.retry')).toHaveLength(1);
  expect(reasonsOf(await start(watched.ports, stateRequest()))).toEqual(['recovery_undecided']);
});

test('only stop finishes an interrupted stop whose VM is still running', async () => {
  const fixture = await startedLab(oneNode);
  const ports = await killedAt(fixture, (each) => stop(each, stateRequest()), 'before hypervisor.stop');
  expect(verdictsOf(await recover(ports, request()))).toEqual(['stop_vm retry']);
  expect(reasonsOf(await converge(ports, upRequest(oneNode)))).toEqual(['operation_interrupted']);
  expect(valueOf(await stop(ports, stateRequest())).status).toBe('complete');
  expect(fixture.store.archived.map(({ command, status }) => `${command} ${status}`)).toContain('stop superseded');
});

test('a step that needs manual review stays open until the user accepts it', async () => {
  const fixture = lab();
  const dead = await killedAt(fixture, up, 'after hypervisor.launch');
  const { ports } = withObservation(dead, () => unknown('identity_unverifiable'));
  expect(verdictsOf(await recover(ports, request()))).toEqual(['start_vm manual']);
  expect(reasonsOf(await destroy(ports, stateRequest()))).toEqual(['recovery_undecided']);
  const mistyped = await recover(ports, request({ accept: true, scope: ['mets'] }));
  expect(mistyped).toMatchObject({ failures: [{ reason: 'unknown_node', name: 'mets', nearest: 'meta' }] });
  expect(fixture.store.history.at(-1)?.operation?.steps.some(({ state }) => state === 'running')).toBe(true);
  expect(verdictsOf(await recover(ports, request({ accept: true, scope: null })))).toEqual(['start_vm lost']);
  const newest = fixture.store.history.at(-1);
  expect(newest?.operation).toBeNull();
  expect(newest?.nodes['meta']?.process).toBeNull();
  expect(newest?.events.map(({ kind }) => kind)).toContain('step.accepted');
});

test('taking over from an owner of unknown liveness requires confirmation', async () => {
  const fixture = lab();
  const dead = await killedAt(fixture, up, 'after hypervisor.launch');
  const ports = { ...dead, processes: { ...dead.processes, checkLiveness: () => 'unverifiable' } };
  expect(reasonsOf(await recover(ports, request()))).toEqual(['owner_unverifiable']);
  expect(valueOf(await recover(ports, request({ accept: true, scope: null }))).operations).toHaveLength(1);
});

test('evidence is gathered again if the state changes during the probe', async () => {
  const fixture = lab();
  const dead = await killedAt(fixture, up, 'after hypervisor.launch');
  const [uuid] = fixture.host.vms.keys();
  // Another writer changes the node during the first probe.
  const watched = withObservation(dead, (asked) => {
    const newest = fixture.store.history.at(-1);
    const record = newest?.nodes['meta'];
    if (asked === 1 && newest !== undefined && record !== undefined) {
      void fixture.store.commit(newest, { ...newest, nodes: { meta: { ...record, sshPort: 4242 } } });
    }
    const pid = uuid === undefined ? null : (fixture.host.vms.get(uuid)?.identity.pid ?? null);
    return { kind: 'running', qmp: 'ours', process: 'ours', paused: true, pid };
  });
  expect(verdictsOf(await recover(watched.ports, request()))).toEqual(['start_vm adopt']);
  expect(watched.asked()).toBe(2);
  expect(fixture.store.history.at(-1)?.nodes['meta']?.sshPort).toBe(4242);
});

test('state that changes during every probe is left for the next recovery', async () => {
  const fixture = lab();
  const dead = await killedAt(fixture, up, 'after hypervisor.launch');
  const asked = () => fixture.store.history.at(-1)?.nodes['meta']?.sshPort ?? 0;
  const watched = withObservation(dead, (count) => {
    const newest = fixture.store.history.at(-1);
    const record = newest?.nodes['meta'];
    if (count <= 3 && newest !== undefined && record !== undefined) {
      void fixture.store.commit(newest, { ...newest, nodes: { meta: { ...record, sshPort: 4000 + count } } });
    }
    return { kind: 'not_running', why: 'process_gone', qmp: 'no_listener', process: 'absent' };
  });
  expect(reasonsOf(await recover(watched.ports, request()))).toEqual(['state_stale']);
  expect([watched.asked(), asked()]).toEqual([3, 4003]);
  const left = fixture.store.history.at(-1);
  expect(left?.operation?.steps.find(({ action }) => action.kind === 'start_vm')?.state).toBe('running');
  expect(left?.fence.owner).toBeNull();
  expect(verdictsOf(await recover(watched.ports, request()))).toEqual(['start_vm lost']);
});

test('recovery has no effects other than state commits', async () => {
  const fixture = lab();
  const dead = await killedAt(fixture, up, 'after hypervisor.launch');
  fixture.host.effects.length = 0;
  const done = [];
  const watched = withCrashPoints(dead, { reach: (point) => Promise.resolve(void done.push(point)) });
  await recover(watched, request());
  expect(fixture.host.effects).toEqual([]);
  expect([...new Set(done.map((point) => point.replace(/^\w+ /u, '')))].sort()).toEqual([
    'store.archive',
    'store.commit',
  ]);
});

test('a start that died before its guest was ready waits for the guest when it is run again', async () => {
  const fixture = await stoppedLab(oneNode);
  const ports = await killedAt(fixture, (each) => start(each, stateRequest()), 'after hypervisor.cont');
  const report = valueOf(await start(ports, stateRequest()));
  expect(report.steps.map(({ kind, state }) => `${kind} ${state}`)).toEqual(['set_up_guest complete']);
  expect(report.nodes[0]).toMatchObject({ ready: true });
});
