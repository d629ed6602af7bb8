import { expect, test } from 'vitest';
import { isRelease } from '../setup/sampling.ts';
import { lab, valueOf } from '../unit/engine/lab.ts';
import { apply, provision, withSteps } from '../unit/engine/provision/steps-lab.ts';
import { killedLabs } from './model/killed-labs.ts';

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
  const { ports } = it;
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
    // A larger stride could miss the playbook on the host.
    for await (const { killed, at, label } of killedLabs(begun, command.run, { stride: 3, minPoints: 50 })) {
      expectOnlySuccessesRecorded(killed, label);
      // Only an open attempt makes recovery differ from a first run.
      const hasAttempt = Object.values(killed.store.history.at(-1)?.nodes ?? {}).some(
        (node) => node.provisioning?.attempt,
      );
      const isKilledAgain = hasAttempt && (isRelease || at % 2 === 0);
      const secondKills = isKilledAgain
        ? killedLabs(killed, command.run, { lastPoint: 12, stride: 11, offset: at })
        : [];
      for await (const second of secondKills) {
        expectOnlySuccessesRecorded(second.killed, `${label}, then ${second.label}`);
        await finish(second.killed, command.run, `${label}, then ${second.label}`);
      }
      if (await finish(killed, command.run, label)) undecided += 1;
    }
    expect(undecided).toBeGreaterThan(0);
  },
);
