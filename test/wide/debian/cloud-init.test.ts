import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { prepareDebianImage } from '../../lab/images/debian-image.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { until } from '../../lab/until.ts';

const timeout = 40 * 60_000;
const manifest = `all:
  vars:
    vm_image: local-debian
    vm_cpu: 1
    vm_mem: 512MiB
    vm_disk: 8GiB
    vm_disks: []
    vm_user_data: user-data
    vm_boot_timeout: 30m
    vm_provision: [{ name: packages, sudo: true, run: apt-get install -y sudo }]
  hosts:
    10.10.10.10: { nodename: meta }
`;

const unwanted = 'apt-daily.timer apt-daily-upgrade.timer dnf-automatic.timer fwupd-refresh.timer';
const wanted = 'dnf-automatic-install.timer';

/** Runs before Paddock's hook, and gives the guest the enabled timers of a stock image. Each only leaves a file. */
const stockTimers = String.raw`#!/bin/sh
cd /etc/systemd/system
rm apt-daily.timer apt-daily-upgrade.timer
for timer in ${unwanted} ${wanted}; do
  [ -e /lib/systemd/system/$timer ] || cp /lib/systemd/system/apt-daily-upgrade.timer /lib/systemd/system/$timer
  mkdir $timer.d
  printf '[Timer]\nRandomizedDelaySec=0\nAccuracySec=1s\n' >$timer.d/test.conf
  printf '[Service]\nExecStart=touch /run/fired/%s\n' $timer >$(basename $timer .timer).service
done
systemctl enable ${unwanted} ${wanted} && systemctl --no-block start ${unwanted} ${wanted} && mkdir /run/fired
`;

/** Holds the package lock until the test releases it, and then fails. */
const slowScript = `#!/bin/sh
systemctl enable --now ${wanted}
apt-get -o 'DPkg::Pre-Invoke::=touch /run/locked; until [ -e /tmp/release ]; do sleep 3; done; false' -y remove acl
`;

let lab: Lab;
beforeAll(() => {
  lab = openLab({ manifest, cache: prepareDebianImage(), isolateNetwork: true });
  const parts = [
    { type: 'text/cloud-boothook', filename: 'timers', content: stockTimers },
    { type: 'text/x-shellscript', filename: 'slow', content: slowScript },
  ];
  writeFileSync(join(lab.folder, 'user-data'), `#cloud-config-archive\n${JSON.stringify(parts)}\n`);
}, timeout);
afterAll(() => lab.close());

const guest = async (script: string) =>
  (await lab.guest('meta', script, { timeoutMs: 10 * 60_000, sudo: true, trim: true })).split('\n');

test('a step waits for user data that holds the package lock for longer than guest setup', { timeout }, async () => {
  const up = lab.start(['up'], { timeoutMs: timeout });
  const line = 'waiting for cloud-init';
  await until(line, () => up.stderr().includes(line) || up.child.exitCode !== null, timeout);
  expect(up.stderr()).toContain(line);
  await guest('until [ -e /run/locked ]; do sleep 2; done');
  expect(await guest('apt-get install -y sudo >&2; echo $?')).toEqual(['100']);
  expect(lab.state().nodes['meta'].provisioning).toBeUndefined();

  await guest('touch /tmp/release');
  const { exit, stderr } = await up.finished;
  expect(exit, stderr).not.toBe(0);
  expect(stderr).toContain('vm_user_data has failed (modules-final:');
  expect(lab.state().nodes['meta'].provisioning).toBeUndefined();

  await guest('rm /var/lib/paddock/user-data-errors');
  await lab.check('up', { timeoutMs: timeout });
  expect(lab.state().nodes['meta'].provisioning.results).toMatchObject([{ step: 'packages', status: 'done' }]);
});

test('a step does not wait for a cloud-init that ended without a result', { timeout }, async () => {
  await guest('systemctl is-system-running --wait; rm /run/cloud-init/result.json');
  const { exit, stderr } = await lab.run(['provision', '--step', 'packages'], { timeoutMs: 10 * 60_000 });
  expect(exit, stderr).toBe(0);
  expect(stderr).not.toContain('waiting for cloud-init');
});

test('only the upgrade timer that user data enabled fires after a step of the clock', { timeout }, async () => {
  expect(await guest(`systemctl is-enabled ${unwanted} ${wanted}`)).toEqual([...Array(4).fill('disabled'), 'enabled']);
  expect(await guest(`systemctl is-active ${unwanted} ${wanted}`)).toEqual([...Array(4).fill('inactive'), 'active']);
  await guest(`date -s '+2 days' && until [ -e /run/fired/${wanted} ]; do sleep 1; done`);
  expect(await guest('ls /run/fired')).toEqual([wanted]);
});

test('the hook of a later boot keeps that timer, also in a node from an earlier release', { timeout }, async () => {
  const afterHook = `sh /var/lib/cloud/instance/vendor-data.txt >&2 && systemctl is-enabled ${wanted}`;
  expect(await guest(afterHook)).toEqual(['enabled']);
  expect(await guest(`rm /var/lib/cloud/instance/paddock-timers && ${afterHook}`)).toEqual(['enabled']);
});
