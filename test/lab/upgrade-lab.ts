import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import type { Version } from '../compat/releases.ts';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { buildCommand } from './build-command.ts';
import { buildRelease } from './build-release.ts';
import { openLab } from './open-lab.ts';
import { type Finished, spawnCommand } from './run-command.ts';

const timeoutMs = 10 * 60_000;

/** Opens a lab with the mini image of a release. `released` and `current` run a command that must succeed. */
export function openUpgradeLab(version: Version, manifest: string) {
  const release = buildRelease(version);
  buildCommand();
  const cache = temporaryDirectory('paddock-upgrade-');
  cpSync(release.images, join(cache, 'images'), { recursive: true });
  const lab = openLab({ manifest, cache });
  onTestFinished(() => lab.close());
  const outputOf = (args: string[], { exit, stdout, stderr }: Finished) => {
    expect(exit, `${args.join(' ')}: ${stdout}${stderr}`).toBe(0);
    return stdout;
  };
  const released = async (...args: string[]) => {
    const options = { cwd: lab.folder, env: lab.env, timeoutMs };
    return outputOf(args, await spawnCommand([process.execPath, release.program, ...args], options).finished);
  };
  const current = async (...args: string[]) => outputOf(args, await lab.run(args, { timeoutMs }));
  const expectNoDrift = async (names: readonly string[]) => {
    expect(JSON.parse(await current('plan', '--json'))).toMatchObject({
      envelope: { drift: [] },
      blocked: [],
      nodes: names.map((name) => ({ name, outcome: 'unchanged', changes: [], obstacles: [] })),
    });
  };
  return { lab, released, current, expectNoDrift };
}
