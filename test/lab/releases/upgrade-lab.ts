import { cpSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import type { Version } from '../../compat/releases.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { buildCommand } from '../build-command.ts';
import { buildRelease } from './build-release.ts';
import { checkExit } from '../commands.ts';
import { copyBuild } from '../hosts/test-host.ts';
import { type CommandOptions, type LabOptions, openLab } from '../open-lab.ts';
import { processesUsing } from '../processes/vm-processes.ts';
import { spawnCommand } from '../run-command.ts';

const timeoutMs = 10 * 60_000;

interface UpgradeOptions
  extends Pick<LabOptions, 'isolateNetwork' | 'ordinaryUser' | 'groupId' | 'qemu10' | 'qemu11' | 'homeName'>,
    Pick<CommandOptions, 'under' | 'env'> {
  /** The working directory of both builds, relative to the test directory. */
  readonly directory?: string;
}

/** Opens a lab with the mini image of a release. `released` and `current` run a command that must succeed. */
export function openUpgradeLab(version: Version, manifest: string, upgradeOptions: UpgradeOptions = {}) {
  const { under = [], env = {}, directory = '.', ...options } = upgradeOptions;
  const release = buildRelease(version);
  buildCommand();
  const cache = temporaryDirectory('paddock-upgrade-');
  cpSync(release.images, join(cache, 'images'), { recursive: true });
  const opened = openLab({ ...options, manifest, cache });
  const cwd = join(opened.folder, directory);
  const lab = opened.with({ under, env, cwd });
  onTestFinished(() => lab.close());
  const { ordinaryUser = false, qemu10 = false, qemu11 = false } = options;
  const node = ordinaryUser || qemu10 || qemu11 ? join(lab.folder, '.host/node') : process.execPath;
  const root = dirname(dirname(release.program));
  const program = ordinaryUser ? copyBuild(root, join(lab.folder, '.release')) : release.program;
  const runRelease = (...args: string[]) => {
    const argv = [...lab.enterNetwork, ...lab.enterHost, ...under, node, program, ...args];
    return spawnCommand(argv, { cwd, env: lab.env, timeoutMs }).finished;
  };
  const released = async (...args: string[]) => checkExit(args, await runRelease(...args)).stdout;
  const current = (...args: string[]) => lab.output(args, { timeoutMs });
  const expectNoDrift = async (names: readonly string[]) => {
    expect(JSON.parse(await current('plan', '--json'))).toMatchObject({
      envelope: { drift: [] },
      blocked: [],
      nodes: names.map((name) => ({ name, outcome: 'unchanged', changes: [], obstacles: [] })),
    });
  };
  /** `up` must make every node ready, without a repair or a warning. */
  const expectCleanUp = async (names: readonly string[]) => {
    await expectNoDrift(names);
    const { nodes } = JSON.parse(await current('up', '--json'));
    expect(nodes).toMatchObject(names.map((name) => ({ name, ready: true })));
    // The clock of a guest stops while its memory is saved.
    expect(nodes.flatMap(({ repairs }) => repairs).filter((text) => !text.startsWith('time: '))).toEqual([]);
    const checked = JSON.parse(await current('status', '--check', '--json'));
    expect([...nodes, ...checked.nodes].flatMap(({ warnings }) => warnings)).toEqual([]);
  };
  /** `stop` must shut down the release's last VM through its guest, and leave no process that names the lab's sockets or disks. */
  const expectCleanStop = async (name: string, ...options: string[]) => {
    const { pid } = JSON.parse(await current('status', name, '--json', ...options)).nodes[0];
    const { words } = processesUsing(lab.folder).find((each) => each.pid === pid);
    const runtimeDirectory = dirname(words[words.indexOf('-pidfile') + 1]);
    const serialLog = /logfile=([^,]+)/u.exec(words.join(' '))[1];
    const logged = statSync(serialLog).size;
    await current('stop', name, ...options);
    expect(readFileSync(serialLog).subarray(logged).toString()).toContain('reboot: Power down');
    const leftovers = () =>
      [runtimeDirectory, dirname(serialLog)].flatMap(processesUsing).map((each) => each.words.join(' '));
    expect(leftovers()).toEqual([]);
  };
  /** The release must recognize a newer format instead of damage, and leave the state alone. */
  const expectNewerState = async () => {
    const state = lab.state();
    for (const command of ['start', 'recover --adopt --yes', 'purge --yes']) {
      const { stdout } = await runRelease('--json', ...command.split(' '));
      expect(JSON.parse(stdout), command).toMatchObject({ reason: 'state_newer_schema' });
    }
    expect(lab.state()).toEqual(state);
  };
  return { lab, runRelease, released, current, expectNoDrift, expectCleanUp, expectCleanStop, expectNewerState };
}

/** Identifies the boot and the data of guests that have a disk at /data, and a step that appends to the file `ran`. */
export function guestMarks(names: readonly string[]) {
  const inGuests = (run, script: string): Promise<string[]> =>
    Promise.all(names.map((name) => run('exec', name, '--', 'sudo', 'sh', '-ec', script)));
  const readMarks = (run) => inGuests(run, 'cat /proc/sys/kernel/random/boot_id ran /marker /data/marker; hostname');
  const mark = async (run, word: string) => {
    await inGuests(run, `echo ${word} | tee /marker /data/marker; sync`);
    const marks = await readMarks(run);
    expect(marks).toEqual(names.map((name) => expect.stringMatching(`^.{36}\nran\n${word}\n${word}\n${name}\n$`)));
    return marks;
  };
  return { inGuests, mark, readMarks };
}

export const withoutBootId = (marks: string[]) => marks.map((text) => text.replace(/^.*\n/u, ''));
