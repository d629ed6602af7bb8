import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import type { Version } from '../compat/releases.ts';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { buildCommand } from './build-command.ts';
import { buildRelease } from './build-release.ts';
import { checkExit } from './commands.ts';
import { type LabOptions, openLab } from './open-lab.ts';
import { spawnCommand } from './run-command.ts';

const timeoutMs = 10 * 60_000;

type UpgradeOptions = Pick<LabOptions, 'isolateNetwork' | 'qemu11'>;

/** Opens a lab with the mini image of a release. `released` and `current` run a command that must succeed. */
export function openUpgradeLab(version: Version, manifest: string, options: UpgradeOptions = {}) {
  const release = buildRelease(version);
  buildCommand();
  const cache = temporaryDirectory('paddock-upgrade-');
  cpSync(release.images, join(cache, 'images'), { recursive: true });
  const lab = openLab({ ...options, manifest, cache });
  onTestFinished(() => lab.close());
  const runRelease = (...args: string[]) => {
    const node = options.qemu11 === true ? join(lab.folder, '.host/node') : process.execPath;
    const argv = [...lab.enterNetwork, ...lab.enterHost, node, release.program, ...args];
    return spawnCommand(argv, { cwd: lab.folder, env: lab.env, timeoutMs }).finished;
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
  /** The release must recognize a newer format instead of damage, and leave the state alone. */
  const expectNewerState = async () => {
    const state = lab.state();
    for (const command of ['start', 'recover --adopt --yes', 'purge --yes']) {
      const { stdout } = await runRelease('--json', ...command.split(' '));
      expect(JSON.parse(stdout), command).toMatchObject({ reason: 'state_newer_schema' });
    }
    expect(lab.state()).toEqual(state);
  };
  return { lab, runRelease, released, current, expectNoDrift, expectNewerState };
}
