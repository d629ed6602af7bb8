import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildCrashCli, type CrashBuild } from '../../crash/crash-build.ts';
import { asHalted } from '../../crash/halted-command.ts';
import { takeOver } from '../../crash/take-over.ts';
import { installDelayedQemu } from '../../lab/qemu/delayed-qemu.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';

let halting: CrashBuild;
let lab: Lab;

beforeAll(async () => {
  halting = await buildCrashCli('halting-compose.program.ts');
  lab = openLab({ manifest: oneNode, script: halting.path });
});

afterAll(async () => {
  await lab.close();
});

test('the disk lock rejects a second VM for a node after a takeover', async () => {
  const words = ['up', '--no-wait'];
  const env = { PATH: process.env['PATH'] ?? '' };
  const qemu = installDelayedQemu(lab.folder, env.PATH);
  // Use a socket directory without conflicts, so that only the disk lock can stop the second VM.
  const elsewhere = join(lab.folder, 'elsewhere');
  mkdirSync(elsewhere, { mode: 0o700 });
  const log = join(lab.folder, 'points.log');
  const late = { PATH: `${qemu.folder}:${env.PATH}`, XDG_RUNTIME_DIR: elsewhere, PADDOCK_CRASH_LOG: log };
  const command = lab.start(words, { env: late });
  await qemu.launched();
  const old = asHalted({ lab, words, command, log, resume: qemu.letBegin });
  expect(await takeOver({ lab, env }, old, [words])).toBe('fenced');
  expect(lab.vms()).toHaveLength(1);
  const [node] = Object.values(lab.state().nodes);
  expect(readFileSync(join(lab.home, node?.folder ?? '', 'qemu.log'), 'utf8')).toContain('Failed to get "write" lock');
  expect((await lab.run(['destroy', '--yes'])).exit).toBe(0);
  expect(lab.vms()).toEqual([]);
});
