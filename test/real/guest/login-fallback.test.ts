/** @module-tag network-namespace */
// The image has no packet filter. A server on one address rejects the other logins, and a black hole route drops them.
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { prepareMiniImage } from '../../lab/images/mini-image.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

function manifest(node = {}): string {
  const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_disks: [] };
  return JSON.stringify({ all: { vars, hosts: { '10.10.10.10': { nodename: 'a', ...node } } } });
}

const listenOn = (address) =>
  `sed -i 's/dropbear -F.* -E/dropbear -F -p ${address}:22 -E/' /etc/inittab; kill -HUP 1
  until netstat -ltn | grep -q ' ${address}:22 '; do sleep 0.2; done`;

const dropAtBoot = (command) => `echo '::sysinit:/bin/sh -c "ip ${command}"' >>/etc/inittab`;

withRealQemu(() => {
  describe('logins', { timeout: 600_000 }, () => {
    let lab: Lab;
    const asRoot = (script) => lab.guest('a', script, { sudo: true });
    const warnings = async () => (await lab.json('status --check')).nodes[0].warnings;
    /** The source and the destination of a new login. */
    const newLogin = () => lab.output(['ssh', 'a', 'set -- $SSH_CONNECTION; echo $1 $3']);

    beforeAll(async () => {
      const options = { manifest: manifest(), cache: prepareMiniImage(), isolateNetwork: true };
      lab = openLab(options).with({ timeoutMs: 300_000, trim: true });
      await lab.check('up');
    }, 600_000);
    afterAll(() => lab.close());

    test('use the management NIC, also while the link is down', async () => {
      expect(await lab.guest('a', 'echo $SSH_CONNECTION')).toMatch(/^10\.0\.2\.2 /u);
      await lab.check('network partition a --link-down');
      expect(await newLogin()).toBe('10.0.2.2 10.0.2.15');
      await lab.check('network heal');
    });

    test('fall back when the management NIC rejects them', async () => {
      await asRoot(listenOn('10.10.10.10'));
      expect(await Promise.all([newLogin(), newLogin(), newLogin()])).toEqual(Array(3).fill('10.0.2.4 10.10.10.10'));
      expect(await warnings()).toEqual([]);
    });

    test('fall back after a boot in which the management NIC drops them, also under a fault', async () => {
      await asRoot(dropAtBoot('route add blackhole 10.0.2.2'));
      await lab.check('restart');
      expect(await asRoot('ip route')).toContain('blackhole 10.0.2.2');
      await lab.check('network delay a 5s');
      expect(await newLogin()).toBe('10.0.2.4 10.10.10.10');
      await lab.check('network heal');
    });

    test('work after a boot with allowed destinations, and open nothing', async () => {
      writeFileSync(lab.manifest, manifest({ vm_internet: ['192.0.2.1'] }));
      await lab.check('reload');
      expect(await newLogin()).toBe('10.0.2.4 10.10.10.10');
      // With vm_host_ports, the gateway's address leads to the host's loopback ports.
      const [, port] = /Port (\d+)/u.exec(await lab.output('ssh-config'));
      const probe = `timeout 20 bash -c ': </dev/tcp/10.0.2.4/${port}' 2>&1 || true`;
      expect(await lab.guest('a', probe)).toMatch(/unreachable|No route/u);
    });
  });
});
