import { describe, expect, test } from 'vitest';
import { fail, failure } from '../../../../src/core/errors/result.ts';
import { withProvisioning } from '../../../../src/core/state/provisioning.ts';
import { stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { restoreSnapshot } from '../../../../src/operations/snapshot/restore.ts';
import { saveSnapshot } from '../../../../src/operations/snapshot/save.ts';
import { retryCommands } from '../../../../src/ui/outcomes.ts';
import { migratedFrom } from '../../../lab/state/migrated-state.ts';
import { modelPorts } from '../../../fakes/model-ports.ts';
import { lab, reasonsOf, stateRequest, valueOf } from '../lab.ts';
import { apply, planOf, provision, statuses, withSteps } from './steps-lab.ts';

const steps = ['name: a, run: one', 'name: b, hosts: db, run: two', 'name: c, run: three'];
const manifest = withSteps(steps);
const allRuns = ['meta a', 'db-1 a', 'db-1 b', 'meta c', 'db-1 c'];
const failed = { kind: 'exit', status: 3 };
const reasons = (report) => report.failures.map(({ failure }) => failure.reason);

/** A lab on which the manifest has been applied. Its list of runs starts empty. */
async function provisioned(text = manifest) {
  const it = lab();
  expect(valueOf(await apply(it.ports, text)).status).toBe('complete');
  it.host.steps.runs.length = 0;
  return { ...it, runs: it.host.steps.runs };
}

test('steps run in order, once, and a second up writes nothing', async () => {
  const it = lab();
  expect(statuses(valueOf(await apply(it.ports, manifest)))).toEqual({ a: 'done done', b: 'done', c: 'done done' });
  const versions = it.store.history.length;
  await apply(it.ports, manifest);
  expect(it.host.steps.runs).toEqual(allRuns);
  expect(it.store.history).toHaveLength(versions);
  expect(planOf(it, manifest).nodes.map(({ action }) => action)).toEqual(['none', 'none']);
});

test('a step runs without the lock, after its attempt has been committed', async () => {
  const it = lab();
  const seen = [];
  const runStep = (target, request) => {
    const { fence, nodes } = it.store.history.at(-1);
    seen.push([fence.owner, nodes[target.name].provisioning.attempt.id === request.id]);
    return it.ports.guest.runStep(target, request);
  };
  await apply({ ...it.ports, guest: { ...it.ports.guest, runStep } }, manifest);
  expect(seen).toEqual(allRuns.map(() => [null, true]));
});

describe('a failure', () => {
  test('leaves later steps pending, and the next up continues on the failed node', async () => {
    const it = lab();
    it.host.steps.ends.set('db-1 a', [failed]);
    const report = valueOf(await apply(it.ports, manifest));
    expect(statuses(report)).toEqual({ a: 'done failed', b: 'pending', c: 'pending pending' });
    expect(report).toMatchObject({
      status: 'error',
      failures: [{ node: 'db-1', failure: { step: 'a', command: { exitStatus: 3 } } }],
    });
    expect(it.host.vms.size).toBe(2);
    expect(retryCommands('up', report, { arguments: [], options: {} })).toEqual([['up']]);
    expect(retryCommands('recreate', report, { arguments: ['db'], options: {} })).toEqual([['up', 'db']]);
    await apply(it.ports, manifest);
    expect(it.host.steps.runs).toEqual(['meta a', 'db-1 a', ...allRuns.slice(1)]);
  });

  test.each([
    [2, 'complete'],
    [1, 'error'],
  ])('twice in a row with %i retries ends as %s', async (retries, status) => {
    const it = lab();
    it.host.steps.ends.set('db-1 a', [failed, { kind: 'late' }]);
    expect(valueOf(await apply(it.ports, withSteps([`name: a, hosts: db, run: x, retries: ${retries}`]))).status).toBe(
      status,
    );
    expect(it.host.steps.runs).toHaveLength(retries + 1);
  });
});

describe('an unknown outcome', () => {
  async function withUnknown() {
    const it = lab();
    it.host.steps.ends.set('db-1 b', [{ kind: 'unknown' }]);
    expect(reasons(valueOf(await apply(it.ports, manifest)))).toEqual(['step_outcome_unknown']);
    expect(reasons(valueOf(await apply(it.ports, manifest)))).toEqual(['step_outcome_unknown']);
    expect(it.host.steps.runs).toEqual(allRuns.slice(0, 3));
    return it;
  }

  test.each([
    [false, ['db-1 b', 'meta c', 'db-1 c']],
    [true, ['meta c', 'db-1 c']],
  ])('is settled only by --step, with markDone %s', async (markDone, runs) => {
    const it = await withUnknown();
    valueOf(await provision(it.ports, manifest, { step: 'b', markDone }));
    expect(valueOf(await apply(it.ports, manifest)).status).toBe('complete');
    expect(it.host.steps.runs.slice(3)).toEqual(runs);
  });
});

test('a VM that stops during a step keeps the attempt for the next up', async () => {
  const it = lab();
  const runStep = async (target, request) => {
    await it.ports.guest.runStep(target, request);
    valueOf(await stop(it.ports, stateRequest({ force: true })));
    return it.ports.guest.runStep(target, request);
  };
  const text = withSteps(['name: a, hosts: db, run: x']);
  const report = valueOf(await apply({ ...it.ports, guest: { ...it.ports.guest, runStep } }, text));
  expect([reasons(report), statuses(report)]).toEqual([['step_unfinished'], { a: 'running' }]);
  expect(report.nodes).toMatchObject([{ state: 'stopped' }, { action: 'created', state: 'stopped', ready: false }]);
  expect(statuses(valueOf(await apply(it.ports, text)))).toEqual({ a: 'done' });
  expect(it.host.steps.runs).toEqual(['db-1 a']);
});

describe('an edit', () => {
  test.each([
    ['never', 'run: edited', [], 'changed'],
    ['changed', 'run: edited', ['db-1 a'], 'done'],
    ['changed', 'run: x, env: { A: b }', ['db-1 a'], 'done'],
    ['changed', 'run: x, timeout: 5s, retries: 2', [], 'done'],
    ['always', 'run: x', ['db-1 a'], 'done'],
  ])('with rerun: %s to { %s } runs %j', async (rerun, edited, runs, status) => {
    const it = await provisioned(withSteps([`name: a, hosts: db, rerun: ${rerun}, run: x`]));
    const report = valueOf(await apply(it.ports, withSteps([`name: a, hosts: db, rerun: ${rerun}, ${edited}`])));
    expect([it.runs, statuses(report).a]).toEqual([runs, status]);
  });

  test('after a rename runs nothing', async () => {
    const it = await provisioned(withSteps(['name: a, run: x']));
    await apply(it.ports, withSteps(['name: b, run: x']));
    expect(statuses(valueOf(await apply(it.ports, withSteps(['name: b, run: y']))))).toEqual({ b: 'changed changed' });
    expect(it.runs).toEqual([]);
  });

  test('before a rename runs nothing either', async () => {
    const it = await provisioned(withSteps(['name: a, run: x']));
    await apply(it.ports, withSteps(['name: a, run: y']));
    expect(statuses(valueOf(await apply(it.ports, withSteps(['name: b, run: y']))))).toEqual({ b: 'changed changed' });
    expect(it.runs).toEqual([]);
  });

  test.each([
    ['a', []],
    ['b', ['db-1 b']],
  ])('that adds a step removed earlier under the name %s runs %j', async (name, runs) => {
    const it = await provisioned(withSteps(['name: a, hosts: db, run: x']));
    await apply(it.ports, withSteps([]));
    await apply(it.ports, withSteps([`name: ${name}, hosts: db, run: x`]));
    expect(it.runs).toEqual(runs);
  });

  test('changes the plan hash, but no spec hash or outcome', async () => {
    const it = await provisioned();
    const plans = ['four', 'five'].map((command) => planOf(it, withSteps([...steps, `name: d, run: ${command}`])));
    const nodes = (plan) => plan.nodes.map(({ outcome, desired }) => [outcome, desired.specHash]);
    expect(plans[0].planHash).not.toBe(plans[1].planHash);
    expect(nodes(plans[0])).toEqual(nodes(planOf(it, withSteps([]))));
    expect(plans[0].nodes[0]).toMatchObject({ action: 'update', next: ['up', 'meta'] });
  });
});

test('a new node gets its steps, and a playbook is limited to it', async () => {
  const list = [...steps, 'name: p, playbook: site.yml, sudo: true'];
  const it = await provisioned(withSteps(list));
  await apply(it.ports, withSteps(list, { dbNodes: 2 }));
  expect(it.runs).toEqual(['db-2 a', 'db-2 b', 'db-2 c', 'host --limit=10.10.10.12,localhost --become /p/site.yml']);
});

test('recreate lists the steps that run over a persistent disk, and runs them', async () => {
  const it = await provisioned();
  const lines = [];
  const approver = { confirm: async (question) => lines.push(...question.lines) && { kind: 'approved' } };
  await apply({ ...it.ports, approver }, manifest, { command: 'recreate', yes: false });
  expect(lines.flatMap((line) => /step (\w+) again.*\/data/u.exec(line)?.[1] ?? [])).toEqual(['a', 'c']);
  expect(it.runs).toEqual(allRuns);
});

test('a restore rewinds the record', async () => {
  const it = await provisioned(withSteps(steps.slice(0, 1)));
  const snapshot = { ...stateRequest(), name: 'base', diskOnly: false };
  valueOf(await saveSnapshot(it.ports, snapshot));
  await apply(it.ports, manifest);
  valueOf(await restoreSnapshot(it.ports, snapshot));
  expect(planOf(it, manifest).nodes[1].steps.map(({ status }) => status)).toEqual(['done', 'pending', 'pending']);
});

test.each([
  ['this release', (_before, after) => after],
  ['a release that did not rename it in the snapshot', (before) => before],
])('a step that was renamed and edited by %s stays changed after a restore', async (_release, snapshotsOf) => {
  const it = await provisioned(withSteps(['name: a, run: one']));
  const snapshot = { ...stateRequest(), name: 's', diskOnly: false };
  valueOf(await saveSnapshot(it.ports, snapshot));
  const before = it.store.history.at(-1).lab.snapshots;
  valueOf(await apply(it.ports, withSteps(['name: b, run: one'])));
  const state = it.store.history.at(-1);
  const snapshots = snapshotsOf(before, state.lab.snapshots);
  valueOf(await it.store.commit(state, migratedFrom(3, { ...state, lab: { ...state.lab, snapshots } })));
  const edited = withSteps(['name: b, run: two']);
  valueOf(await apply(it.ports, edited));
  valueOf(await restoreSnapshot(it.ports, snapshot));
  expect(statuses(valueOf(await apply(it.ports, edited)))).toEqual({ b: 'changed changed' });
  expect(it.runs).toEqual([]);
});

test.each([
  ['a new step takes the old name', ['a=1', 'b=1 a=2'], ['a']],
  ['a new step takes the old name later', ['a=1', 'b=1', 'b=1 a=2'], ['a']],
  ['an insertion renumbers the steps', ['a=1 b=2', 'a=3 b=1 c=2'], ['a']],
  ['an insertion renumbers identical steps', ['a=1 b=2 c=1', 'a=3 b=1 c=2 d=1'], ['a']],
  ['a removal renumbers the steps and is undone', ['a=1 b=2', 'a=2', 'a=1 b=2'], []],
  ['two steps swap names', ['a=1 b=2', 'b=1 a=2'], []],
  ['a new step repeats a command', ['a=1', 'b=1 a=1'], ['b']],
])('only new steps run if %s', async (_change, versions, expected) => {
  const toStep = (each) => each.replace(/(.)=(.)/u, 'name: $1, hosts: meta, run: echo $2');
  const [first, ...later] = versions.map((version) => withSteps(version.split(' ').map(toStep)));
  const it = await provisioned(first);
  for (const text of later) {
    const report = valueOf(await apply(it.ports, text));
    expect(new Set(Object.values(statuses(report)))).toEqual(new Set(['done']));
  }
  expect(it.runs).toEqual(expected.map((name) => `meta ${name}`));
});

test('a lost record repeats neither a step nor a playbook', async () => {
  const text = withSteps([...steps, 'name: p, playbook: site.yml']);
  const it = await provisioned(text);
  const state = it.store.history.at(-1);
  const forget = ([name, node]) => [name, withProvisioning(node, { results: [], isIncomplete: true })];
  valueOf(
    await it.store.commit(state, { ...state, nodes: Object.fromEntries(Object.entries(state.nodes).map(forget)) }),
  );
  const report = valueOf(await apply(modelPorts(it.host, { store: it.store, pid: 2 }), text));
  expect(statuses(report)).toMatchObject({ c: 'done done', p: 'unknown unknown' });
  expect(it.runs).toEqual([]);
});

test('a reboot follows the step and precedes the next', async () => {
  const it = lab();
  await apply(it.ports, withSteps(['name: a, hosts: db, run: x, reboot: true', 'name: b, hosts: db, run: y']));
  expect(it.host.steps.runs).toEqual(['db-1 a', 'db-1 reboot', 'db-1 b']);
});

describe('skipping', () => {
  const text = withSteps(steps, { vars: 'vm_mtu: 9000' });
  const settings = ['meta guest settings', 'db-1 guest settings'];

  test('--no-provision runs the settings, and provision runs the rest', async () => {
    const it = lab();
    expect(valueOf(await apply(it.ports, text, { provision: false })).status).toBe('complete');
    expect(it.host.steps.runs).toEqual(settings);
    valueOf(await provision(it.ports, text));
    expect(it.host.steps.runs).toEqual([...settings, ...allRuns]);
  });

  test('--no-wait runs nothing, and the steps wait until up has mounted the data disks', async () => {
    const it = lab();
    expect(valueOf(await apply(it.ports, text, { wait: false })).status).toBe('complete');
    expect(it.host.steps.runs).toEqual([]);
    expect(JSON.stringify(await provision(it.ports, text))).toContain('"reason":"disk_not_mounted"');
    expect(it.host.steps.runs).toEqual(settings);
    valueOf(await apply(it.ports, text));
    expect(it.host.steps.runs).toEqual([...settings, ...allRuns]);
  });

  test('removed settings are removed once', async () => {
    const it = await provisioned(text);
    await apply(it.ports, manifest);
    await apply(it.ports, manifest);
    expect(it.runs).toEqual(settings);
  });
});

describe('secrets and tools', () => {
  const text = withSteps(['name: a, run: x, env: { P: { from_env: PW } }', 'name: p, playbook: site.yml']);

  test('are checked before a VM is created', async () => {
    const it = lab();
    it.host.steps.hasAnsible = false;
    expect(reasonsOf(await apply(it.ports, text))).toEqual(['secret_missing', 'tool_missing']);
    expect([it.store.history, it.host.effects]).toEqual([[], []]);
  });

  test('are masked, stored nowhere, and needed only while their step is due', async () => {
    const it = lab();
    it.host.steps.secrets.set('PW', 'hunter2');
    it.host.steps.ends.set('meta a', [failed]);
    const reports = [await apply(it.ports, text), await apply(it.ports, text)];
    expect(it.host.steps.log.join('')).toContain('"P":"***"');
    expect(
      JSON.stringify([reports, it.ports.seen, it.store.history, it.host.steps.log, [...it.host.files]]),
    ).not.toContain('hunter2');
    it.host.steps.secrets.clear();
    expect(valueOf(await apply(it.ports, text)).status).toBe('complete');
  });
});

test.each([
  [{ step: 'bb' }, manifest, 'unknown_step'],
  [{ step: 'b', scope: ['meta'] }, manifest, 'unknown_step'],
  [{}, withSteps(steps, { dbNodes: 2 }), 'not_created'],
])('provision refuses %j', async (request, text, reason) => {
  const it = await provisioned();
  expect(reasonsOf(await provision(it.ports, text, request))).toEqual([reason]);
});

test.each([
  ['an edit', 'run: two, rerun: changed', apply, {}],
  ['rerun: always', 'run: one, rerun: always', apply, {}],
  ['--step', 'run: one', provision, { step: 'a' }],
])('a command is cancelled if Ctrl-C keeps the rerun for %s from starting', async (_, step, command, options) => {
  const { ports, runs } = await provisioned(withSteps(['name: a, run: one']));
  const interrupt = new AbortController();
  const runStep = async (target, request) => {
    if (request.work === 'cancel') return ports.guest.runStep(target, request);
    interrupt.abort();
    return fail(failure('interrupted', { command: 'ssh' }));
  };
  const interrupted = { ...ports, guest: { ...ports.guest, runStep } };
  const report = valueOf(
    await command(interrupted, withSteps([`name: a, ${step}`]), { ...options, signal: interrupt.signal }),
  );
  expect([report.status, reasons(report), runs]).toEqual(['cancelled', [], []]);
});
