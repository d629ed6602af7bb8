/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { checkExit } from '../lab/commands.ts';
import type { Lab } from '../lab/open-lab.ts';
import { spawnCommand } from '../lab/run-command.ts';
import { openProduction, servers } from '../lab/network/server-addresses.ts';
import { guestMarks, openUpgradeLab, withoutBootId } from '../lab/releases/upgrade-lab.ts';

const timeout = 20 * 60_000;

const forward = 'vm_ports: ["auto:localhost:3000"]';
const step = 'vm_provision: [{ name: once, rerun: changed, run: echo ran >>ran }]';
const startServer = ['busybox', 'httpd', '-p', '127.0.0.1:3000', '-h', '/etc'];

/** Requests the guest's /etc/hostname through a port on the lab's host. */
async function fetchHostname(lab: Lab, hostPort: number): Promise<string> {
  const script = `fetch('http://127.0.0.1:${hostPort}/hostname').then((reply) => reply.text()).then(console.log)`;
  const argv = [...lab.enterNetwork, process.execPath, '-e', script];
  return checkExit(argv, await spawnCommand(argv, { cwd: lab.folder, env: lab.env }).finished).stdout.trim();
}

test('a running node from init --share of 0.9 keeps its process, work directory and forward', { timeout }, async () => {
  const { lab, released, current, expectTakeover } = openUpgradeLab('0.9.0', '', {
    isolateNetwork: true,
    homeName: '.paddock',
    env: { PADDOCK_HOME: undefined },
    directory: 'shop/api',
  });
  const project = join(lab.folder, 'shop');
  const manifest = join(project, 'paddock.yml');
  rmSync(lab.manifest);
  mkdirSync(join(project, 'api'), { recursive: true });
  execFileSync('git', ['init', '--quiet', project]);
  await released('init', '--share', '--image', 'local-mini');
  writeFileSync(manifest, readFileSync(manifest, 'utf8').replace(/# vm_ports: .*/u, `${forward}\n    ${step}`));
  await released('up');
  await released('exec', '--', ...startServer);
  const { hostPort } = JSON.parse(await released('port', 'dev', '3000', '--json'));
  expect(await fetchHostname(lab, hostPort)).toBe('dev');
  const vms = lab.vms();
  expect(vms).toHaveLength(1);

  const expectWorking = async (label: string) => {
    expect(await current('exec', '--', 'pwd')).toBe('/src/api\n');
    expect(await lab.output('exec -- pwd', { cwd: project })).toBe('/src\n');
    await lab.guest('dev', `cp ~/ran ${label}`);
    expect(readFileSync(join(project, 'api', label), 'utf8')).toBe('ran\n');
    expect(await fetchHostname(lab, hostPort)).toBe('dev');
  };
  await expectWorking('before');
  // The running node keeps the release's server, which bypasses the cache only with virtiofsd 1.13.
  const isCached = lab.state().nodes.dev.shareServers.outputs.uncached !== true;
  await expectTakeover(['dev'], { dev: isCached ? [expect.stringContaining('paddock restart dev')] : [] });
  expect(lab.vms()).toEqual(vms);
  expect((await lab.json('list')).labs).toMatchObject([{ name: 'default' }]);
  await expectWorking('taken-over');

  await current('restart');
  expect(lab.vms()).toMatchObject([{ pid: expect.toSatisfy((pid) => pid !== vms[0].pid) }]);
  await current('exec', '--', ...startServer);
  await expectTakeover(['dev']);
  await expectWorking('restarted');
});

// The nodes have no share, because only QEMU 10 can save memory with virtiofs.
const twoNodes = `all:
  vars:
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: [{ path: /data, size: 64MiB }]
    vm_forward_agent: true
    ${forward}
    ${step}
  hosts:
    10.10.10.10: { nodename: running, vm_server_addresses: ${JSON.stringify(servers.web)} }
    10.10.10.11: { nodename: suspended, vm_server_addresses: ${JSON.stringify(servers.db)} }
`;

test('running and suspended nodes of 0.9 keep their memory and forwards', { timeout }, async () => {
  const names = ['running', 'suspended'];
  const { lab, released, current, expectTakeover } = openUpgradeLab('0.9.0', twoNodes, { isolateNetwork: true });
  const { inGuests, mark, readMarks } = guestMarks(names);
  const production = await openProduction(lab.enterNetwork);
  onTestFinished(production.stop);
  const takeOver = async () => {
    await expectTakeover(names);
    for (const name of names)
      expect(await fetchHostname(lab, (await lab.json(`port ${name} 3000`)).hostPort)).toBe(name);
    await production.expectUnseen(lab, 'suspended', servers.web);
    return readMarks(current);
  };

  await released('up');
  // These servers survive only in the memory of the guests.
  await inGuests(released, startServer.join(' '));
  const saved = await mark(released, 'saved');
  await released('snapshot', 'save', 'warm');
  const latest = await mark(released, 'latest');
  await released('suspend', 'suspended');
  const vms = lab.vms();
  const { pid } = JSON.parse(await released('status', '--json')).network.switch;

  expect(await takeOver()).toEqual(latest);
  expect(lab.vms()).toEqual(expect.arrayContaining(vms));
  // The switch of 0.9 has an earlier protocol.
  expect((await lab.json('status')).network.switch).toMatchObject({
    state: 'running',
    pid: expect.toSatisfy((now) => now !== pid),
  });

  await current('snapshot', 'restore', 'warm', '--yes');
  expect(await takeOver()).toEqual(saved);

  await current('restart');
  await inGuests(current, startServer.join(' '));
  expect(withoutBootId(await takeOver())).toEqual(withoutBootId(saved));
});
