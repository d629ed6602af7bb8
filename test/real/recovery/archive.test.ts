import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFailed, onTestFinished, test } from 'vitest';
import { buildCrashCli } from '../../crash/crash-build.ts';
import { seededRandom } from '../../crash/random.ts';
import { mountSmallDisk } from '../../lab/disks/small-disk.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { twoNodes } from '../../lab/two-nodes.ts';
import { until } from '../../lab/until.ts';
import { seed } from '../../setup/sampling.ts';

const timeoutMs = 5 * 60_000;
let lab: Lab;
let archive: string;

const temporaryFiles = (directory = lab.folder) =>
  [directory, lab.home].flatMap((each) => readdirSync(each)).filter((name) => /\.paddock-(?:part|export)-/u.test(name));
/** The directory exists before the checks, and gets its first file after them. */
const isExtracting = (directory = lab.folder) =>
  temporaryFiles(directory).some((name) => readdirSync(join(directory, name)).length > 0);
const inHome = (home: string, words: string[]) => ['--home', join(lab.folder, home), ...words];
const markers = () => lab.output('exec --all -- cat marker');
let lastKill = 'not killed';

/**
 * Yields after each killed run, until a run finishes. `undo` removes the result of a finished run. The model host covers
 * every point of a copy, so this takes a sample.
 */
async function* kills(words: string[], undo: () => unknown) {
  onTestFailed(() => void process.stderr.write(`${lastKill}\n`));
  const log = join(lab.folder, 'points');
  rmSync(log, { force: true });
  await lab.check(words, { env: { PADDOCK_CRASH_LOG: log } });
  await undo();
  const count = readFileSync(log, 'utf8').trim().split('\n').length;
  const random = seededRandom(seed);
  for (let point = 1; ; point += 1) {
    if (point <= count && random() >= 0.1) continue;
    const env = { PADDOCK_CRASH_AT: String(point), PADDOCK_CRASH_LOG: log };
    const { signal, exit, stderr } = await lab.run(words, { env });
    if (signal !== 'SIGKILL') {
      expect([exit, point > 30], stderr).toEqual([0, true]);
      return;
    }
    lastKill = `killed at ${point}, ${readFileSync(log, 'utf8').trim().split('\n').at(-1)}`;
    yield;
  }
}

async function killWhen(words: string[], condition: () => boolean) {
  const command = lab.start(words);
  await until('the temporary file', condition);
  command.child.kill('SIGKILL');
  expect((await command.finished).signal).toBe('SIGKILL');
}

beforeAll(async () => {
  lab = openLab({ manifest: twoNodes, script: (await buildCrashCli()).path }).with({ timeoutMs });
  archive = join(lab.folder, 'lab.tar.gz');
  await lab.check('up');
  await lab.guest('--all', 'hostname > marker; sync');
  await lab.check(['export', archive]);
});

afterAll(() => lab.close());

test('a killed export leaves no archive, and the next export continues the same VMs', {
  timeout: 3_600_000,
}, async () => {
  const file = join(lab.folder, 'killed.tar.gz');
  const [pids, before] = [lab.vms().map(({ pid }) => pid), await markers()];
  const finish = async () => {
    expect(existsSync(file), lastKill).toBe(false);
    await lab.check(['export', file]);
    rmSync(file);
    expect(temporaryFiles(), lastKill).toEqual([]);
    expect(
      lab.vms().map(({ pid }) => pid),
      lastKill,
    ).toEqual(pids);
    expect(lab.state().lab.snapshots ?? [], lastKill).toEqual([]);
  };
  await killWhen(['export', file], () => temporaryFiles().some((name) => name.startsWith('.paddock-export-')));
  await finish();
  for await (const _ of kills(['export', file], () => rmSync(file))) await finish();
  expect((await markers()).split('\n').sort()).toEqual(before.split('\n').sort());
  expect(await lab.output('exec meta -- ssh node-1 hostname')).toBe('node-1\n');
});

test('a killed import leaves all nodes or none, and the next import finishes', { timeout: 3_600_000 }, async () => {
  const words = inHome('copy', ['import', archive, '--no-start', '--json']);
  const finish = async () => {
    const again = await lab.run(words);
    if (again.exit !== 0) expect(JSON.parse(again.stdout).reason, `${lastKill}: ${again.stdout}`).toBe('lab_not_empty');
    const { nodes } = JSON.parse(await lab.output(inHome('copy', ['status', '--json'])));
    expect(nodes, lastKill).toMatchObject([{ recorded: 'stopped' }, { recorded: 'stopped' }]);
    expect(temporaryFiles(), lastKill).toEqual([]);
    await lab.check(inHome('copy', ['purge', '--yes']));
    expect(existsSync(join(lab.folder, 'copy')), lastKill).toBe(false);
  };
  await killWhen(words, () => isExtracting());
  await finish();
  for await (const _ of kills(words, finish)) await finish();
  await lab.check(inHome('copy', ['start', 'meta']));
  expect(await lab.output(inHome('copy', ['exec', 'meta', '--', 'cat', 'marker']))).toBe('meta\n');
  await lab.check(inHome('copy', ['purge', '--yes']));
});

test('neither command leaves anything on a full disk', { tags: ['root'] }, async () => {
  const disk = mountSmallDisk(join(lab.folder, 'small'), '70M');
  onTestFinished(disk.unmount);
  const importing = inHome('small/copy', ['import', archive, '--json']);
  for (const words of [['export', join(disk.folder, 'lab.tar.gz'), '--json'], importing]) {
    const { exit, stdout } = await lab.run(words);
    expect([exit, JSON.parse(stdout).reason]).toEqual([6, 'disk_space_short']);
    expect(readdirSync(disk.folder)).toEqual([]);
  }

  // Another program fills the disk after the check of the free space.
  disk.remount('size=200M');
  const command = lab.start(importing);
  await until('the extraction', () => isExtracting(disk.folder));
  disk.remount('size=40M');
  const { exit, stdout } = await command.finished;
  expect([exit, JSON.parse(stdout).reason]).toEqual([6, 'disk_full']);
  expect(readdirSync(disk.folder)).toEqual([]);
  expect(await markers()).toContain('node-1');
});
