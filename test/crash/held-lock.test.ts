import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildCrashCli, type CrashBuild } from './crash-build.ts';
import { type FakeLab, openFakeLab } from './fake-lab.ts';
import { haltedCommand, type HaltedCommand } from './halted-command.ts';

const manifest = `all:
  vars: { vm_image: local-empty, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts: { 10.10.10.10: { nodename: meta, vm_disks: [] } }
`;

let halting: CrashBuild | null = null;
let lab: FakeLab;

beforeAll(async () => {
  halting = await buildCrashCli('halting-compose.program.ts');
  lab = await openFakeLab(manifest, halting.path);
});

afterAll(async () => {
  await lab.close();
});

async function halted(words: readonly string[], at: string, env: object = {}): Promise<HaltedCommand> {
  const found = await haltedCommand(lab, words, { at, env: { ...env } });
  if (found === null) throw new Error(`${words.join(' ')} never reached ${at}`);
  return found;
}

test('a suspended command keeps the lock and finishes when resumed', async () => {
  const old = await halted(['up'], 'before hypervisor.launch');
  const { state: document } = lab.lab;
  const { fence, version } = document();
  const env = { ...lab.env, PADDOCK_CLOCK_SPEED: '300' };
  const other = await lab.lab.run(['up'], { env });
  expect(other.exit, other.stderr).toBe(4);
  expect(other.stderr).toContain(`up (pid ${old.pid}) has held the lab lock since`);
  expect((await lab.lab.run(['status'], lab)).exit).toBe(0);
  expect([document().fence, document().version]).toEqual([fence, version]);
  const ended = await old.resume();
  expect(ended.exit, ended.stderr).toBe(0);
  expect(document().fence).toEqual({ epoch: fence.epoch, owner: null });
  expect(lab.lab.vms()).toHaveLength(1);
});

test('one of two concurrent takeovers wins, and the other commit is stale', async () => {
  const old = await halted(['stop'], 'before hypervisor.stop');
  const env = { PADDOCK_TAKEN_FOR_GONE: String(old.pid) };
  const rivals = await Promise.all([1, 2].map(() => halted(['stop'], 'before store.commit', env)));
  const { epoch } = lab.lab.state().fence;
  const ends = await Promise.all(rivals.map((rival) => rival.resume()));
  expect(
    ends.map(({ exit }) => exit),
    ends.map(({ stderr }) => stderr).join('\n'),
  ).toEqual([0, 0]);
  const lost = ends.map(({ points }) => points.filter((point) => point === 'commit: state_stale').length);
  expect(lost.toSorted()).toEqual([0, 1]);
  // The loser ran after the winner.
  expect(lab.lab.state().fence).toEqual({ epoch: epoch + 2, owner: null });
  expect((await old.resume()).stderr).toContain('another command took over the lab lock');
  expect(lab.lab.vms()).toEqual([]);
});
