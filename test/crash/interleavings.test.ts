import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Finished } from '../lab/run-command.ts';
import { buildCrashCli } from './crash-build.ts';
import { type FakeLab, openFakeLab } from './fake-lab.ts';
import { expectNoDuplicateVms } from './lab-state.ts';
import { seededRandom } from './random.ts';
import { type LabModel, type SerialCommand, serialCommands, serialOutcomes } from './model/serial-model.ts';
import { isRelease, seed } from '../setup/sampling.ts';

const small = `all:
  vars: { vm_image: local-empty, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts: { 10.10.10.10: { nodename: meta, vm_disks: [] } }
`;
const large = small.replace('vm_cpu: 1', 'vm_cpu: 2').replace('vm_disk: 1GiB', 'vm_disk: 2GiB');

const interleavings = isRelease ? 50 : 3;
const atOnce = 3;
/** In the release tier, a command may begin when another one has just ended. The few rounds of a sample must overlap. */
const latestMs = isRelease ? 500 : 50;
const parallelLabs = isRelease ? 2 : 1;

let labs: readonly FakeLab[] = [];
const contended = { count: 0 };

beforeAll(async () => {
  const built = await buildCrashCli('halting-compose.program.ts');
  labs = await Promise.all(
    Array.from({ length: parallelLabs }, async () => {
      const lab = await openFakeLab(small, built.path);
      writeFileSync(join(lab.lab.folder, 'large.yml'), large);
      for (const words of [['up'], ['destroy', '--yes']]) {
        const ran = await lab.lab.run(words, lab);
        if (ran.exit !== 0) throw new Error(ran.stderr);
      }
      return lab;
    }),
  );
});

afterAll(async () => {
  process.stderr.write(
    `${interleavings} interleavings of ${atOnce} commands (seed ${seed}); ${contended.count} commands waited for another\n`,
  );
  await Promise.all(labs.map((lab) => lab.close()));
});

test('concurrent commands give the result of some serial order', async () => {
  await Promise.all(
    labs.map(async (lab, index) => {
      const random = seededRandom(seed + index);
      let before: LabModel = { node: 'absent', size: 'small' };
      const draw = () => serialCommands[Math.floor(random() * serialCommands.length)] ?? 'up';
      for (let round = 0; round < interleavings / parallelLabs; round += 1) {
        // Creating the node takes long enough that the other commands must wait, whatever the seed.
        const commands = Array.from({ length: atOnce }, () => (round === 0 ? 'up' : draw()));
        before = await interleave(lab, before, commands, random);
      }
    }),
  );
  expect(contended.count).toBeGreaterThan(interleavings / 5);
}, 1_800_000);

async function interleave(
  lab: FakeLab,
  before: LabModel,
  commands: readonly SerialCommand[],
  random: () => number,
): Promise<LabModel> {
  const begins = commands.map(() => Math.floor(random() * latestMs));
  const ends = await Promise.all(
    commands.map(async (command, index) => {
      await sleep(begins[index]);
      return lab.lab.run(argumentsOf(command), { env: { ...lab.env, PADDOCK_CLOCK_SPEED: '4' } });
    }),
  );
  contended.count += ends.filter(({ stderr }) => stderr.includes('which has held the lock since')).length;
  expectNoDuplicateVms(lab);
  const after = { lab: seen(lab), exits: ends.map(({ exit }) => exit) };
  const name = `${commands.join(', ')} after ${begins.join(', ')} ms on ${JSON.stringify(before)} (seed ${seed})`;
  expect(serialOutcomes(before, commands), `${name}: ${told(ends)}`).toContainEqual(after);
  return after.lab;
}

function argumentsOf(command: SerialCommand): readonly string[] {
  if (command === 'resize') return ['resize', '--all', '--file', 'large.yml'];
  return command === 'destroy' ? ['destroy', '--yes'] : [command];
}

function seen({ lab }: FakeLab): LabModel {
  const { nodes, operation, fence } = lab.state();
  expect([operation, fence.owner]).toEqual([null, null]);
  const node = nodes['meta'];
  const runs = lab.vms().length === 1;
  if (node === undefined || node.phase === 'destroyed') {
    expect(runs).toBe(false);
    return { node: 'absent', size: 'small' };
  }
  const resource = node.vm;
  expect(resource?.outputs['power']).toBe(runs ? 'running' : 'stopped');
  return { node: runs ? 'running' : 'stopped', size: node.spec.cpus === 2 ? 'large' : 'small' };
}

function told(ends: readonly Finished[]): string {
  return ends.map(({ exit, stderr }) => `${exit} ${stderr.split('\n').slice(-3).join(' ')}`).join('; ');
}
