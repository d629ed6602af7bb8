import { describe, expect, test } from 'vitest';
import { cliAfter, copyOf } from '../../cli/model-cli.ts';
import { releaseTest } from '../../../setup/tiers.ts';
import { plainNodes } from '../lab.ts';

const manifest = (words = '') => plainNodes(2).replace('vm_disks: []', `$&${words}`);

const labOf = () => cliAfter(manifest(), 'up');

async function recovered(cli) {
  const { answer } = await cli.run('recover');
  const { operations } = answer;
  return operations.flatMap(({ steps }) => steps);
}

const nodeOf = (cli, name) => cli.state()?.nodes[name];
const pids = (cli) => new Map([...cli.host.vms].map(([uuid, { identity }]) => [uuid, identity.pid]));

/** Runs the suggestions from `recover` and expects an empty plan, unless the whole lab must be recreated. */
async function follow(cli, steps) {
  for (const next of new Set(steps.flatMap((step) => step.next ?? []))) {
    const line = next.startsWith('paddock recreate') ? `${next} --yes` : next;
    expect(await cli.run(line), line).toMatchObject({ exit: 0 });
  }
}

describe('recover suggests the least destructive command that finishes the operation', () => {
  test('suggests up once the replacement is active, keeping its root disk', async () => {
    for (const where of ['before guest.awaitReady', 'before nodeFiles.removeFile']) {
      const cli = await labOf();
      const was = nodeOf(cli, 'node-1')?.uuid;
      expect(await cli.killedAt('recreate node-1 --yes', where)).not.toBeNull();
      const before = pids(cli);
      const steps = await recovered(cli);
      const made = nodeOf(cli, 'node-1')?.uuid;
      expect(made, where).not.toBe(was);
      for (const { next } of steps) if (next !== null) expect(next, where).toBe('paddock up node-1');
      await follow(cli, steps);
      expect(await cli.run('up node-1')).toMatchObject({ exit: 0 });
      expect(nodeOf(cli, 'node-1')?.uuid, where).toBe(made);
      expect(pids(cli).get(made ?? ''), where).toBe(before.get(made ?? ''));
      expect((await cli.run('plan --exit-code')).exit, where).toBe(0);
    }
  });

  test('suggests recreating the whole lab after an envelope change', async () => {
    const cli = await labOf();
    cli.manifests.set('paddock.yml', manifest(', node_admin_username: ops'));
    await cli.killedAt('recreate --yes', 'before hypervisor.launch');
    const steps = await recovered(cli);
    expect(new Set(steps.flatMap(({ next }) => next ?? []))).toEqual(new Set(['paddock recreate']));
    await follow(cli, steps);
    expect((await cli.run('plan --exit-code')).exit).toBe(0);
  });

  test.each([
    ['reload node-1', 'paddock up node-1'],
    ['restart node-1', 'paddock start node-1'],
  ])('%s killed after the VM stopped does not stop it again', async (line, advised) => {
    const cli = await labOf();
    await cli.killedAt(line, 'after hypervisor.launch');
    const steps = await recovered(cli);
    expect(steps.map(({ next }) => next)).toEqual([advised]);
    const before = pids(cli);
    await follow(cli, steps);
    expect(pids(cli)).toEqual(before);
    expect((await cli.run('plan --exit-code')).exit).toBe(0);
  });

  test.each([
    ['reload node-1', 'paddock reload node-1'],
    ['restart node-1', 'paddock restart node-1'],
  ])('%s killed before the VM stopped is suggested again', async (line, advised) => {
    const cli = await labOf();
    await cli.killedAt(line, 'before hypervisor.stop');
    const steps = await recovered(cli);
    expect(steps.map(({ next }) => next)).toEqual([advised]);
    await follow(cli, steps);
    expect((await cli.run('plan --exit-code')).exit).toBe(0);
  });
});

releaseTest('the suggested commands finish a recreate killed at any point', async () => {
  const whole = await labOf();
  for (let point = 1; ; point += 3) {
    const cli = await copyOf(whole);
    const where = await cli.killedAt('recreate node-1 --yes', point);
    if (where === null) break;
    await follow(cli, await recovered(cli));
    const planned = await cli.run('plan --exit-code');
    // Unclaimed steps have no verdict and therefore no suggestion. The plan lists the remaining work.
    const left = planned.answer.nodes ?? [];
    for (const { next } of left) {
      if (next !== null)
        expect(await cli.run(`${next} --yes`.replace(/^(paddock up .*) --yes$/u, '$1')), where).toMatchObject({
          exit: 0,
        });
    }
    expect((await cli.run('plan --exit-code')).exit, where).toBe(0);
  }
});

describe('suggestions for an unreachable node finish its interrupted operation', () => {
  const doors = ['exec node-1 true', 'cp node-1:/etc/hostname /tmp/x'];

  async function advised(cli) {
    const nexts = await Promise.all(doors.map(async (line) => (await cli.run(line)).answer));
    for (const answer of nexts) expect(answer).toMatchObject({ reason: 'vm_not_running' });
    return [...new Set(nexts.flatMap(({ next }) => next ?? []))];
  }

  test('suggests start for a stopped node', async () => {
    const cli = await labOf();
    await cli.run('stop node-1');
    expect(await advised(cli)).toEqual(['paddock start node-1']);
  });

  test.each([
    ['destroy node-1 --yes', 'before nodeFiles.removeFile', 'paddock destroy node-1'],
    ['recreate node-1 --yes', 'before hypervisor.launch', 'paddock recreate node-1'],
  ])('%s was killed %s: %s', async (line, where, next) => {
    const cli = await labOf();
    expect(await cli.killedAt(line, where)).not.toBeNull();
    expect(await advised(cli)).toEqual([next]);
    expect(await cli.run(`${next} --yes`)).toMatchObject({ exit: 0 });
  });

  test('suggests up after an interrupted creation', async () => {
    const cli = await labOf();
    cli.manifests.set('paddock.yml', manifest());
    await cli.run('destroy node-1 --yes');
    expect(await cli.killedAt('up', 'before hypervisor.launch')).not.toBeNull();
    expect(await advised(cli)).toEqual(['paddock up node-1']);
    expect(await cli.run('up node-1')).toMatchObject({ exit: 0 });
  });
});

describe('suggestions repeat the options stored with the operation', () => {
  const disk = manifest().replace('vm_disks: []', 'vm_disks: [{ path: /keep, size: 1GiB, persistent: true }]');

  async function killedWith(line, where, was = '') {
    const cli = await cliAfter(disk, 'up');
    if (was !== '') expect(await cli.run(was)).toMatchObject({ exit: 0 });
    expect(await cli.killedAt(line, where), line).not.toBeNull();
    return cli;
  }

  test.each([
    ['destroy --yes --delete-persistent', 'before nodeFiles.removeFile', '', 'destroy --delete-persistent'],
    ['stop --force node-1', 'before hypervisor.stop', '', 'stop --force node-1'],
    ['recreate --yes --no-wait node-1', 'before hypervisor.launch', '', 'recreate --no-wait node-1'],
    ['up --no-wait --rollback node-1', 'before hypervisor.launch', 'stop', 'up --rollback --no-wait node-1'],
    ['reload --no-wait node-1', 'after hypervisor.launch', '', 'up --no-wait node-1'],
  ])('%s', async (line, where, was, advised) => {
    const cli = await killedWith(line, where, was);
    const home = cli.state()?.operation?.id ?? '';
    const steps = await recovered(cli);
    expect(new Set(steps.flatMap(({ next }) => next ?? []))).toEqual(new Set([`paddock ${advised}`]));
    const shown = (await cli.run(`history show ${home}`)).answer;
    const [verb = ''] = line.split(' ');
    const again = verb === 'reload' ? 'reload --no-wait node-1' : advised;
    expect(shown.again.replace(/ -f \S+/u, '')).toBe(`paddock ${again}`);
  });

  test('the suggested command also deletes persistent disks if that was requested', async () => {
    const cli = await killedWith('destroy --yes --delete-persistent', 'before nodeFiles.removeFile');
    const steps = await recovered(cli);
    const [next = ''] = steps.flatMap((step) => step.next ?? []);
    expect(await cli.run(`${next} --yes`)).toMatchObject({ exit: 0 });
    expect([...cli.host.files.keys()].filter((file) => file.includes('/disks/'))).toEqual([]);
    expect(cli.state()?.retained).toEqual([]);
  });
});

test('recreate keeps its original scope', async () => {
  const cli = await labOf();
  for (const [line, again] of [
    ['recreate --yes', 'paddock recreate'],
    ['recreate --yes node-1', 'paddock recreate node-1'],
  ]) {
    const { answer } = await cli.run(line);
    const { operationId } = answer;
    const shown = (await cli.run(`history show ${operationId}`)).answer;
    expect(shown.again.replace(/ -f \S+/u, '')).toBe(again);
  }
});

test('resize keeps --restart', async () => {
  const cli = await labOf();
  cli.manifests.set('paddock.yml', manifest().replace('vm_cpu: 1', 'vm_cpu: 2'));
  expect(await cli.killedAt('resize --restart node-1', 'before hypervisor.launch')).not.toBeNull();
  const steps = await recovered(cli);
  expect(new Set(steps.flatMap(({ next }) => next ?? []))).toEqual(new Set(['paddock resize --restart node-1']));
});
