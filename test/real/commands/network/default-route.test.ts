/** @module-tag root */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { download, expectGateway, printRoute, throughGateway } from '../../../lab/network/default-route.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { openOutside, withOutsideResolver } from '../../../lab/network/outside.ts';
import { spawnCommand } from '../../../lab/run-command.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const manifest = ({ peer = '' }) => `all:
  vars:
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: []
    vm_provision: [{ name: mark, run: ${printRoute} >>mark }]
  hosts:
    10.10.10.10: { nodename: box, vm_interface: lan0, vm_ports: ['2201:22', '2202:10.10.10.10:22'] }
    ${peer}
`;

let lab: Lab;
let outside: Awaited<ReturnType<typeof openOutside>>;
const rootOn = (node) => (script) => lab.guest(node, script, { sudo: true });
const box = (script) => rootOn('box')(script);
const edit = (options) => writeFileSync(lab.manifest, manifest(options));
const gateway = async () => (await lab.json('status')).network.switch.gateway;
const isRunning = (pid) => existsSync(`/proc/${pid}`) && readFileSync(`/proc/${pid}/cmdline`).length > 0;

async function expectRouteToReturn() {
  await box('ip link set lan0 down; ip link set lan0 up');
  await expect.poll(() => box(printRoute), { timeout: 60_000 }).toMatch(throughGateway('10.10.10.10', 'lan0'));
  await expectGateway(box);
}

async function expectSshServer(endpoint) {
  const argv = [...lab.enterNetwork, 'bash', '-c', `head -1 </dev/tcp/${endpoint}`];
  expect((await spawnCommand(argv, { cwd: '/', env: lab.env }).finished).stdout).toContain('SSH-2.0');
}

withRealQemu(() => {
  beforeAll(async () => {
    const plain = openLab({ manifest: manifest({}), isolateNetwork: true });
    lab = plain.with({ under: withOutsideResolver(plain.folder), timeoutMs: 400_000 });
    outside = await openOutside(lab.enterNetwork);
  });
  afterAll(async () => {
    outside.stop();
    await lab.close();
  });

  test('the first step has the route, which returns after its NIC was down', async () => {
    expect((await lab.json('up')).nodes).toMatchObject([{ warnings: [] }]);
    expect(await lab.guest('box', 'cat mark')).toMatch(throughGateway('10.10.10.10', 'lan0'));
    expect(await lab.guest('box', 'ssh box hostname; ssh 10.10.10.10 hostname')).toBe('box\nbox\n');
    await expectRouteToReturn();
  });

  test.each(['SIGKILL', 'SIGSTOP'])('status reports a gateway after %s, and up replaces it', async (signal) => {
    const { pid } = await gateway();
    process.kill(pid, signal);
    expect(await gateway()).toMatchObject({ connected: false, nodes: ['box'] });
    expect(await lab.output('status')).toMatch(/warning: the gateway[^]*paddock start box/u);
    expect(await box(`${download('192.0.2.9', 3)} || echo failed`)).toBe('failed\n');
    expect((await lab.json('up')).nodes[0].repairs).toContain('reconnected to the gateway');
    expect(isRunning(pid)).toBe(false);
    await expectGateway(box);
  });

  test.each(['gateway', 'service'])('a reader gets a reset after the %s was killed and replaced', async (name) => {
    const reader = 'exec 3<>/dev/tcp/192.0.2.9/8080; echo connected; cat <&3';
    await box(`setsid bash -c '${reader}' >/tmp/reader 2>&1 </dev/null &`);
    await expect.poll(() => box('cat /tmp/reader'), { timeout: 60_000 }).toBe('connected\n');
    const { pid, gateway: link } = (await lab.json('status')).network.switch;
    process.kill(name === 'gateway' ? link.pid : pid, 'SIGKILL');
    await lab.check('up');
    await expect.poll(() => box('cat /tmp/reader'), { timeout: 30_000 }).toContain('Connection reset');
  });

  test("40 addresses download at once, which is more than QEMU's ARP table holds", async () => {
    const output = await box(`bash -c '
      for n in $(seq 101 140); do
        ip address add 10.10.10.$n/24 dev lan0
        ip route replace 192.0.2.9 via 10.0.2.4 src 10.10.10.$n
        exec {fd}<>/dev/tcp/192.0.2.9/8080
        fds="$fds $fd"
      done
      ip route del 192.0.2.9
      for fd in $fds; do printf "GET /file HTTP/1.0\\r\\n\\r\\n" >&$fd; done
      for fd in $fds; do timeout 60 tail -n 1 <&$fd; done'`);
    expect(output).toBe('ok\n'.repeat(40));
  });

  test('the gateway ends with a killed switch, also after it was replaced', async () => {
    const { pid, gateway: replaced } = (await lab.json('status')).network.switch;
    process.kill(pid, 'SIGKILL');
    await expect.poll(() => isRunning(replaced.pid), { timeout: 30_000 }).toBe(false);
    await lab.check('status --check --exit-code', { exit: 10 });
    await lab.check('up');
  });

  test('the route also returns in a later boot', async () => {
    await lab.check('restart');
    await expectRouteToReturn();
  });

  test('a closed node has the route, and its connections fail at once', async () => {
    edit({ peer: '10.10.10.11: { nodename: closed, vm_internet: false }' });
    await lab.check('up');
    const closed = rootOn('closed');
    expect(await closed(printRoute)).toMatch(throughGateway('10.10.10.11'));
    expect(await closed(`${download()} 2>&1 || :`)).toContain('No route to host');
    await outside.expectClosed(closed);
  });

  test('forwards, DNS and the gateway work beside the host link and during a partition', async () => {
    await lab.check('network connect --yes');
    await expectSshServer('10.10.10.10/22');
    await expectGateway(box);
    await lab.check('network partition box');
    expect(await box('ping -c 1 -W 2 10.10.10.11 >/dev/null || echo cut')).toBe('cut\n');
    await expectGateway(box);
    await expectSshServer('127.0.0.1/2201');
    await expectSshServer('127.0.0.1/2202');
    await outside.expectFiltered(box);
    await lab.check('network heal');
    await lab.check('network disconnect --yes');
    await expectGateway(box);
  });

  test('a closed node gets nowhere with the addresses of an open node', async () => {
    const mac = (await box('cat /sys/class/net/lan0/address')).trim();
    await rootOn('closed')(`set -e
      nic=$(ip -o -4 address | awk '/ 10.10.10.11/ { print $2 }')
      ip link set $nic address ${mac}
      ip address add 10.10.10.10/24 dev $nic
      ip route add default via 10.0.2.4 src 10.10.10.10`);
    await outside.expectClosed(rootOn('closed'));
    await expectGateway(box);
  });

  test('the gateway ends with the last VM, even without a command', async () => {
    const { pid } = await gateway();
    for (const vm of lab.vms()) process.kill(vm.pid, 'SIGKILL');
    await expect.poll(() => isRunning(pid), { timeout: 60_000 }).toBe(false);
  });
});
