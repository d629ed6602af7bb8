import { expect, test } from 'vitest';
import { contents, runningLab, savedData, savedLab, succeed, vmStates } from '../unit/cli/snapshot-lab.ts';
import { killedClis } from './model/killed-clis.ts';
import { expectModelSuggestionsParse } from './suggestions.ts';

const restored = { disks: ['saved'], memory: ['saved', 'saved'] };

const kills = { stride: 5, minPoints: 10 };

test('a killed restore never lets different moments run together', async () => {
  for await (const { cli, point } of killedClis(await savedLab(), 'snapshot restore base --yes', kills)) {
    await cli.run('start');
    const { disks, memory } = contents(cli);
    if (memory.length > 0) expect(new Set([...disks, ...memory.filter(Boolean)]).size, point).toBe(1);
    await succeed(cli, 'snapshot restore base --yes');
    expect(contents(cli), point).toEqual(restored);
  }
});

test('start refuses a restore that was killed between its disks', async () => {
  const cli = await savedLab();
  await cli.killedAt('snapshot restore base --yes', 'after hypervisor.revertDisks');
  expect((await cli.run('start')).answer.reason).toBe('snapshot_restore_unfinished');
});

test.each([
  ['snapshot save base', runningLab, 'saved'],
  ['snapshot delete base --yes', savedLab, 'later'],
])('a killed "%s" leaves a whole snapshot or none', async (line, open, label) => {
  for await (const { cli, point } of killedClis(await open(), line, kills)) {
    const { snapshots, incomplete } = await succeed(cli, 'snapshot list');
    const { answer } = await cli.run('snapshot restore base --yes');
    if (snapshots.length > 0) {
      expect([answer.status, contents(cli)], point).toEqual(['complete', restored]);
      continue;
    }
    expect(answer.reason, point).toBe('snapshot_not_found');
    if (incomplete.length > 0) await succeed(cli, 'snapshot delete base --yes');
    expect([vmStates(cli), savedData(cli)], point).toEqual([['running', 'running'], []]);
    expect(contents(cli), point).toEqual({ disks: [label], memory: [label, label] });
  }
});

test('a killed save that is repeated for fewer nodes releases the others', async () => {
  const cli = await runningLab();
  await cli.killedAt('snapshot save base', 'before hypervisor.cont');
  await expectModelSuggestionsParse(cli, 'killed before the guests continue');
  await succeed(cli, 'snapshot save base node-1');
  expect(vmStates(cli)).toEqual(['running', 'running']);
  expect(savedData(cli)).toEqual(Array(2).fill(expect.stringContaining('/node-1-')));
});
