import { describe, expect, it } from 'vitest';
import { fail, failure, ok } from '../../src/core/errors/result.ts';
import { pendingGuestUpdates } from '../../src/core/guest/pending.ts';
import { modelCli } from '../unit/cli/model-cli.ts';
import { oneNode, twoNodes } from '../unit/engine/lab.ts';
import { killedClis } from './model/killed-clis.ts';

async function labAfter(commands: string[], manifest = oneNode) {
  const lab = watchGuests(modelCli());
  lab.cli.manifests.set('paddock.yml', manifest);
  for (const command of ['up', ...commands]) await lab.run(command);
  Object.assign(lab.log, { seeds: [], logins: 0 });
  return lab;
}

/** Yields the lab after each kill of `load` that leaves a new VM. */
async function* killedWithNewVm(save: string, load: string) {
  const { cli: begun } = await labAfter([save]);
  const [original] = begun.host.vms.values();
  for await (const { cli, point } of killedClis(begun, load)) {
    const [vm] = cli.host.vms.values();
    if (vm !== undefined && vm.identity.pid !== original?.identity.pid) yield { ...watchGuests(cli), vm, point };
  }
}

/** Logs the seeds and clock changes that reach the guests. `guests` overrides what they report. */
function watchGuests(cli) {
  const guests = { clockAheadSeconds: 0, bootId: 'first' };
  const log = { seeds: [], clockSteps: 0, logins: 0 };
  const record = (script, stdin = '') => {
    log.seeds.push(...(script === 'reseed' ? [stdin.trim()] : (/^seed (.+)$/mu.exec(stdin)?.slice(1) ?? [])));
    if (script === 'step-clock' || /^step -?[1-9]/mu.test(stdin)) log.clockSteps += 1;
  };
  const { awaitReady, check, runScript } = cli.ports.guest;
  Object.assign(cli.ports.guest, {
    async check(target) {
      const checked = await check(target);
      return checked.ok ? ok({ ...checked.value, ...guests }) : checked;
    },
    runScript(target, run) {
      log.logins += 1;
      record(run.script, run.stdin);
      return runScript(target, run);
    },
    async awaitReady(target, wait, work) {
      log.logins += 1;
      const input = async (info) => {
        const stdin = await work.input({ ...info, ...guests });
        record(work.script, stdin ?? '');
        return stdin;
      };
      const ready = await awaitReady(target, wait, work && { ...work, input });
      return ready.ok ? ok({ ...ready.value, info: { ...ready.value.info, ...guests } }) : ready;
    },
  });
  const run = async (command: string) => {
    const { exit, stderr, answer } = await cli.run(command);
    expect(exit, `${command}: ${stderr}`).toBe(0);
    return answer;
  };
  const pending = () => pendingGuestUpdates(cli.state().nodes['meta'], cli.state());
  return { cli, run, guests, log, pending };
}

const restore = 'snapshot restore s --yes';
const loads = [
  ['snapshot save s', restore],
  ['suspend', 'resume'],
];

describe('reseeding', () => {
  it.each([...loads, ['suspend', 'start'], ['suspend', 'up']])(
    'after %s, %s sends each guest its own seed in one login, and stores none',
    async (save, load) => {
      const { cli, run, log, pending } = await labAfter([save], twoNodes);
      await run(load);
      expect([new Set(log.seeds).size, log.logins, pending()]).toEqual([2, 2, []]);
      const stored = JSON.stringify([cli.store.history, [...cli.host.files]]);
      for (const seed of log.seeds) expect(stored).not.toContain(seed);
      for (const command of ['up', 'start', 'status --check', 'restart']) await run(command);
      expect(log.seeds).toHaveLength(2);
    },
  );

  it.each(loads)('after %s, a reseed is due whenever a kill leaves the guest of %s running', async (save, load) => {
    let unseededKills = 0;
    for (const next of ['up', 'start', 'resume']) {
      for await (const { cli, run, log, pending, vm, point } of killedWithNewVm(save, load)) {
        const isSetUp = cli.state().nodes['meta'].guestSetup.state === 'complete';
        if (vm.state !== 'running' || isSetUp) continue;
        unseededKills += 1;
        expect(pending(), point).toEqual(['reseed']);
        await run(next);
        expect([log.seeds.length, pending()], point).toEqual([1, []]);
      }
    }
    expect(unseededKills).toBeGreaterThan(3);
  });

  it('status --check performs a reseed that up --no-wait left, and a boot needs none', async () => {
    const { run, log, pending } = await labAfter(['suspend', 'up --no-wait']);
    await run('status --check');
    expect([log.seeds.length, pending()]).toEqual([1, ['reseed']]);
    for (const command of ['stop', 'start']) {
      await run(command);
      expect([log.seeds.length, pending()]).toEqual([1, []]);
    }
  });

  it.each([
    [
      'stays due if the script is refused',
      fail(failure('guest_script_refused', { node: 'meta', script: 'set-up', detail: 'no sudo' })),
      ['reseed'],
    ],
    ['only warns if the guest has no way to reseed', ok({ exitStatus: 0, stdout: 'unseeded\n', stderr: '' }), []],
  ])('%s', async (_name, scriptResult, due) => {
    const { cli, run, log, pending } = await labAfter(['suspend']);
    const { awaitReady } = cli.ports.guest;
    cli.ports.guest.awaitReady = async (...args) => ok({ ...(await awaitReady(...args)).value, scriptResult });
    const { nodes } = await run('resume');
    expect([nodes[0].warnings.length, pending()]).toEqual([1 + due.length, due]);
    cli.ports.guest.awaitReady = awaitReady;
    await run('start');
    expect([log.seeds.length, pending()]).toEqual([1 + due.length, []]);
  });
});

describe('--keep-clock', () => {
  it.each(loads)('after %s, no later command sets the clock that %s kept', async (save, load) => {
    const { cli, run, guests, log } = await labAfter([save], twoNodes);
    guests.clockAheadSeconds = -600;
    await run(`${load} --keep-clock`);
    expect(await run('up')).toMatchObject({ operationId: null });
    const kept = { guest: { clockAheadSeconds: -600, clockMoved: false, clockKept: true, undone: [] }, warnings: [] };
    expect((await run('status --check')).nodes).toMatchObject([kept, kept]);
    for (const command of ['start', 'suspend', 'resume', 'snapshot save other']) await run(command);
    expect(log.clockSteps).toBe(0);
    cli.manifests.set('paddock.yml', `${twoNodes}    10.10.10.12: { nodename: added, vm_disks: [] }\n`);
    for (const command of ['up added', 'up meta node-1']) await run(command);
    // Only the added node has a clock that is not kept.
    expect(log.clockSteps).toBe(1);
  });

  it.each(['resume --set-clock', restore, 'restart', 'a reboot in the guest'])('ends with %s', async (end) => {
    const { run, guests, log } = await labAfter(['snapshot save s', `${restore} --keep-clock`]);
    guests.clockAheadSeconds = -600;
    if (end === 'a reboot in the guest') guests.bootId = 'second';
    await run(end === 'a reboot in the guest' ? 'up' : end);
    expect(log.clockSteps).toBe(1);
    expect((await run('status --check')).nodes).toMatchObject([{ guest: { clockMoved: true } }]);
  });

  it('does not apply to a guest that boots', async () => {
    const { run, guests, log } = await labAfter(['snapshot save s --disk-only']);
    guests.clockAheadSeconds = -600;
    await run(`${restore} --keep-clock`);
    expect(log.clockSteps).toBe(1);
  });

  it('cannot be combined with --set-clock', async () => {
    const { cli } = await labAfter([]);
    expect((await cli.run('resume --keep-clock --set-clock')).answer.reason).toBe('usage_error');
  });

  it.each(loads)('after %s, survives a kill of %s once the VM exists', async (save, load) => {
    let kills = 0;
    for await (const { run, guests, log, point } of killedWithNewVm(save, `${load} --keep-clock`)) {
      kills += 1;
      guests.clockAheadSeconds = -600;
      await run('up');
      expect(log.clockSteps, point).toBe(0);
    }
    expect(kills).toBeGreaterThan(5);
  });
});
