import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { expect, onTestFinished } from 'vitest';
import type { Lab } from '../lab/open-lab.ts';
import { spawnCommand } from '../lab/run-command.ts';

const timeoutMs = 120 * 60_000;

/** Publishes the image on a mirror in the lab's network namespace, and returns the mirror's URL. */
export async function publishImage(lab: Lab, family: string, image: string): Promise<string> {
  const outfile = join(lab.folder, 'mirror.cjs');
  buildSync({ entryPoints: [join(import.meta.dirname, 'mirror.program.ts')], outfile, bundle: true, platform: 'node' });
  const argv = [...lab.enterNetwork, process.execPath, outfile, image, family];
  const mirror = spawnCommand(argv, { cwd: lab.folder, env: process.env, timeoutMs });
  onTestFinished(() => void mirror.child.kill());
  await expect.poll(mirror.stdout, { timeout: 60_000 }).toMatch(/^http:/u);
  return mirror.stdout();
}
