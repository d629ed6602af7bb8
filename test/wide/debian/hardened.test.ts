/** @module-tag root */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { acceptsKeyOf } from '../../lab/lifecycle/clones.ts';
import { rootShell } from '../../lab/commands.ts';
import { privateCache } from '../../lab/images/committed-image.ts';
import { debianSkipReason, prepareDebianImage } from '../../lab/images/debian-image.ts';
import { assertNoFailedUnit } from '../../lab/guest/failed-units.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeout = 180 * 60_000;
const manifest = `all:
  vars:
    vm_image: local-debian
    vm_cpu: 1
    vm_mem: 512MiB
    vm_disk: 8GiB
    vm_ssh_port: 2222
    vm_boot_timeout: 45m
    vm_provision:
      - { name: system, script: harden-system.sh, sudo: true }
      - { name: ssh, script: harden-ssh.sh, sudo: true }
      - { name: data, script: write-data.sh, sudo: true }
  hosts:
    10.10.10.10: { nodename: meta, vm_user_data: user-data, vm_disks: [{ path: /data, size: 128MiB, fs: ext4 }] }
`;

/** The first two scripts have the effects of dev-sec's roles os_hardening and ssh_hardening. */
const files = {
  'harden-system.sh': `#!/bin/sh -e
printf 'install %s /bin/true\\n' cramfs hfs squashfs udf vfat dccp sctp >/etc/modprobe.d/hardening.conf
sed -i 's/^UMASK.*/UMASK 077/' /etc/login.defs
echo 'session optional pam_umask.so umask=077' | tee -a /etc/pam.d/common-session >>/etc/pam.d/common-session-noninteractive
printf 'tmpfs %s tmpfs nosuid,nodev,noexec 0 0\\n' /tmp /var/tmp /dev/shm /run >>/etc/fstab
echo 'proc /proc proc nosuid,nodev,noexec,hidepid=2 0 0' >>/etc/fstab
mount /tmp
mount /var/tmp
for path in /dev/shm /run /proc; do mount -o remount $path; done
printf '%s\\n' net.ipv4.conf.all.rp_filter=1 net.ipv4.conf.all.arp_ignore=1 kernel.sysrq=0 >/etc/sysctl.d/hardening.conf
`,
  'harden-ssh.sh': `#!/bin/sh -e
cat >/etc/ssh/sshd_config <<END
Port 2222
HostKey /etc/ssh/ssh_host_ecdsa_key
HostKey /etc/ssh/ssh_host_ed25519_key
KexAlgorithms curve25519-sha256@libssh.org
Ciphers aes256-gcm@openssh.com,aes256-ctr
PermitRootLogin no
AuthenticationMethods publickey
MaxAuthTries 2
AllowTcpForwarding no
AllowAgentForwarding no
UsePAM yes
END
chmod 600 /etc/ssh/sshd_config /etc/ssh/ssh_host_ecdsa_key /etc/ssh/ssh_host_ed25519_key
systemctl restart ssh
`,
  'write-data.sh': `#!/bin/sh -e
echo db1.corp >/etc/hostname
echo '127.0.0.2 db1.corp' >>/etc/hosts
hostname -F /etc/hostname
for file in /var/kept /data/kept; do head -c 1M /dev/urandom >$file; done
`,
  'user-data': `#cloud-config
bootcmd: ["echo boot >>/var/boots"]
runcmd: ["echo first >>/var/firsts"]
`,
};

const printFacts = `hostname; cat /var/firsts; ip -4 -o address show private0 | grep -o '10[0-9.]*/24'
sha256sum /var/kept /data/kept; cat /etc/machine-id`;
const printHostKeys = 'for key in /etc/ssh/ssh_host_*_key; do ssh-keygen -y -f $key; done';

withRealQemu(() => {
  if (debianSkipReason !== null) {
    test.skip(debianSkipReason, () => undefined);
    return;
  }

  test('a hardened BIOS guest keeps its identity and can be copied, also without cloud-init', { timeout }, async () => {
    const lab = openLab({ manifest, cache: privateCache(prepareDebianImage(), 'local-debian'), isolateNetwork: true });
    onTestFinished(() => lab.close());
    for (const [name, text] of Object.entries(files)) writeFileSync(join(lab.folder, name), text);
    const source = lab.with({ ...rootShell, timeoutMs: timeout });
    const [cached, warm, cold, imported, bare] = ['cached', 'warm', 'cold', 'imported', 'bare'].map(source.named);

    await source.check('up --cache');
    expect(source.state().nodes.meta.machine.firmware).toBe('bios');
    const facts = await source.guest('meta', printFacts);
    expect(facts).toMatch(/^db1\.corp\nfirst\n10\.10\.10\.10\/24\n/u);
    const hostKeys = (await source.guest('meta', printHostKeys)).split('\n');
    const expectIntact = async (target: Lab, cloudInitBoots: number) => {
      await assertNoFailedUnit(target, 'meta');
      expect(await target.guest('meta', `${printFacts}; wc -l </var/boots`)).toBe(`${facts}\n${cloudInitBoots}`);
    };
    const expectCopy = async (copy: Lab, origin: Lab, cloudInitBoots: number) => {
      await expectIntact(copy, cloudInitBoots);
      expect([await acceptsKeyOf(copy, copy), await acceptsKeyOf(copy, origin)]).toEqual([true, false]);
      const ownKeys = (await copy.guest('meta', printHostKeys)).split('\n');
      expect(ownKeys.filter((key) => !hostKeys.includes(key))).toHaveLength(2);
      hostKeys.push(...ownKeys);
    };

    // cloud-init is cleaned, and from here on cannot mount its seed.
    await source.guest('meta', 'cloud-init clean');
    expect((await source.json('up')).nodes).toMatchObject([{ ready: true, warnings: [] }]);
    await source.check('restart');
    await expectIntact(source, 2);
    expect(await source.guest('meta', printHostKeys)).toBe(hostKeys.join('\n'));
    expect(await source.guest('meta', 'cat /proc/filesystems')).not.toContain('vfat');

    await source.check('snapshot save hardened');
    await source.guest('meta', 'rm /var/kept /data/kept');
    await source.check('snapshot restore hardened --yes');
    await expectIntact(source, 2);
    await source.check('stop --force');

    expect((await cached.json('up --cache')).cache.result).toBe('hit');
    await expectCopy(cached, source, 1);
    await cached.check('stop --force');

    await source.check('clone warm --snapshot hardened');
    await expectCopy(warm, source, 2);
    await warm.check('stop --force');

    await source.check('clone cold --snapshot hardened --disk-only');
    await expectCopy(cold, source, 3);

    const archive = join(lab.folder, 'lab.tar.gz');
    await cold.guest('meta', 'touch /etc/cloud/cloud-init.disabled');
    await cold.check('stop');
    await cold.check(['export', archive]);
    await imported.check(['import', archive]);
    await expectCopy(imported, cold, 3);

    await imported.guest('meta', 'dpkg --purge cloud-init; rm -rf /etc/cloud /var/lib/cloud');
    await imported.check('stop');
    await imported.check('clone bare');
    await bare.check('start');
    await expectCopy(bare, imported, 3);
  });
});
