// Takes a node with a writable 9p share through every kind of saved memory.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { killAt } from '../../crash/kill-at.ts';
import { rootShell } from '../commands.ts';
import type { Lab } from '../open-lab.ts';

/** The host directory is `src` beside the manifest. */
export function manifestWith9p(vars: object, lastStep = 'one'): string {
  const vm_shares = [{ host: 'src', guest: '/src', readonly: false, transport: '9p', inputs: [] }];
  const vm_provision = [{ name: 'last', run: `echo ${lastStep} >built` }];
  const hosts = { '10.10.10.10': { nodename: 'meta' } };
  return JSON.stringify({ all: { vars: { vm_cpu: 1, vm_disks: [], vm_shares, vm_provision, ...vars }, hosts } });
}

export function createSharedDirectory({ folder, uid }: Lab): void {
  mkdirSync(join(folder, 'src'));
  for (const name of ['from-host', 'from-guest']) writeFileSync(join(folder, 'src', name), '');
  execFileSync('chown', ['-R', `${uid}:${uid}`, join(folder, 'src')]);
}

const readBootId = 'cat /proc/sys/kernel/random/boot_id';

export const bootId = (lab: Lab) => lab.guest('meta', readBootId);

export const mountTable = (lab: Lab) =>
  lab.guest('meta', "sed 's/^[^/]*//; s/ shared:[0-9]*/ shared/' /proc/self/mountinfo | grep -v /run/user/ | sort");

/** The guest reads a new host edit, and writes a file that belongs to the host user. */
export async function expectWorkingShare(lab: Lab, label: string): Promise<void> {
  // A login would mount the share, so this must come first.
  expect((await lab.json('status')).nodes[0].warnings, label).toEqual([]);
  const [fromHost, fromGuest] = ['from-host', 'from-guest'].map((name) => join(lab.folder, 'src', name));
  writeFileSync(fromHost, label);
  await lab.guest('meta', 'rm /src/from-guest && cat /src/from-host >/src/from-guest');
  expect([readFileSync(fromGuest, 'utf8'), statSync(fromGuest).uid]).toEqual([label, lab.uid]);
}

/** Root tries to write into the mount point whenever the share is absent, and counts its attempts. */
const startWriter = `cd /; : >/run/attempts
setsid sh -c 'while sleep 0.05; do grep -q " 9p " /proc/mounts && continue; touch /src/stray; echo >>/run/attempts; done' >/dev/null 2>&1 </dev/null &
echo $! >/run/writer`;
const listBareMountPoint = 'mkdir -p /run/bare; mount --bind / /run/bare; ls -A /run/bare/src; umount /run/bare';

/** The lab must have been created with `up --cache`. */
export async function runSaveScenario(lab: Lab, vars: object): Promise<void> {
  const [firstBoot, mounts] = [await bootId(lab), await mountTable(lab)];
  const expectContinued = async (each: Lab, label: string) => {
    await expectWorkingShare(each, label);
    expect([await bootId(each), await mountTable(each)], label).toEqual([firstBoot, mounts]);
    expect(await each.guest('meta', listBareMountPoint, rootShell), label).toBe('');
  };

  await lab.guest('meta', startWriter, rootShell);
  for (const line of ['snapshot save base', 'snapshot restore base --yes', 'suspend', 'resume']) {
    await lab.check(line);
    if (line !== 'suspend') await expectContinued(lab, line);
  }
  const attempts = await lab.guest('meta', 'kill "$(cat /run/writer)"; wc -l </run/attempts', rootShell);
  expect(Number(attempts)).toBeGreaterThan(0);
  // If the share returned between the writer's check and its write, the file has reached the host.
  rmSync(join(lab.folder, 'src', 'stray'), { force: true });

  await lab.check('clone copy --writable-shares');
  await expectContinued(lab, 'the source of a clone');
  await expectContinued(lab.named('copy'), 'a clone');
  await lab.named('copy').check('purge --yes');

  writeFileSync(lab.manifest, manifestWith9p(vars, 'two'));
  const { cache } = await lab.json('recreate --cache --yes');
  expect(cache).toMatchObject({ result: 'prefix' });
  await expectContinued(lab, 'a rebuild');
  expect(await lab.guest('meta', 'cat built', { trim: true })).toBe('two');
}

/** Kills the command after each of its commits, once for each delay. A delay lands inside the guest's script. */
export async function expectRecoveryFromKills(lab: Lab, line: string, delaysMs: readonly number[]): Promise<void> {
  const mounts = await mountTable(lab);
  let commits = 0;
  for (let isKilled = true; isKilled; ) {
    commits += 1;
    for (const afterMs of delaysMs) {
      isKilled = await killAt(lab.start(line), { state: join(lab.home, 'state'), commits, afterMs });
      const label = `${line}, killed ${afterMs} ms after commit ${commits}`;
      await lab.check('up');
      await expectWorkingShare(lab, label);
      expect(await mountTable(lab), label).toBe(mounts);
      // A late kill leaves a complete snapshot, whose name the next attempt needs.
      if (line.startsWith('snapshot')) await lab.run(`snapshot delete ${line.split(' ')[2]} --yes`);
    }
  }
  expect(commits).toBeGreaterThan(3);
}
