import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { twoNodes } from '../../../lab/two-nodes.ts';
import { until } from '../../../lab/until.ts';

const withPorts = (...ports) =>
  twoNodes.replace('nodename: node-1', `nodename: node-1, vm_mem: 512MiB, vm_ports: ${JSON.stringify(ports)}`);

withRealQemu(() => {
  test('the host reaches services on lab addresses and regains freed memory', async () => {
    const lab = openLab({ manifest: withPorts('8080:10.10.10.11:80', '8081:80'), isolateNetwork: true });
    onTestFinished(() => lab.close());
    const inGuest = (script) => lab.guest('node-1', script, { sudo: true, errexit: true });
    const curl = (...words) => {
      const [program, ...rest] = [...lab.enterNetwork, 'curl', '-sm', '15', ...words];
      return spawnSync(program, rest, { encoding: 'utf8', env: lab.env }).stdout.trim();
    };
    await lab.check('up');
    await inGuest(`ip addr add 10.10.10.99/24 dev $(ip -o addr | awk '/10.10.10.11/ { print $2 }')
      for n in 11 99; do mkdir /tmp/$n; echo $n >/tmp/$n/index.html; busybox httpd -p 10.10.10.$n:80 -h /tmp/$n; done`);
    expect([curl('127.0.0.1:8080'), curl('127.0.0.1:8081')]).toEqual(['11', '']);

    const { pid } = lab.state().nodes['node-1'].process;
    writeFileSync(lab.manifest, withPorts('8080:10.10.10.99:80', '8081:10.10.10.11:80'));
    await lab.check('up');
    expect([curl('127.0.0.1:8080'), curl('127.0.0.1:8081')]).toEqual(['99', '11']);

    const proxy = lab.start(['proxy', '--json']);
    await until('the proxy', () => proxy.stdout().endsWith('\n'));
    const url = 'socks5h://127.0.0.1:1080';
    expect(JSON.parse(proxy.stdout())).toEqual({ url, port: 1080, node: 'meta' });
    const fetchAll = () => ['10.10.10.11', 'node-1', '10.10.10.99'].map((host) => curl('-x', url, host));
    expect(fetchAll()).toEqual(['11', '11', '99']);
    expect(JSON.parse((await lab.run(['proxy', '--json'])).stdout).reason).toBe('proxy_port_unavailable');
    await lab.check('stop meta');
    await until('the proxy to move', () => proxy.stdout().includes('node-1'));
    expect(fetchAll()).toEqual(['11', '11', '99']);
    proxy.child.kill('SIGINT');
    expect((await proxy.finished).exit).toBe(130);
    expect(fetchAll()).toEqual(['', '', '']);

    const residentMiB = () => Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]) / 1024;
    await inGuest('mkdir /tmp/m; mount -t tmpfs -o size=310m m /tmp/m; dd if=/dev/zero of=/tmp/m/f bs=1M count=300');
    const fullMiB = residentMiB();
    await inGuest('rm /tmp/m/f');
    await until('the memory to return', () => residentMiB() < fullMiB - 250);
    process.stderr.write(`resident memory: ${fullMiB.toFixed()} MiB, then ${residentMiB().toFixed()} MiB\n`);
  });
});
