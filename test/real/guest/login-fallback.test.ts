/** @module-tag network-namespace */
// The image has no packet filter. A server on one address rejects the other logins, and a black hole route drops them.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { prepareMiniImage } from '../../lab/images/mini-image.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

function manifest(node: object): string {
  const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_disks: [] };
  return JSON.stringify({ all: { vars, hosts: { '10.10.10.10': { nodename: 'a', ...node } } } });
}

const listenOn = (address) =>
  `sed -i 's/dropbear -F.* -E/dropbear -F -p ${address}:22 -E/' /etc/inittab; kill -HUP 1
  until netstat -ltn | grep -q ' ${address}:22 '; do sleep 0.2; done`;

const dropAtBoot = (command) => `echo '::sysinit:/bin/sh -c "ip ${command}"' >>/etc/inittab`;

function childrenOf(pid): number[] {
  return readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean).map(Number);
}

function commandOf(pid): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8');
  } catch {
    return '';
  }
}

withRealQemu(() => {
  describe('logins', { timeout: 600_000 }, () => {
    let lab: Lab;
    const edit = (node) => writeFileSync(lab.manifest, manifest(node));
    const asRoot = (script) => lab.guest('a', script, { sudo: true });
    const warnings = async () => (await lab.json('status --check')).nodes[0].warnings;
    /** The source and the destination of a new login. */
    const newLogin = () => lab.output(['ssh', 'a', 'set -- $SSH_CONNECTION; echo $1 $3']);

    beforeAll(async () => {
      const options = { manifest: manifest({}), cache: prepareMiniImage(), isolateNetwork: true };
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

    test.each([[['192.0.2.1']], [false]])(
      'work after a boot with vm_internet: %j, and open nothing',
      async (access) => {
        edit({ vm_internet: access });
        await lab.check('reload');
        expect(await newLogin()).toBe('10.0.2.4 10.10.10.10');
        // With vm_host_ports, the gateway's address leads to the host's loopback ports.
        const [, port] = /Port (\d+)/u.exec(await lab.output('ssh-config'));
        const probe = `timeout 20 bash -c ': </dev/tcp/10.0.2.4/${port}' 2>&1 || true`;
        expect(await lab.guest('a', probe)).toMatch(/unreachable|No route/u);
      },
    );

    test('carry a copy after a resume', async () => {
      await lab.check('suspend');
      await lab.check('up');
      const data = '0123456789abcde\n'.repeat(200_000);
      writeFileSync(join(lab.folder, 'sent'), data);
      await lab.check('cp sent a:file');
      await lab.check('cp a:file received');
      expect(readFileSync(join(lab.folder, 'received'), 'utf8') === data).toBe(true);
    });

    test('leave no process behind a killed relay, which up replaces', async () => {
      const [, monitor] = /id=relay,path=([^,]+)/u.exec(commandOf(lab.vms()[0].pid));
      const relay = readdirSync('/proc').find((pid) => commandOf(pid).endsWith(`\0${monitor}\0`));
      const [qemu] = childrenOf(relay).flatMap(childrenOf);
      expect(commandOf(qemu)).toContain('hub-login');
      process.kill(Number(relay), 'SIGKILL');
      await expect.poll(() => commandOf(qemu), { timeout: 30_000 }).toBe('');
      await lab.check('up');
      expect(await newLogin()).toBe('10.0.2.4 10.10.10.10');
    });

    test('reach a server that listens only on a server address, which up has added', async () => {
      edit({ vm_internet: false, vm_server_addresses: ['203.0.113.11'] });
      await lab.check('up');
      await asRoot(listenOn('0.0.0.0'));
      expect(await newLogin()).toBe('10.0.2.4 10.10.10.10');
      await asRoot(listenOn('203.0.113.11'));
      expect(await newLogin()).toBe('10.0.2.4 203.0.113.11');
      await lab.check('restart');
      expect(await warnings()).toEqual([]);
    });

    test('are reported if both NICs drop them', async () => {
      await asRoot(dropAtBoot('route replace blackhole 10.0.2.4'));
      expect(await lab.run('restart')).toMatchObject({
        exit: 1,
        stderr: expect.stringContaining('drops new connections'),
      });
    });
  });
});
