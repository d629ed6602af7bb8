import { describe, expect, test } from 'vitest';
import { plannedSteps, stepPlanLines } from '../../../../src/ui/steps.ts';
import { lab, reasonsOf, valueOf } from '../lab.ts';
import { apply, planOf, provision, statuses, withSteps } from './steps-lab.ts';

const failed = { kind: 'exit', status: 3 };

describe('a serial step', () => {
  const manifest = (step) => withSteps([`name: a, serial: true, ${step}`, 'name: b, run: y'], { dbNodes: 2 });

  test('has one attempt at a time, in manifest order, also if the nodes are named in another', async () => {
    const it = lab();
    const text = manifest('run: x, hosts: [db-2, db-1, meta]');
    await apply(it.ports, text);
    const busy = it.store.history.map(({ nodes }) =>
      Object.values(nodes).filter((node) => node.provisioning?.attempt?.step === 'a'),
    );
    expect(Math.max(...busy.map(({ length }) => length))).toBe(1);
    expect(it.host.steps.runs.splice(0).slice(0, 3)).toEqual(['meta a', 'db-1 a', 'db-2 a']);
    await provision(it.ports, text, { step: 'a', scope: ['db-2', 'meta'] });
    expect(it.host.steps.runs).toEqual(['meta a', 'db-2 a']);
  });

  test('retries a node, stops at its failure, and continues there', async () => {
    const it = lab();
    const text = manifest('run: x, retries: 1');
    it.host.steps.ends.set('db-1 a', [failed, failed]);
    expect(statuses(valueOf(await apply(it.ports, text))).a).toBe('done failed pending');
    expect(it.host.steps.runs.splice(0)).toEqual(['meta a', 'db-1 a', 'db-1 a']);
    await apply(it.ports, text);
    expect(it.host.steps.runs).toEqual(['db-1 a', 'db-2 a', 'meta b', 'db-1 b', 'db-2 b']);
  });

  test('runs a playbook once for each node', async () => {
    const it = lab();
    await apply(it.ports, manifest('playbook: site.yml, hosts: db'));
    expect(it.host.steps.runs.slice(0, 2)).toEqual(
      [11, 12].map((octet) => `host --limit=10.10.10.${octet},localhost /p/site.yml`),
    );
  });
});

describe('added arguments', () => {
  const trial = { step: 'site', addedArguments: ['--check'] };

  test.each(['host', 'control'])('leave a playbook with run_on: %s pending, so that it still runs', async (place) => {
    const [it, text] = [lab(), withSteps([`name: site, playbook: site.yml, run_on: ${place}`])];
    await apply(it.ports, text, { provision: false });
    expect(statuses(valueOf(await provision(it.ports, text, trial)))).toEqual({ site: 'pending pending' });
    expect(it.store.history.filter(({ nodes }) => nodes.meta?.provisioning?.attempt)).toEqual([]);
    expect(statuses(valueOf(await provision(it.ports, text)))).toEqual({ site: 'done done' });
    expect(it.host.steps.runs).toHaveLength(2);
  });

  test('are refused for a command', async () => {
    const [it, text] = [lab(), withSteps(['name: site, run: x'])];
    await apply(it.ports, text, { provision: false });
    expect(reasonsOf(await provision(it.ports, text, trial))).toEqual(['usage_error']);
  });
});

describe('a manual step', () => {
  const steps = ['name: m, run: reset, manual: true, env: { T: { from_env: TOKEN } }', 'name: b, run: y'];
  const text = withSteps(steps);

  test('runs only by name, each time, and needs its secret only then', async () => {
    const it = lab();
    expect(statuses(valueOf(await apply(it.ports, text)))).toEqual({ b: 'done done' });
    await provision(it.ports, text);
    expect(it.host.steps.runs.splice(0)).toEqual(['meta b', 'db-1 b']);
    expect(planOf(it, text).nodes.map(({ action }) => action)).toEqual(['none', 'none']);
    expect(reasonsOf(await provision(it.ports, text, { step: 'm' }))).toEqual(['secret_missing']);
    it.host.steps.secrets.set('TOKEN', 'hunter2');
    expect(statuses(valueOf(await provision(it.ports, text, { step: 'm' }))).m).toBe('done done');
    await provision(it.ports, text, { step: 'm', scope: ['meta'] });
    expect(it.host.steps.runs).toEqual(['meta m', 'db-1 m', 'meta m']);
  });

  test('is neither listed nor run by recreate', async () => {
    const it = lab();
    await apply(it.ports, text);
    const lines = [];
    const approver = { confirm: async (question) => lines.push(...question.lines) && { kind: 'approved' } };
    await apply({ ...it.ports, approver }, text, { command: 'recreate', yes: false });
    expect(lines.flatMap((line) => /step (\w+) again/u.exec(line)?.[1] ?? [])).toEqual(['b']);
    expect(it.host.steps.runs).toEqual(['meta b', 'db-1 b', 'meta b', 'db-1 b']);
  });

  test.each([failed, { kind: 'unknown' }])('blocks nothing after the end %j', async (end) => {
    const it = lab();
    it.host.steps.secrets.set('TOKEN', 'hunter2');
    await apply(it.ports, text);
    it.host.steps.ends.set('meta m', [end]);
    expect(valueOf(await provision(it.ports, text, { step: 'm' })).status).toBe('error');
    expect(planOf(it, text).nodes.map(({ action }) => action)).toEqual(['none', 'none']);
    it.host.steps.runs.length = 0;
    expect(valueOf(await apply(it.ports, withSteps([...steps, 'name: c, run: z']))).status).toBe('complete');
    expect(it.host.steps.runs).toEqual(['meta c', 'db-1 c']);
  });
});

test('plan shows the options', () => {
  const text = withSteps([
    'name: a, script: s.sh, args: [a b], login: true, serial: true',
    'name: m, hosts: db, copy: f, to: g, mode: 600, owner: app, manual: true',
  ]);
  expect(stepPlanLines(plannedSteps(planOf(lab(), text)), {}).map((line) => line.trim())).toEqual([
    '> a: pending on meta, db-1; serial',
    'script: s.sh',
    'args: ["a b"]',
    'login: true',
    'm: not run on db-1; manual',
    'copy: f to g',
    'mode: 0600',
    'owner: app',
  ]);
});

describe('vm_env', () => {
  const manifest = (role = 'standby') =>
    withSteps(['name: a, run: x, rerun: changed, env: { LEVEL: step }'], {
      vars: 'vm_env: { ROLE: none, LEVEL: { from_env: UNUSED } }',
    }).replace('nodename: db-1', `$&, vm_env: { ROLE: ${role}, TOKEN: { from_env: DB_TOKEN } }`);

  test('gives each node its values, hides secrets, and an edit concerns only its node', async () => {
    const it = lab();
    const launches = [];
    const runStep = (target, request) => {
      const { variables, hasSecrets } = request.work;
      launches.push([target.name, variables.ROLE, variables.LEVEL, variables.TOKEN, hasSecrets]);
      return it.ports.guest.runStep(target, request);
    };
    const ports = { ...it.ports, guest: { ...it.ports.guest, runStep } };
    it.host.steps.secrets.set('DB_TOKEN', 'hunter2');
    await apply(ports, manifest());
    await apply(ports, manifest('primary'));
    expect(launches).toEqual([
      ['meta', 'none', 'step', undefined, false],
      ['db-1', 'standby', 'step', 'hunter2', true],
      ['db-1', 'primary', 'step', 'hunter2', true],
    ]);
    expect(it.host.steps.log.join('')).toContain('"TOKEN":"***"');
    expect(JSON.stringify([it.store.history, it.host.steps.log])).not.toContain('hunter2');
  });

  test('a missing secret stops up before any VM exists, but only for its node', async () => {
    const it = lab();
    expect(reasonsOf(await apply(it.ports, manifest()))).toEqual(['secret_missing']);
    expect(it.host.vms.size).toBe(0);
    expect(valueOf(await apply(it.ports, manifest(), { scope: ['meta'] })).status).toBe('complete');
  });
});
