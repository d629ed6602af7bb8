import { expect, test } from 'vitest';
import { modelPorts } from '../fakes/model-ports.ts';
import { isFull, seed } from '../setup/sampling.ts';
import { lab, valueOf } from '../unit/engine/lab.ts';
import { apply, provision, withSteps } from '../unit/engine/provision/steps-lab.ts';
import { withCrashPoints } from './crash-ports.ts';
import { createCrashTrigger } from './crash-trigger.ts';
import { cloneLab } from './model/clone-lab.ts';

/** Outside a full run, the second kill happens at a sample of the points. */
const secondStride = isFull ? 1 : 6;
const playbookRun = 'host --limit=10.10.10.10,10.10.10.11,localhost /p/site.yml';
const manifest = withSteps(
  [
    'name: all, run: x',
    'name: flaky, hosts: db, script: x.sh, retries: 1, reboot: true',
    'name: control, playbook: site.yml, run_on: control',
    'name: host, playbook: site.yml',
    'name: last, hosts: meta, copy: x, to: /x',
  ],
  { vars: 'vm_mtu: 9000' },
);
/** `flaky` fails once. */
const expectedRuns = {
  'meta all': 1,
  'db-1 all': 1,
  'db-1 flaky': 2,
  'meta control': 1,
  [playbookRun]: 1,
  'meta last': 1,
};

const cases = [
  { name: 'up', before: async () => undefined, run: (ports) => apply(ports, manifest) },
  { name: 'provision', before: (it) => apply(it.ports, withSteps([])), run: (ports) => provision(ports, manifest) },
];

/** Returns false if the command ended before the point. */
async function runUntilKilled(it, run, { point, pid }): Promise<boolean> {
  const trigger = createCrashTrigger(point);
  const ports = withCrashPoints(modelPorts(it.host, { store: it.store, pid }), trigger);
  const isKilled = await Promise.race([run(ports).then(() => false), trigger.death.then(() => true)]);
  await new Promise((resolve) => setImmediate(resolve));
  return isKilled;
}

function expectOnlySuccessesRecorded({ host, store }, label: string): void {
  for (const { name, provisioning } of Object.values(store.history.at(-1)?.nodes ?? {})) {
    for (const { step } of provisioning?.results.filter(({ status }) => status === 'done') ?? []) {
      const run = { host: playbookRun, control: 'meta control' }[step] ?? `${name} ${step}`;
      expect(host.steps.succeeded, label).toContain(run);
    }
  }
}

/** Finishes the work as a user would. Returns true if that needed a decision about the playbook on the host. */
async function finish(it, run, label: string): Promise<boolean> {
  const ports = modelPorts(it.host, { store: it.store, pid: 9 });
  let report = valueOf(await run(ports));
  const isUndecided = report.status !== 'complete';
  if (isUndecided) {
    expect(report.failures, label).toMatchObject([{ failure: { reason: 'step_outcome_unknown', step: 'host' } }]);
    valueOf(
      await provision(ports, manifest, { step: 'host', markDone: it.host.steps.succeeded.includes(playbookRun) }),
    );
    report = valueOf(await run(ports));
  }
  expect(report.status, label).toBe('complete');
  const { runs } = it.host.steps;
  const counts = Object.keys(expectedRuns).map((name) => [name, runs.filter((each) => each === name).length]);
  expect(Object.fromEntries(counts), label).toEqual(expectedRuns);
  expect(runs.slice(runs.lastIndexOf('db-1 flaky'), runs.indexOf('meta control')), label).toContain('db-1 reboot');
  return isUndecided;
}

test.each(cases)(
  '$name, killed once or twice at any point, records only successes and repeats no step',
  async (command) => {
    const begun = lab();
    await command.before(begun);
    begun.host.steps.ends.set('db-1 flaky', [{ kind: 'exit', status: 1 }]);
    let undecided = 0;
    let point = 1;
    for (; ; point += 1) {
      const killed = cloneLab(begun);
      if (!(await runUntilKilled(killed, command.run, { point, pid: 2 }))) break;
      expectOnlySuccessesRecorded(killed, `point ${point}`);
      // Only an open attempt makes recovery differ from a first run.
      const hasAttempt = Object.values(killed.store.history.at(-1)?.nodes ?? {}).some(
        (node) => node.provisioning?.attempt,
      );
      for (let second = 1 + ((seed + point) % secondStride); hasAttempt && second <= 12; second += secondStride) {
        const again = cloneLab(killed);
        await runUntilKilled(again, command.run, { point: second, pid: 3 });
        expectOnlySuccessesRecorded(again, `points ${point} and ${second}`);
        await finish(again, command.run, `points ${point} and ${second}`);
      }
      if (await finish(killed, command.run, `point ${point}`)) undecided += 1;
    }
    expect(point).toBeGreaterThan(50);
    expect(undecided).toBeGreaterThan(0);
  },
);
