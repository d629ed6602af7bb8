import { expect, test } from 'vitest';
import { openImageLab, privateCache } from '../../lab/images/committed-image.ts';
import { debianSkipReason, prepareDebianImage } from '../../lab/images/debian-image.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeout = 60 * 60_000;
const sizes = 'vm_cpu: 1, vm_mem: 512MiB, vm_disk: 8GiB';
const sourceManifest = `all:
  vars: { vm_image: local-debian, ${sizes}, vm_mtu: 9000, vm_timezone: Asia/Tokyo }
  hosts:
    10.10.10.10:
      nodename: meta
      vm_disks: [{ path: /data, size: 128MiB, fs: ext4 }]
      vm_shares: [{ host: old, guest: /old }]
`;
const copyManifest = `all:
  vars: { vm_image: local-golden, ${sizes}, vm_disks: [], node_admin_username: alice }
  hosts:
    10.20.30.40: { nodename: web, vm_shares: [{ host: new, guest: /new }] }
`;
const identity = 'sudo cat /etc/machine-id /etc/ssh/ssh_host_*.pub';

withRealQemu(() => {
  if (debianSkipReason !== null) {
    test.skip(debianSkipReason, () => undefined);
    return;
  }

  test('a cloud-init guest from a committed image has its own identity before SSH starts', { timeout }, async () => {
    const cache = privateCache(prepareDebianImage(), 'local-debian');
    const source = openImageLab(cache, sourceManifest);
    await source.check('up');
    await source.guest('meta', 'echo installed | sudo tee /mark');
    const sourceIdentity = (await source.guest('meta', identity)).split('\n');
    await source.check('image commit meta golden');
    await source.check('stop --force');

    const copy = openImageLab(cache, copyManifest);
    await copy.check('up --no-wait');
    await expect.poll(async () => (await copy.run(['exec', 'web', 'true'])).exit, { timeout, interval: 5000 }).toBe(0);
    expect(copy.accepts('web', 'dba', source.loginKey)).toBe(false);
    const ownIdentity = await copy.guest('web', identity);
    expect(ownIdentity.split('\n').filter((line) => sourceIdentity.includes(line))).toEqual([]);

    expect((await copy.json('up')).nodes).toMatchObject([{ ready: true, warnings: [] }]);
    expect(await copy.guest('web', 'id -un; hostname; date +%Z; cat /mark /new/file')).toBe(
      'alice\nweb\nUTC\ninstalled\nnew',
    );
    expect(await copy.guest('web', 'systemctl is-system-running --wait; ls /var/lib/cloud/instances')).toBe(
      `running\n${copy.state().nodes.web.uuid}`,
    );
    expect(await copy.guest('web', 'sudo journalctl -b -q -n 1 -o cat --output-fields=_MACHINE_ID')).toBe(
      ownIdentity.split('\n')[0],
    );
    const configuration = 'cat /etc/hosts /etc/fstab /proc/mounts /etc/systemd/network/*.network; ip address';
    expect(await copy.guest('web', configuration)).not.toMatch(/10\.10\.10|\/old|\/data|mtu 9000/u);
    // The root disk of a clone has the same instance ID and other keys, and must work after `disk import`.
    const hostKey = '/etc/ssh/ssh_host_ed25519_key';
    const completeIdentity = await copy.guest('web', identity);
    expect(completeIdentity).toContain(ownIdentity.split('\n').at(-1));
    await copy.guest(
      'web',
      `sudo rm ${hostKey}; sudo ssh-keygen -q -t ed25519 -N '' -f ${hostKey}; : >.ssh/authorized_keys`,
    );
    await copy.check('restart');
    expect(await copy.guest('web', identity)).toBe(completeIdentity);
  });
});
