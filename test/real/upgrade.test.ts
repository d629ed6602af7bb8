// The disks and the saved memory of each release, in its own mini image. The other upgrade tests have further cases
// of 0.3, 0.4 and 0.10 to 0.12, and stop the nodes that a release has left running.
/** @module-tag root */
import { appendFileSync, existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { darwinEnvironment } from '../fakes/darwin-host.ts';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { expectGateway } from '../lab/network/default-route.ts';
import { downloadList, fetchFile, openInternet } from '../lab/network/internet.ts';
import { openOutside, withOutsideResolver } from '../lab/network/outside.ts';
import { openProduction, servers } from '../lab/network/server-addresses.ts';
import { writeProject } from '../lab/provision/ansible-project.ts';
import { guestMarks, openUpgradeLab, withoutBootId } from '../lab/releases/upgrade-lab.ts';

const timeout = 20 * 60_000;
const once = '{ name: once, rerun: changed, run: echo ran >>ran }';
const withStep = `vm_provision: [${once}]`;

/** `hosts` has the further variables of each node, by its name. */
function manifestOf(vars: string, hosts = { meta: '' }, image = 'local-mini') {
  const lines = Object.entries(hosts).map(
    ([name, own], index) =>
      `    10.10.10.${10 + index}: { nodename: ${name}, vm_disks: [{ path: /data, size: 64MiB }]${own && `, ${own}`} }\n`,
  );
  return `all:\n  vars: { vm_image: ${image}, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB${vars && `, ${vars}`} }\n  hosts:\n${lines.join('')}`;
}

const asRoot = (lab) => (script: string) => lab.guest('meta', script, { sudo: true });

// Each of these functions lets a release start a lab. Its `check` must pass on that release's memory and after a boot.

async function plain(version) {
  const upgrade = openUpgradeLab(version, manifestOf(withStep), { isolateNetwork: true });
  await upgrade.released('up');
  return upgrade;
}

/** The node has enough memory for QEMU's memory growth device. The release has no steps. */
async function resized(version) {
  const upgrade = openUpgradeLab(version, manifestOf('', { meta: 'vm_mem: 512MiB' }));
  const { lab, released } = upgrade;
  await released('up');
  writeFileSync(lab.manifest, manifestOf('', { meta: 'vm_mem: 768MiB, vm_cpu: 2' }));
  await released('resize', 'meta');
  await released('exec', 'meta', '--', 'sh', '-c', 'echo ran >ran');
  return { ...upgrade, check: async () => expect(await lab.guest('meta', 'nproc')).toBe('2\n') };
}

/** The added NIC and the data disk take addresses that a new device must not move. */
async function withDevices(version, firmware: string) {
  const meta = 'vm_interface: wan0, vm_nics: [{ network: back, address: 10.9.0.1/24 }]';
  const upgrade = openUpgradeLab(version, manifestOf(withStep, { meta }, `local-${firmware}`));
  const { lab, released, current } = upgrade;
  const images = join(lab.cache, 'images');
  const mini = readdirSync(images).find((name) => name.endsWith('.qcow2'));
  await released('image', 'import', join(images, mini), '--name', firmware, '--boot', firmware);
  await released('up');
  expect(lab.state().nodes.meta.machine.firmware).toBe(firmware);
  const script = 'for at in /sys/bus/pci/devices/*; do echo "${at##*/} $(cat "$at/vendor" "$at/device" | xargs)"; done';
  const listDevices = async (run) => (await run('exec', 'meta', '--', 'sh', '-c', script)).split('\n');
  const devices = await listDevices(released);
  const check = async () => expect(await listDevices(current)).toEqual(expect.arrayContaining(devices));
  return { ...upgrade, check };
}

async function withOutside(version, vars: string, under: readonly string[]) {
  const upgrade = openUpgradeLab(version, manifestOf(vars), { isolateNetwork: true, under });
  const outside = await openOutside(upgrade.lab.enterNetwork);
  onTestFinished(outside.stop);
  await upgrade.released('up');
  return { ...upgrade, outside };
}

async function closed(version) {
  const under = withOutsideResolver(temporaryDirectory('paddock-resolver-'));
  const upgrade = await withOutside(version, `${withStep}, vm_internet: false`, under);
  return { ...upgrade, check: () => upgrade.outside.expectClosed(asRoot(upgrade.lab)) };
}

/** On macOS, the release gave its VMs no port for the root shell. */
async function onDarwin(version) {
  const { env } = darwinEnvironment(temporaryDirectory('paddock-darwin-'));
  const under = ['env', ...Object.entries(env).map((entry) => entry.join('='))];
  const upgrade = await withOutside(version, `${withStep}, vm_default_route: inventory`, under);
  return { ...upgrade, check: () => expectGateway(asRoot(upgrade.lab)) };
}

async function withList(version) {
  const directory = temporaryDirectory('paddock-outside-');
  const options = { under: withOutsideResolver(directory), isolateNetwork: true };
  const upgrade = openUpgradeLab(version, manifestOf(`${withStep}, vm_internet: ${downloadList}`), options);
  const internet = await openInternet(upgrade.lab.enterNetwork, directory);
  onTestFinished(internet.stop);
  await upgrade.released('up');
  const check = async () => {
    const script = `${fetchFile('files.example.test')}; bash -c ': </dev/tcp/192.0.2.9/22' || echo refused`;
    expect(await upgrade.lab.guest('meta', script)).toBe('contents\nrefused\n');
    expect(internet.lines.filter((line) => line.startsWith('production'))).toEqual([]);
  };
  return { ...upgrade, check };
}

async function rehearsal(version) {
  const vars = `vm_ansible: { local_tasks: false }, vm_provision: [${once}, { name: play, rerun: changed, playbook: site.yml, inputs: [] }]`;
  const [web, db] = [servers.web, servers.db].map((each) => `vm_server_addresses: ${JSON.stringify(each)}`);
  const upgrade = openUpgradeLab(version, manifestOf(vars, { web, db }), { isolateNetwork: true });
  const { lab, released, current } = upgrade;
  const playWith = (redirection: string) => [
    {
      hosts: 'all',
      gather_facts: false,
      tasks: [{ raw: `echo '{{ lookup("password", "creds/db") }}' ${redirection}` }],
    },
  ];
  writeProject(lab.folder, { 'site.yml': playWith('>>password'), 'again.yml': playWith('>again') });
  const production = await openProduction(lab.enterNetwork);
  onTestFinished(production.stop);
  await released('up');
  const check = async () => {
    await production.expectUnseen(lab, 'db', servers.web);
    // Without the seed, only the file that the release created has the password.
    rmSync(join(lab.cache, 'password-seed'), { force: true });
    await current('ansible-playbook', 'again.yml');
    // A repeated step would have appended a second line to `password`.
    expect(await lab.guest('web', 'cat password again')).toMatch(/^(\S{20})\n\1\n$/u);
    expect(existsSync(join(lab.folder, 'creds'))).toBe(false);
  };
  return { ...upgrade, names: ['web', 'db'], check };
}

/** The guests of the release could reach the host's loopback ports. */
async function unfiltered(version) {
  const under = withOutsideResolver(temporaryDirectory('paddock-resolver-'), 'search corp.test\n');
  const upgrade = await withOutside(version, withStep, under);
  const check = async () => {
    await expectGateway(asRoot(upgrade.lab));
    await upgrade.outside.expectFiltered(asRoot(upgrade.lab));
  };
  return { ...upgrade, check };
}

test.each([
  ['0.2.0', 'a resized node', resized],
  ['0.4.0', 'a node under BIOS', (version) => withDevices(version, 'bios')],
  ['0.4.0', 'a node under UEFI', (version) => withDevices(version, 'uefi')],
  ['0.5.0', 'a closed node', closed],
  ['0.6.0', 'a macOS node with a gateway', onDarwin],
  ['0.7.0', 'a node with a list of destinations', withList],
  ['0.8.0', 'nodes with server addresses and a created password', rehearsal],
  ['0.9.0', 'a node', plain],
  ['0.10.0', 'an open node', unfiltered],
])('%s: the disks, suspended memory and snapshot of %s work', { timeout }, async (version, _name, start) => {
  const { released, current, expectCleanUp, names = ['meta'], check } = await start(version);
  const { mark, readMarks } = guestMarks(names);
  const takeOver = async () => {
    await expectCleanUp(names);
    return readMarks(current);
  };
  const saved = await mark(released, 'saved');
  await released('snapshot', 'save', 'warm');
  const latest = await mark(released, 'latest');
  await released('suspend');

  expect(await takeOver()).toEqual(latest);
  await check?.();

  await current('restart');
  expect(withoutBootId(await takeOver())).toEqual(withoutBootId(latest));
  await check?.();

  // The snapshot loads after a boot with the current devices, and its memory can be saved again.
  await current('snapshot', 'restore', 'warm', '--yes');
  await current('suspend');
  expect(await takeOver()).toEqual(saved);
});

test('0.1.0: the disks of stopped nodes work, and a new node reaches them', { timeout }, async () => {
  const manifest = manifestOf('').replace('64MiB', '64MiB, persistent: true');
  const { lab, released, current, expectNoDrift } = openUpgradeLab('0.1.0', manifest);
  const { mark, readMarks } = guestMarks(['meta']);
  await released('up');
  await released('exec', 'meta', '--', 'sh', '-c', 'echo ran >ran');
  const marks = await mark(released, 'saved');
  await released('stop');

  await expectNoDrift(['meta']);
  await current('start');
  expect((await lab.json('up')).nodes).toMatchObject([{ warnings: [] }]);
  expect(withoutBootId(await readMarks(current))).toEqual(withoutBootId(marks));
  appendFileSync(lab.manifest, '    10.10.10.12: { nodename: added, vm_disks: [] }\n');
  await current('up', 'added');
  await current('exec', 'added', '--', 'ping', '-c', '1', '-W', '20', '10.10.10.10');
});

test('0.3.0: a lab from a template works, and that template is missed', { timeout }, async () => {
  const { lab, released, current, expectCleanUp } = openUpgradeLab('0.3.0', manifestOf(withStep));
  const { mark, readMarks } = guestMarks(['meta']);
  const { saved } = JSON.parse(await released('up', '--cache', '--json')).cache;
  await released('purge', '--yes');
  expect(JSON.parse(await released('up', '--cache', '--json')).cache).toMatchObject({ template: saved });
  const cached = await mark(released, 'cached');
  await released('suspend');
  await expectCleanUp(['meta']);
  expect(await readMarks(current)).toEqual(cached);
  await current('purge', '--yes');

  const { cache } = await lab.json('up --cache', { timeoutMs: timeout });
  expect(cache).toMatchObject({ result: 'miss', template: null, saved: expect.any(String) });
  await current('purge', '--yes');
  // The two versions can share a cache.
  expect(await released('image', 'list', '--json')).toContain(cache.saved);
  await current('image', 'prune');
  expect((await lab.json('image list')).templates).toEqual([]);
});
