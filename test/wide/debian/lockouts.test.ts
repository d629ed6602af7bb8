/** @module-tag root */
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { debianSkipReason } from '../../lab/debian-image.ts';
import { debianManifest, openDebianLab } from '../../lab/debian-template.ts';
import { assertNoFailedUnit } from '../../lab/failed-units.ts';
import { inTerminal } from '../../lab/in-terminal.ts';
import type { Lab } from '../../lab/open-lab.ts';
import { downloadPackages } from '../../lab/packages/package-proxy.ts';
import { asRoot, expectRootShell } from '../../lab/root-shell.ts';
import { spawnCommand } from '../../lab/run-command.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeoutMs = 30 * 60_000;

const hardening = `set -e
touch /etc/cloud/cloud-init.disabled
usermod -L -s /usr/sbin/nologin root
: >/etc/securetty
for service in login su; do echo 'auth requisite pam_deny.so' >/etc/pam.d/$service; done
echo 'umask 077' >>/etc/profile
echo exit | tee /root/.profile >/root/.bashrc
printf 'tmpfs %s tmpfs noexec 0 0\\n' /tmp /var/tmp >>/etc/fstab
mount -a
mount -o remount,noexec /run`;

const firewall = `nft 'table inet filter { chain input { type filter hook input priority 0; policy drop
  ct state established accept; ip saddr 10.10.10.0/24 tcp dport 22 accept; }; }'`;
const brokenFstab = "echo '/dev/vdz /wal ext4 x-systemd.device-timeout=5s 0 0' >>/etc/fstab";

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('a hardened Debian guest', { timeout: timeoutMs }, () => {
    let lab: Lab;
    const steps = [];
    let data = '';

    /** Runs a step that writes data and then does the damage. Returns the messages of `up`. */
    async function damage(name: string, script: string) {
      data += `${name}\n`;
      steps.push({ name, sudo: true, run: `echo ${name} | tee -a /srv/log >>/data/log\n${script}` });
      writeFileSync(join(lab.folder, 'paddock.yml'), debianManifest({ vm_provision: steps }));
      const { stdout, stderr } = await lab.check('up');
      return stdout + stderr;
    }

    const warnings = async () => (await lab.json('status --check')).nodes[0].warnings.join('\n');

    /** Runs the command that a message quotes, in the shell that it names. */
    async function followInShell(message: string) {
      const advice = /paddock (console --root meta)[^"\n]*"([^"]+)"/u.exec(message);
      expect(advice, message).not.toBeNull();
      await lab.check(advice[1], { stdin: advice[2] });
    }

    async function expectRepaired() {
      await lab.check('up');
      expect(await warnings()).toBe('');
      expect(await lab.output(['ssh', 'meta', 'sudo -n cat /srv/log /data/log'])).toBe(data + data);
    }

    beforeAll(async () => {
      lab = await openDebianLab();
      const packages = downloadPackages(['nftables']);
      // Without a name server, its retries slow the guest down.
      await asRoot(lab, 'meta', 'systemctl mask --now systemd-timesyncd');
      await lab.check(['cp', '-r', packages, 'meta:/tmp/packages']);
      await asRoot(lab, 'meta', 'cd /tmp/packages && dpkg -i *nft*.deb libjansson*.deb');
      await damage('hardening', hardening);
    }, timeoutMs);
    afterAll(() => lab.close());

    test('offers a root shell only to the owner of the lab', async () => {
      await expectRootShell(lab, 'meta');
      expect(await asRoot(lab, 'meta', 'stat -c "%U %a" /dev/vport*')).toBe('root 600\n');
      const commandLine = readFileSync(`/proc/${lab.vms()[0].pid}/cmdline`, 'utf8');
      const [, socket] = /id=root-shell,path=([^,]+)/u.exec(commandLine);
      expect(statSync(dirname(socket)).mode & 0o777).toBe(0o700);
    });

    test('is repaired after a firewall drops SSH, also without the old connection', async () => {
      expect(await damage('firewall', firewall)).toMatch(/drops new connections.*10\.0\.2\.2/u);
      expect(await warnings()).toMatch(/drops new connections/u);
      await lab.check('snapshot save firewall');
      const { stdout, stderr } = await lab.check('snapshot restore firewall --yes', { exit: 1 });
      expect(stdout + stderr).not.toMatch(/host is slow|recreate/u);
      await followInShell(stdout + stderr);
      await expectRepaired();
    });

    test('is repaired after sudo asks for a password', async () => {
      const message = await damage('sudo', 'sed -i s/NOPASSWD:// /etc/sudoers.d/*');
      expect(await warnings()).toMatch(/needs sudo without a password/u);
      await followInShell(message);
      await expectRepaired();
    });

    test('is repaired after authorized_keys is emptied', async () => {
      const advice = /refuses the login key.* run paddock restart meta/u;
      expect(await damage('keys', ': >~dba/.ssh/authorized_keys')).toMatch(advice);
      expect(await warnings()).toMatch(advice);
      await lab.check('restart meta');
      await expectRepaired();
    });

    test('is repaired after a broken fstab causes emergency mode', async () => {
      await damage('fstab', brokenFstab);
      const { failures, next } = await lab.json('restart', { exit: 1 });
      expect(failures[0].message).toMatch(/emergency mode.*\/etc\/fstab/u);
      expect(next).toEqual(expect.arrayContaining(['paddock console --root meta', 'paddock restart meta']));

      const serial = inTerminal(lab, 'paddock console meta');
      onTestFinished(serial.close);
      await serial.shows(/Ctrl-\]/u);
      serial.type('echo uid=$(id -u)\r');
      await serial.shows(/uid=0/u);

      await asRoot(lab, 'meta', 'sed -i /vdz/d /etc/fstab');
      await lab.check('restart meta');
      await expectRepaired();
      await assertNoFailedUnit(lab, 'meta');
    });

    test('has its root shell in a clone, although a session was open in the snapshot', async () => {
      const session = inTerminal(lab, 'paddock console --root meta');
      onTestFinished(session.close);
      await session.shows(/root@meta\S+# /u);
      await lab.check('console --root meta', { stdin: 'true', exit: 4 });
      await lab.check('snapshot save session');
      await lab.check('suspend');
      expect(await session.ended).toBe(0);
      await lab.check('clone copy --snapshot session');
      await expectRootShell(lab.named('copy'), 'meta');
      await lab.named('copy').check('purge --yes');
    });

    test('has no shell in emergency mode when its disk boots outside Paddock', async () => {
      await lab.check('start');
      await asRoot(lab, 'meta', `sed -i '/paddock/d' /etc/fstab; ${brokenFstab}`);
      await lab.check('stop');
      await lab.check('disk export meta / root.qcow2');
      const qemu = `qemu-system-x86_64 -accel tcg -m 512 -nodefaults -display none -serial stdio -drive file=root.qcow2,if=virtio
        -device virtio-serial-pci -chardev file,id=agent,path=port.log -device virtserialport,chardev=agent,name=agent`;
      const vm = spawnCommand(qemu.split(/\s+/u), { cwd: lab.folder, env: process.env, timeoutMs });
      onTestFinished(() => void vm.child.kill());
      await expect.poll(vm.stdout, { timeout: timeoutMs / 2, interval: 1000 }).toMatch(/account is locked|root@meta/u);
      expect(vm.stdout()).not.toContain('root@meta');
      expect(readFileSync(join(lab.folder, 'port.log'), 'utf8')).toBe('');
    });
  });
});
