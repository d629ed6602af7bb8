// The old guest of `recreate --cache`.
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { copyMiniImages, prepareMiniImage } from '../../../lab/images/mini-image.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { spawnCommand } from '../../../lab/run-command.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta, vm_ports: ["12222:22", "15353:53/udp"] }
`;

let lab: Lab;
let cache = '';

/** Sends the signal to a rebuild as soon as it has printed `progress`. */
async function signalRebuild(progress: string, signal: NodeJS.Signals): Promise<void> {
  const { child, stderr, finished } = lab.start('recreate --cache --yes --verbose');
  while (!stderr().includes(progress) && child.exitCode === null)
    await Promise.race([once(child.stderr, 'data'), finished]);
  child.kill(signal);
  expect((await finished).exit, stderr()).not.toBe(0);
}

async function expectWorkingForwards(): Promise<void> {
  const readBanner = ['bash', '-c', 'head -c 4 </dev/tcp/127.0.0.1/12222'];
  const { stdout } = await spawnCommand([...lab.enterNetwork, ...readBanner], { cwd: lab.folder, env: lab.env })
    .finished;
  expect(stdout).toBe('SSH-');
  expect((await lab.json('status')).nodes).toMatchObject([{ observed: 'running', warnings: [] }]);
}

beforeAll(async () => {
  cache = mkdtempSync('/tmp/paddock-cache-');
  copyMiniImages(prepareMiniImage(), cache);
  lab = openLab({ manifest, cache, isolateNetwork: true }).with({ timeoutMs: 300_000, sudo: true, errexit: true });
  await lab.check('up --cache');
  await lab.guest('meta', 'mkdir /ram; mount -t tmpfs ram /ram; echo 0 >/proc/sys/vm/dirty_writeback_centisecs');
});
afterAll(() => lab.close(() => rmSync(cache, { recursive: true, force: true })));

test.each([
  ['SIGINT', 'pausing the old VM'],
  ['SIGKILL', 'starting QEMU'],
])('keeps its unsynced data and its memory after %s', async (signal, progress) => {
  await lab.guest('meta', `echo ${signal} | tee /unsynced /ram/data`);
  await signalRebuild(progress, signal);
  if (signal === 'SIGKILL') await lab.check('up');
  expect(await lab.guest('meta', 'cat /unsynced /ram/data')).toBe(`${signal}\n${signal}\n`);
  expect([lab.vms().length, lab.state().replacements]).toEqual([1, {}]);
  await expectWorkingForwards();
});

test('writes its unsynced data if it is stopped after a kill', async () => {
  await lab.guest('meta', 'echo stopped >/unsynced');
  await signalRebuild('starting QEMU', 'SIGKILL');
  await lab.check('stop');
  expect(lab.vms()).toEqual([]);
  await lab.check('up');
  expect(await lab.guest('meta', 'cat /unsynced')).toBe('stopped\n');
});

test('passes its ports to its replacement, and ends', async () => {
  const { sshPort } = lab.state().nodes.meta;
  await lab.check('recreate --cache --yes');
  await lab.guest('meta', 'test ! -e /unsynced');
  expect([lab.vms().length, lab.state().nodes.meta.sshPort]).toEqual([1, sshPort]);
  await expectWorkingForwards();
});
