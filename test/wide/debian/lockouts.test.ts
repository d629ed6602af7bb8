// A hardened Debian guest without cloud-init. The tests build on each other, because each boot takes a minute.
/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { debianManifest, openDebianLab } from '../../lab/images/debian-template.ts';
import { assertNoFailedUnit } from '../../lab/guest/failed-units.ts';
import { inTerminal, pasteNext } from '../../lab/in-terminal.ts';
import { acceptsKeyOf } from '../../lab/lifecycle/clones.ts';
import type { Lab } from '../../lab/open-lab.ts';
import { downloadPackages } from '../../lab/packages/package-proxy.ts';
import { asRoot, expectRootShell } from '../../lab/guest/root-shell.ts';
import { spawnCommand } from '../../lab/run-command.ts';

const timeoutMs = 30 * 60_000;
vi.setConfig({ testTimeout: timeoutMs });

const firewallPackages = /^(?:ufw|iptables|nftables|lib(?:nf|netfilter|jansson))/u;
/** The packages' own scripts take minutes in an emulated guest. */
const installFirewalls = `set -e
tar -xf /tmp/firewalls.tar -C / --keep-directory-symlink --no-overwrite-dir
for name in ip{,6}tables{,-restore}; do ln -s xtables-nft-multi /usr/sbin/$name; done
cp /usr/share/ufw/ufw.conf /usr/share/ufw/iptables/*.rules /etc/ufw
sed -i s/^IPV6=yes/IPV6=no/ /etc/default/ufw`;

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

const firewall = `nft 'table inet site { chain inbound { type filter hook input priority 0; policy drop
  ct state established accept; ip saddr 10.10.10.0/24 tcp dport 22 accept; }; }'`;
const brokenFstab = "echo '/dev/vdz /wal ext4 x-systemd.device-timeout=5s 0 0' >>/etc/fstab";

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

/** Requires a failed check with one suggestion, and a passed check after following it. */
async function followCheck(expected: RegExp) {
  const { stdout } = await lab.check('status --check --exit-code', { exit: 10 });
  expect.soft(stdout).toMatch(expected);
  expect.soft(stdout.match(/next: /gu), stdout).toHaveLength(1);
  await pasteNext(lab, stdout);
  await lab.check('status --check --exit-code');
  expect(await lab.guest('meta', 'sudo -n cat /srv/log /data/log')).toBe(data + data);
}

async function expectRepaired() {
  await lab.check('up');
  expect(await warnings()).toBe('');
  expect(await lab.output(['ssh', 'meta', 'sudo -n cat /srv/log /data/log'])).toBe(data + data);
}

beforeAll(async () => {
  lab = await openDebianLab();
  const packages = downloadPackages(['nftables', 'ufw']);
  // Without a name server, its retries slow the guest down.
  await asRoot(lab, 'meta', 'systemctl mask --now systemd-timesyncd');
  const root = join(lab.folder, 'firewalls');
  for (const name of readdirSync(packages).filter((each) => firewallPackages.test(each)))
    execFileSync('dpkg-deb', ['-x', join(packages, name), root]);
  execFileSync('tar', ['-cf', `${root}.tar`, '-C', root, '--exclude=doc', '--exclude=man', '.']);
  await lab.check(['cp', `${root}.tar`, 'meta:/tmp']);
  await asRoot(lab, 'meta', installFirewalls);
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

test.each([
  ['nftables', firewall, /nft insert rule inet site inbound/u, 'nft delete table inet site'],
  ['ufw', 'ufw --force enable', /ufw prepend allow/u, 'ufw disable'],
  [
    'AllowUsers',
    'echo AllowUsers deploy >/etc/ssh/sshd_config.d/site.conf; systemctl reload ssh',
    /AllowUsers dba/u,
    ':',
  ],
])('passes its check again after the printed repair of %s', async (_name, script, repair, cleanup) => {
  await asRoot(lab, 'meta', script);
  await followCheck(repair).finally(() => asRoot(lab, 'meta', cleanup));
});

test('fails its check while an XFS is shut down', async () => {
  await asRoot(lab, 'meta', 'truncate -s 300M /srv/xfs && mkfs.xfs -q /srv/xfs && mount /srv/xfs /data');
  onTestFinished(() => asRoot(lab, 'meta', 'umount /data && rm /srv/xfs'));
  expect(await warnings()).toBe('');
  await asRoot(lab, 'meta', 'xfs_io -x -c shutdown /data');
  expect(await warnings()).toMatch(/^\/data cannot be written/u);
});

test('is repaired after a firewall drops SSH, also without the old connection', async () => {
  expect(await damage('firewall', firewall)).toMatch(/drops new connections.*10\.0\.2\.2/u);
  expect(await warnings()).toMatch(/drops new connections/u);
  await lab.check('snapshot save firewall');
  const { stdout, stderr } = await lab.check('snapshot restore firewall --yes', { exit: 1 });
  expect(stdout + stderr).not.toMatch(/host is slow|recreate/u);
  await pasteNext(lab, stdout + stderr);
  await expectRepaired();
});

test('is repaired after sudo asks for a password', async () => {
  const message = await damage('sudo', 'sed -i s/NOPASSWD:// /etc/sudoers.d/*');
  expect(await warnings()).toMatch(/needs sudo without a password/u);
  await pasteNext(lab, message);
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

test('has its own keys and its root shell in a clone, although a session was open in the snapshot', async () => {
  const printHostKey = 'ssh-keygen -y -f /etc/ssh/ssh_host_ed25519_key';
  const hostKey = await asRoot(lab, 'meta', printHostKey);
  const session = inTerminal(lab, 'paddock console --root meta');
  onTestFinished(session.close);
  await session.shows(/root@meta\S+# /u);
  await lab.check('console --root meta', { stdin: 'true', exit: 4 });
  await lab.check('snapshot save session');
  await lab.check('suspend');
  expect(await session.ended).toBe(0);
  await lab.check('clone copy --snapshot session');
  const copy = lab.named('copy');
  await expectRootShell(copy, 'meta');
  expect(await asRoot(copy, 'meta', printHostKey)).not.toBe(hostKey);
  expect([await acceptsKeyOf(copy, copy), await acceptsKeyOf(copy, lab)]).toEqual([true, false]);
  await copy.check('purge --yes');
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
