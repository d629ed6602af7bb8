/** @module-tag root */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { writeProject } from '../lab/provision/ansible-project.ts';
import { openProduction, servers } from '../lab/network/server-addresses.ts';
import { oneNode } from '../lab/two-nodes.ts';
import { guestMarks, openUpgradeLab, withoutBootId } from '../lab/releases/upgrade-lab.ts';

const timeout = 20 * 60_000;

const addresses = { running: servers.web, suspended: servers.db };
type Name = keyof typeof addresses;

const manifestOf = (names: readonly Name[]) => `all:
  vars:
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_ansible: { local_tasks: false }
    vm_disks: [{ path: /data, size: 64MiB }]
    vm_provision:
      - { name: once, rerun: changed, run: echo ran >>ran }
      - { name: play, rerun: changed, playbook: site.yml, inputs: [] }
  hosts: { ${names.map((name, index) => `10.10.10.${10 + index}: { nodename: ${name}, vm_server_addresses: ${JSON.stringify(addresses[name])} }`).join(', ')} }
`;

const playWith = (redirection: string) => [
  { hosts: 'all', gather_facts: false, tasks: [{ raw: `echo '{{ lookup("password", "creds/db") }}' ${redirection}` }] },
];

function openAddressedLab(names: readonly Name[]) {
  const upgrade = openUpgradeLab('0.8.0', manifestOf(names), { isolateNetwork: true });
  const { lab, current } = upgrade;
  writeProject(lab.folder, { 'site.yml': playWith('>>password'), 'again.yml': playWith('>again') });
  const marks = guestMarks(names);
  const takeOver = async () => {
    await upgrade.expectTakeover(names);
    return marks.readMarks(current);
  };
  /** A repeated step would have appended a second line to `password`. */
  const expectSamePassword = async () => {
    await current('ansible-playbook', 'again.yml');
    for (const name of names) expect(await lab.guest(name, 'cat password again')).toMatch(/^(\S{20})\n\1\n$/u);
    expect(existsSync(join(lab.folder, 'creds'))).toBe(false);
  };
  return { ...upgrade, ...marks, takeOver, expectSamePassword };
}

test('running and suspended nodes of 0.8 keep their memory, server addresses, password and records', {
  timeout,
}, async () => {
  const names = ['running', 'suspended'] as const;
  const { lab, released, current, mark, takeOver, expectSamePassword } = openAddressedLab(names);
  const production = await openProduction(lab.enterNetwork);
  onTestFinished(production.stop);
  const expectAddresses = async () => {
    const logins = servers.db.map((address) => `ssh -n ${address} 'set -- $SSH_CONNECTION; echo $1 $3'`);
    const ends = servers.db.map((address, family) => `${servers.web[family]} ${address}\n`);
    expect(await lab.guest('running', logins.join(' && '))).toBe(ends.join(''));
    await production.expectUnseen(lab, 'suspended', servers.web);
  };

  await released('up');
  const saved = await mark(released, 'saved');
  await released('snapshot', 'save', 'warm');
  await released('changes', '--save', 'released');
  await lab.check('changes --since released --exit-code');
  const latest = await mark(released, 'latest');
  await lab.check('status --check --exit-code');
  await released('suspend', 'suspended');
  const vms = lab.vms();

  expect(await takeOver()).toEqual(latest);
  expect(lab.vms()).toEqual(expect.arrayContaining(vms));
  await expectAddresses();
  const { nodes } = await lab.json('changes --since released --patch');
  expect(nodes).toMatchObject(names.map((name) => ({ name, status: 'changed', event: null })));
  const patch = expect.stringContaining('-saved\n+latest');
  // Guest setup has added the host's name, and corrected the boot script of the old mini image.
  // The resumed node also has a new VM, whose management NIC has no IPv6.
  for (const { name, changes } of nodes)
    expect(changes).toMatchObject([
      ...(name === 'suspended' ? [{ name: 'net.ipv6.conf.mgmt0.disable_ipv6', details: ['0 → 1'] }] : []),
      { name: '/data/marker', patch },
      { name: '/etc/hosts', details: ['+1 -0'], patch: expect.stringContaining('+10.0.2.2 host.paddock.internal') },
      { name: '/marker', patch },
      { name: '/usr/lib/mini/identity' },
    ]);
  // Without the seed, only the file that 0.8 created has the password.
  rmSync(join(lab.cache, 'password-seed'));
  await expectSamePassword();

  await current('snapshot', 'restore', 'warm', '--yes');
  expect(await takeOver()).toEqual(saved);
  await expectAddresses();

  await current('restart');
  expect(withoutBootId(await takeOver())).toEqual(withoutBootId(saved));
  await expectAddresses();
});

test('a node that 0.8 loaded from a template keeps its password, and is adopted with its addresses', {
  timeout,
}, async () => {
  const { lab, released, mark, takeOver, expectSamePassword } = openAddressedLab(['running']);
  const { saved } = JSON.parse(await released('up', '--cache', '--json')).cache;
  await released('purge', '--yes');
  expect(JSON.parse(await released('up', '--cache', '--json')).cache).toMatchObject({ result: 'hit', template: saved });
  expect((await lab.json('image list')).templates).toContainEqual(
    expect.objectContaining({ id: saved, nodes: ['running'], steps: ['once', 'play'], problem: null }),
  );
  const cached = await mark(released, 'cached');
  expect(await takeOver()).toEqual(cached);
  // The purge has deleted the password's file, so only the seed of 0.8 yields the password.
  await expectSamePassword();

  const nodeFile = join(lab.home, lab.state().nodes.running.folder, 'node.json');
  expect(JSON.parse(readFileSync(nodeFile, 'utf8')).format).toBe(4);
  const { spec } = lab.state().nodes.running;
  const [{ pid }] = lab.vms();
  const state = join(lab.home, 'state');
  for (const name of readdirSync(state)) rmSync(join(state, name), { recursive: true });
  await lab.check('recover --adopt --yes');
  expect((await lab.json('status')).nodes).toMatchObject([{ pid }]);
  expect(lab.state().nodes.running.spec.serverAddresses).toEqual(spec.serverAddresses);
  expect(spec.serverAddresses).toHaveLength(2);
});

test('a running node of 0.8 gets a forward to localhost, after which 0.8 leaves the lab alone', {
  timeout,
}, async () => {
  const manifest = (entry) => oneNode.replace('nodename: meta', `$&, vm_ports: ["${entry}"]`);
  const { lab, released, current } = openUpgradeLab('0.8.0', manifest('3000'));
  await released('up');
  await lab.guest('meta', 'busybox httpd -p 127.0.0.1:3000 -h /etc');
  writeFileSync(lab.manifest, manifest('auto:localhost:3000'));
  await current('up');
  const { hostPort } = await lab.json('port meta 3000');
  expect(await (await fetch(`http://127.0.0.1:${hostPort}/hostname`)).text()).toBe('meta\n');
  await expect(released('restart', '--json')).rejects.toThrow('newer');
});
