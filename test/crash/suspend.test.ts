import { describe, expect, it } from 'vitest';
import { failure, ok } from '../../src/core/errors/result.ts';
import { type ModelCli, modelCli } from '../unit/cli/model-cli.ts';
import { twoNodes } from '../unit/engine/lab.ts';
import { modelFeatures } from '../fakes/model-hypervisor.ts';
import { endState } from './model/end-state.ts';
import { killedClis } from './model/killed-clis.ts';

/** A lab whose guests hold their own names in memory. */
async function labAfter(...commands: string[]): Promise<ModelCli> {
  const cli = modelCli();
  cli.manifests.set('paddock.yml', twoNodes);
  await succeed(cli, 'up');
  for (const vm of cli.host.vms.values()) vm.memory = vm.config.name;
  for (const command of commands) await succeed(cli, command);
  return cli;
}

async function succeed(cli: ModelCli, command: string, point = '') {
  const { exit, stderr, answer } = await cli.run(command);
  expect(exit, `${command} ${point}: ${stderr}`).toBe(0);
  return answer;
}

const memories = ({ host }: ModelCli) =>
  [...host.vms.values()].flatMap(({ state, memory }) => (state === 'running' ? (memory ?? 'booted') : [])).sort();
const leftovers = ({ host }: ModelCli) => [...host.files].filter((entry) => entry.join().includes('paddock-suspend'));
const bothKept = ['meta', 'node-1'];

async function* killedAfter(before: string[], command: string, stride = 7) {
  yield* killedClis(await labAfter(...before), command, { stride, minPoints: 15 });
}

describe('after a kill at any point', () => {
  it.each([
    ['suspend', [], bothKept],
    ['resume', ['suspend'], bothKept],
    ['up', ['suspend'], bothKept],
    ['stop --force', ['suspend'], ['booted', 'booted']],
    ['destroy meta --yes', ['suspend'], ['node-1']],
  ])('%s finishes when it is repeated', async (command, before, expected) => {
    const whole = await labAfter(...before, command);
    for await (const { cli, point } of killedAfter(before, command)) {
      await succeed(cli, command, point);
      expect(endState(cli.host, cli.state()), point).toEqual(endState(whole.host, whole.state()));
      await succeed(cli, 'start', point);
      expect([memories(cli), leftovers(cli)], point).toEqual([expected, []]);
    }
  });

  it.each([
    ['suspend', [], ['resume']],
    ['resume', ['suspend'], ['suspend', 'resume']],
  ])('%s can be reversed without losing memory', async (command, before, after) => {
    for await (const { cli, point } of killedAfter(before, command)) {
      for (const next of after) await succeed(cli, next, point);
      expect([memories(cli), leftovers(cli)], point).toEqual([bothKept, []]);
    }
  });

  it('memory is never loaded again once the guest has run', async () => {
    for await (const { cli, point } of killedAfter(['suspend'], 'resume meta', 1)) {
      if (memories(cli).length === 0) continue;
      cli.host.vms.clear();
      await succeed(cli, 'start', point);
      expect([memories(cli), leftovers(cli)], point).toEqual([['booted', 'node-1'], []]);
    }
  });
});

it('reports suspended nodes, and leaves stopped nodes alone', async () => {
  const cli = await labAfter('stop node-1');
  const stopped = { action: 'none', state: 'stopped' };
  expect((await succeed(cli, 'suspend')).nodes).toMatchObject([{ action: 'suspended', state: 'suspended' }, stopped]);
  expect((await succeed(cli, 'status')).nodes[0]).toMatchObject({ recorded: 'suspended', observed: 'suspended' });
  for (const command of ['suspend', 'stop']) expect(await succeed(cli, command)).toMatchObject({ operationId: null });
  expect((await succeed(cli, 'resume')).nodes).toMatchObject([{ action: 'resumed', ready: true }, stopped]);
  expect(memories(cli)).toEqual(['meta']);
});

it.each(['restart', 'reload', 'resize meta', 'disk restore meta /data old --yes', 'exec meta -- true'])(
  '%s refuses a suspended node',
  async (command) => {
    const cli = await labAfter('suspend');
    if (command === 'resize meta') cli.manifests.set('paddock.yml', twoNodes.replace('vm_disk: 1GiB', 'vm_disk: 2GiB'));
    expect(JSON.stringify((await cli.run(command)).answer)).toContain('"reason":"node_suspended"');
    await succeed(cli, 'resume');
    expect(memories(cli)).toEqual(bothKept);
  },
);

it('recreate leaves no saved data in a persistent disk', async () => {
  const cli = await labAfter('suspend meta', 'recreate meta --yes');
  expect([memories(cli), leftovers(cli)]).toEqual([['booted', 'node-1'], []]);
});

it('suspends no node if the memory of one cannot be saved', async () => {
  const cli = await labAfter();
  cli.ports.hypervisor.memoryBlockers = async ({ name }) => ok(name === 'node-1' ? ['non-migratable CPU'] : []);
  expect((await cli.run('suspend')).answer).toMatchObject({ reason: 'memory_not_savable', left: 'nothing' });
  expect(memories(cli)).toEqual(bothKept);
});

it('keeps the memory after a failed load', async () => {
  const cli = await labAfter('suspend');
  cli.host.failing.set('load meta', [failure('saved_memory_unusable', { node: 'meta', problem: 'unknown section' })]);
  expect((await cli.run('resume meta')).answer.reason).toBe('saved_memory_unusable');
  expect(cli.host.vms.size).toBe(0);
  await succeed(cli, 'resume');
  expect(memories(cli)).toEqual(bothKept);
});

it('refuses to load memory over a changed disk, and suggests a cold boot', async () => {
  const cli = await labAfter('suspend meta');
  const [file, image] = [...cli.host.files].find(([name]) => name.includes('/disks/'));
  cli.host.files.set(file, JSON.stringify({ ...JSON.parse(image), contents: 'edited' }));
  const { answer } = await cli.run('resume meta');
  expect(answer.reason).toBe('saved_memory_unusable');
  for (const command of answer.next) await succeed(cli, command);
  expect([memories(cli), leftovers(cli)]).toEqual([['booted', 'node-1'], []]);
});

it('keeps the machine type of a suspended node if QEMU no longer has it', async () => {
  const cli = await labAfter('suspend');
  cli.ports.hypervisor.features = async () => ok({ ...modelFeatures, machines: ['pc-q35-14.0'] });
  expect((await cli.run('resume meta')).answer.reason).toBe('saved_memory_unusable');
  expect(cli.state().nodes['meta'].machine.type).toBe('pc-q35-7.2');
});

it('restoring a snapshot replaces the memory of a suspended node', async () => {
  const cli = await labAfter('snapshot save base');
  for (const vm of cli.host.vms.values()) vm.memory = 'later';
  for (const command of ['suspend', 'snapshot restore base --yes']) await succeed(cli, command);
  expect([memories(cli), leftovers(cli)]).toEqual([bothKept, []]);
});
