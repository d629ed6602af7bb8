import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { watchQemuEvents } from '../../lab/qemu/watched-qemu.ts';
import { until } from '../../lab/until.ts';

const head = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
`;
const meta = '    10.10.10.10: { nodename: meta }\n';
const peers = `    10.10.10.11: { nodename: node-1 }
    10.10.10.12: { nodename: node-2, vm_alias: [store], vm_disks: [{ path: /data, size: 1GiB, persistent: true }] }
    10.10.10.13: { nodename: node-3 }
`;
const peersWithDisk = peers.replace('vm_disks: [', 'vm_disks: [{ path: /added, size: 1GiB }, ');
const peerNames = ['node-1', 'node-2', 'node-3'];

let lab: Lab;

beforeAll(async () => {
  lab = openLab({ manifest: `${head}${meta}` }).with({ timeoutMs: 300_000, trim: true });
  await lab.check('up');
});

afterAll(() => lab.close());

/** Values that change if a VM or its guest restarts. */
const instanceOf = async (node: string) => ({
  vm: lab.vms().find(({ name }) => name === node),
  boot: await lab.output(['exec', node, '--', 'cat', '/proc/sys/kernel/random/boot_id']),
});
const instancesOf = async (names: readonly string[]) => Promise.all(names.map(instanceOf));

test('plan works with QEMU off PATH on a read-only home and cache', async () => {
  const readOnly = 'mount --bind "$0" "$0" && mount -o remount,ro,bind "$0" && ! touch "$0/probe" 2>/dev/null';
  const under = ['unshare', process.getuid?.() === 0 ? '-m' : '-rm', 'sh', '-c'];
  const script = `(set -- '${lab.home}' '${lab.cache}'; for f; do sh -c '${readOnly}' "$f" || exit 90; done) && PATH='${lab.folder}/none' exec "$0" "$@"`;
  expect(await lab.json('plan', { under: [...under, script] })).toEqual(await lab.json('plan'));
});

test('adding three nodes affects neither the running node nor a concurrent plan', async () => {
  const before = await instanceOf('meta');
  writeFileSync(lab.manifest, `${head}${meta}${peers}`);
  const up = lab.start('up --json');
  await until('a node to start', () => up.stderr().includes(': starting QEMU'));
  await lab.check('plan');
  expect(up.child.exitCode).toBeNull();
  expect(await up.finished).toMatchObject({ exit: 0 });
  expect(await instanceOf('meta')).toEqual(before);
  expect(lab.vms()).toHaveLength(4);
});

test('a recreate that adds a disk before the persistent one keeps its data, and does not affect the others', async () => {
  const others = ['meta', 'node-1', 'node-3'];
  await lab.guest('node-2', 'echo precious > /data/file; touch /old-root; sync', { sudo: true });
  const before = await instancesOf(others);
  writeFileSync(lab.manifest, `${head}${meta}${peersWithDisk}`);
  await lab.check('recreate node-2 --yes');
  expect(await instancesOf(others)).toEqual(before);
  expect(await lab.output('exec node-2 -- cat /data/file')).toBe('precious');
  expect((await lab.runGuest('node-2', 'ls /old-root')).exit).not.toBe(0);
});

test('the control node immediately knows the new instance by name and alias, with no update pending', async () => {
  for (const name of ['node-2', 'store']) {
    expect((await lab.runGuest('meta', `ssh -n -o BatchMode=yes ${name} hostname`)).stdout).toBe('node-2\n');
  }
  await lab.check('plan --exit-code');
});

test('removing the control node gives its successor SSH access to the peers and revokes the old key', async () => {
  const key = await lab.output('exec meta -- cat .ssh/paddock_control');
  await lab.run(['exec', 'node-3', '--', 'sh', '-c', 'umask 077; cat > old'], { stdin: `${key}\n` });
  const old = (peer: string) =>
    lab.runGuest('node-3', `ssh -n -F none -o BatchMode=yes -o StrictHostKeyChecking=no -i ~/old ${peer} hostname`);
  expect((await old('node-2')).stdout).toBe('node-2\n');
  const [before, uuids] = [await instancesOf(peerNames), lab.vms().map(({ uuid }) => uuid)];
  await lab.check('destroy meta --yes');
  expect(lab.state().lab?.control).toBe('node-1');
  writeFileSync(lab.manifest, `${head}${peersWithDisk}`);
  await lab.check('up');
  for (const [name, peer] of Object.entries({ 'node-2': 'node-2', store: 'node-2', 'node-3': 'node-3' })) {
    expect((await lab.runGuest('node-1', `ssh -n -o BatchMode=yes ${name} hostname`)).stdout).toBe(`${peer}\n`);
  }
  for (const peer of ['node-1', 'node-2']) expect((await old(peer)).exit).toBe(255);
  expect(await instancesOf(peerNames)).toEqual(before);
  expect(uuids).toEqual(expect.arrayContaining(lab.vms().map(({ uuid }) => uuid)));
});

test('beyond the parallel limit, all guests pause before the first ends, and launch before the first continues', async () => {
  const { path, events } = await watchQemuEvents(lab);
  const run = async (line: string) => {
    events.length = 0;
    await lab.check(`${line} --parallel 2`, { env: { PATH: path } });
  };
  const timesOf = (name: string) => events.filter((event) => event.name === name).map(({ atMs }) => atMs);
  const expectOrder = (earlier: string, later: string) => {
    expect([timesOf(earlier).length, timesOf(later).length]).toEqual([peerNames.length, peerNames.length]);
    expect(Math.max(...timesOf(earlier))).toBeLessThan(Math.min(...timesOf(later)));
  };
  // Only a new QEMU process gets the monitor.
  await lab.check('stop');
  await run('up');
  await run('snapshot save base');
  expectOrder('STOP', 'RESUME');
  await run('snapshot restore base --yes');
  expectOrder('LAUNCH', 'RESUME');
  await run('suspend');
  expectOrder('STOP', 'EXIT');
  await run('resume');
  expectOrder('LAUNCH', 'RESUME');
  await lab.check('exec node-1 -- ping -c 1 -W 30 node-3');
});
