/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { download, downloadByProxy, expectGateway } from '../lab/network/default-route.ts';
import { openOutside, withOutsideResolver } from '../lab/network/outside.ts';
import { openUpgradeLab } from '../lab/releases/upgrade-lab.ts';
import { installHostGit, pathWithGit } from '../lab/shares/host-git.ts';
import { expectBothStaged, openGuestShell, openHostShell } from '../lab/shares/open-shells.ts';
import { watcherPids } from '../lab/shares/share-watch.ts';

const timeout = 30 * 60_000;

const names = ['dev', 'suspended'];
const step = 'vm_provision: [{ name: once, rerun: changed, run: echo ran >>~/ran }]';
/** Counts its requests in memory, and reads a file of the share through its working directory. */
const counter = `mkfifo /tmp/ask /tmp/answer
  setsid sh -c 'n=0; while read -r _ </tmp/ask; do n=$((n + 1)); echo $n $(grep . message) >/tmp/answer; done' \\
    </dev/null >/dev/null 2>&1 &`;
const askCounter = 'echo >/tmp/ask; grep . /tmp/answer';
const readMarks = 'pwd; grep -h . ~/ran node_modules/mark';

/** The release creates a running node and a suspended node from its own `init dev`, and a snapshot with their memory. */
async function openReleasedCheckout() {
  const upgrade = openUpgradeLab('0.10.0', '', {
    ordinaryUser: true,
    groupId: 1800,
    qemu10: true,
    isolateNetwork: true,
    env: { PADDOCK_HOME: undefined, PATH: pathWithGit(temporaryDirectory('paddock-git-')) },
    directory: 'shop',
  });
  const { lab, released } = upgrade;
  const project = join(lab.folder, 'shop');
  rmSync(lab.manifest);
  execFileSync('install', ['-d', '-o', String(lab.uid), '-g', String(lab.gid), project]);
  const host = openHostShell(lab, project);
  await host.check(`git init -q; echo {} >package.json; echo first >message; echo node_modules >.gitignore
    git add .; git commit -qm first`);
  await released('init', 'dev', '--image', 'local-mini');
  const manifest = join(project, 'paddock.yml');
  const generated = readFileSync(manifest, 'utf8');
  expect(generated).toMatch(/watch: true[^]*cache: true[^]*guest_dirs: \[node_modules\]/u);
  writeFileSync(manifest, `${generated.replace(/# vm_ports: .*/u, step)}    10.10.10.11: { nodename: suspended }\n`);
  await released('up');

  const inGuests = (run, script: string): Promise<string[]> =>
    Promise.all(names.map((name) => run('exec', name, '--', 'sh', '-ec', script)));
  for (const name of names)
    await installHostGit(lab.with({ script: join(lab.folder, '.release/dist/paddock.cjs') }), name);
  expect(await inGuests(released, 'git config --get core.checkStat')).toEqual(['minimal\n', 'minimal\n']);
  await inGuests(released, `echo saved >node_modules/mark; ${counter}`);
  expect(await inGuests(released, askCounter)).toEqual(['1 first\n', '1 first\n']);
  await released('snapshot', 'save', 'warm');
  await inGuests(released, `echo latest >node_modules/mark; ${askCounter}`);
  await released('suspend', 'suspended');
  await expect.poll(() => watcherPids(lab)).not.toEqual([]);
  return { ...upgrade, project, host, inGuests };
}

test('running and suspended nodes from init dev of 0.10 keep their memory and data', { timeout }, async () => {
  const { lab, current, expectNoDrift, expectTakeover, project, host, inGuests } = await openReleasedCheckout();
  const expectInGuests = async (script: string, output: string) =>
    expect(await inGuests(current, script)).toEqual([output, output]);
  const expectMarks = (word: string) => expectInGuests(readMarks, `${project}\nran\n${word}\n`);
  const expectNoCheckStat = async (node: string) =>
    expect.soft(await lab.guest(node, 'git config --get core.checkStat || echo unset'), node).toBe('unset\n');
  const expectExactGit = (node: string) => expectBothStaged(host, openGuestShell(lab, node));
  const vms = lab.vms();
  expect(vms).toHaveLength(1);

  await expectNoCheckStat('dev');
  await expectNoDrift(names);
  await host.check('echo second >message');
  // The running node keeps the release's server, and with it the cached Git directory.
  await expectTakeover(names, { dev: [expect.stringContaining('paddock restart dev')] });
  expect(lab.vms()).toEqual(expect.arrayContaining(vms));
  await expectNoCheckStat('suspended');
  await expectMarks('latest');
  await expectInGuests(askCounter, '3 second\n');
  await expectExactGit('suspended');

  await current('snapshot', 'restore', 'warm', '--yes');
  for (const name of names) await expectNoCheckStat(name);
  await expectTakeover(names);
  await expectMarks('saved');
  await expectInGuests(askCounter, '2 second\n');
  await expectExactGit('dev');

  await current('restart');
  await expectTakeover(names);
  await expectMarks('saved');
  await expectExactGit('dev');
  expect(readdirSync(join(project, 'node_modules'))).toEqual([]);
});

const addresses = { running: '10.10.10.10', stopped: '10.10.10.11', suspended: '10.10.10.12' };
const openNodes = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [], ${step} }
  hosts:
    ${addresses.running}: { nodename: running }
    ${addresses.stopped}: { nodename: stopped, vm_proxy: 'http://127.0.0.1:3128' }
    ${addresses.suspended}: { nodename: suspended, vm_proxy: 'http://localhost:3128' }
`;

test("nodes of 0.10 lose the host's loopback ports when their VM starts, and repeat no step", { timeout }, async () => {
  const under = withOutsideResolver(temporaryDirectory('paddock-resolver-'), 'search corp.test\n');
  const { lab, released, current, expectNoDrift } = openUpgradeLab('0.10.0', openNodes, {
    isolateNetwork: true,
    under,
  });
  const outside = await openOutside(lab.enterNetwork);
  onTestFinished(outside.stop);
  const all = Object.keys(addresses);
  const asRoot = (name: string) => (script: string) => current('exec', name, '--', 'sudo', 'sh', '-c', script);
  const bootId = (run, name: string) => run('exec', name, '--', 'cat', '/proc/sys/kernel/random/boot_id');
  const expectUp = async (runningWarnings: string[]) => {
    await expectNoDrift(all);
    const up = JSON.parse(await current('up', '--json'));
    expect((up.provisioning?.steps ?? []).flatMap(({ nodes }) => nodes.filter(({ ran }) => ran))).toEqual([]);
    for (const { nodes } of [up, await lab.json('status')]) {
      const reasons = nodes.map(({ warningDetails = [] }) => warningDetails.map(({ reason }) => reason));
      expect(reasons).toEqual([runningWarnings, [], []]);
    }
    for (const name of all) expect(await lab.guest(name, `cat ran; ${download('outside')}`), name).toBe('ran\nok\n');
    for (const name of ['stopped', 'suspended']) expect(await lab.guest(name, downloadByProxy), name).toBe('ok\n');
  };
  const expectFiltered = async (name: string) => {
    await expectGateway(asRoot(name), addresses[name]);
    await outside.expectFiltered(asRoot(name));
  };
  await released('up');
  const boots = { running: await bootId(released, 'running'), suspended: await bootId(released, 'suspended') };
  await released('snapshot', 'save', 'warm');
  await released('stop', 'stopped');
  await released('suspend', 'suspended');
  const vms = lab.vms();

  await expectUp(['host_unfiltered']);
  expect(lab.vms()).toEqual(expect.arrayContaining(vms));
  expect(await bootId(current, 'suspended')).toBe(boots.suspended);
  await outside.expectOpen(asRoot('running'));
  await expectFiltered('stopped');
  await expectFiltered('suspended');

  await current('restart', 'running');
  await expectUp([]);
  await expectFiltered('running');

  await current('snapshot', 'restore', 'warm', '--yes');
  expect(await bootId(current, 'running')).toBe(boots.running);
  await expectFiltered('running');
  await expectUp([]);
});
