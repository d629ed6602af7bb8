import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';
import { needs } from '../../../setup/needs.ts';
import { hasIpv6 } from '../../../setup/ipv6.ts';

const manifest = oneNode.replace('nodename: meta', '$&, vm_ports: [3000, "auto:localhost:3001"]');
const serve = 'echo guest >index.html; busybox httpd -p 3000 && busybox httpd -p 127.0.0.1:3001';

const get = async (host, port) => (await fetch(`http://${host}:${port}/`)).text();
const hostPortsOf = (lab) =>
  Promise.all([3000, 3001].map(async (port) => Number(await lab.output(`port meta ${port}`))));
const checkedWarnings = async (lab) => (await lab.json('status --check')).nodes[0].warnings;

async function expectBothAddresses(lab) {
  for (const port of await hostPortsOf(lab))
    for (const host of ['127.0.0.1', '[::1]']) expect(await get(host, port)).toBe('guest\n');
}

withRealQemu(() => {
  describe('on a host with ::1', needs('IPv6 on the loopback interface', hasIpv6), () => {
    let lab: Lab;
    beforeAll(async () => {
      lab = openLab({ manifest });
      await lab.check('up');
      await lab.guest('meta', serve);
    });
    afterAll(() => lab.close());

    test('both kinds of forward listen on both addresses', async () => {
      await expectBothAddresses(lab);
      expect(await checkedWarnings(lab)).toEqual([]);
    });

    test('a port that another program has on ::1 moves if it is automatic, and otherwise fails the start', async () => {
      const [port] = await hostPortsOf(lab);
      await lab.check('stop');
      const other = createServer().listen(port, '::1');
      onTestFinished(() => void other.close());
      await once(other, 'listening');
      writeFileSync(lab.manifest, manifest.replace('[3000', `["${port}:3000"`));
      const message = expect.stringMatching(`\\[::1\\]:${port} is in use by .*${process.pid}`);
      expect(await lab.json('up', { exit: 6 })).toMatchObject({ reason: 'port_taken', message });

      writeFileSync(lab.manifest, manifest);
      await lab.check('up');
      await lab.guest('meta', serve);
      expect(await hostPortsOf(lab)).not.toContain(port);
      await expectBothAddresses(lab);
    });
  });

  test('a host without IPv6 gets no warning', { tags: ['network-namespace'] }, async () => {
    const lab = openLab({ manifest, isolateNetwork: true });
    onTestFinished(() => lab.close());
    const [program, ...args] = lab.enterNetwork;
    const onHost = (...argv) => execFileSync(program, [...args, ...argv], { encoding: 'utf8' });
    onHost('ip', '-6', 'address', 'flush', 'dev', 'lo');
    expect(await lab.run('up')).toMatchObject({ exit: 0, stderr: expect.not.stringContaining('::1') });
    await lab.guest('meta', serve);
    for (const port of await hostPortsOf(lab))
      expect(onHost('curl', '-sS', '--noproxy', '*', `http://127.0.0.1:${port}/`)).toBe('guest\n');
    expect(await lab.json('up')).toMatchObject({ steps: [], nodes: [{ warnings: [] }] });
    expect(await checkedWarnings(lab)).toEqual([]);
  });
});
