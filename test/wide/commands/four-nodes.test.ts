import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';

const head = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
`;
const meta = '    10.10.10.10: { nodename: meta }\n';
const peers = `    10.10.10.11: { nodename: node-1 }
    10.10.10.12: { nodename: node-2, vm_alias: [store], vm_disks: [{ path: /data, size: 1GiB, persistent: true }] }
    10.10.10.13: { nodename: node-3 }
`;
const peerNames = ['node-1', 'node-2', 'node-3'];

withRealQemu(() => {
  let lab: Lab;

  beforeAll(async () => {
    lab = openLab({ manifest: `${head}${meta}` }).with({ timeoutMs: 300_000, trim: true });
    await lab.check('up');
  });

  afterAll(async () => {
    await lab.close();
  });

  const uptimeOf = async (node: string) =>
    Number((await lab.output(['exec', node, '--', 'cat', '/proc/uptime'])).split(' ')[0]);
  /** Values that change if a VM or its guest restarts. */
  const instanceOf = async (node: string) => ({
    vm: lab.vms().find(({ name }) => name === node),
    boot: await lab.output(['exec', node, '--', 'cat', '/proc/sys/kernel/random/boot_id']),
  });
  const instancesOf = async (names: readonly string[]) => Promise.all(names.map(instanceOf));

  test('adding three nodes does not affect the running node', async () => {
    const [before, uptime] = [await instanceOf('meta'), await uptimeOf('meta')];
    writeFileSync(lab.manifest, `${head}${meta}${peers}`);
    await lab.check('up');
    expect(await instanceOf('meta')).toEqual(before);
    expect(await uptimeOf('meta')).toBeGreaterThan(uptime);
    expect(lab.vms()).toHaveLength(4);
  });

  test('recreating a node keeps its persistent data and does not affect the others', async () => {
    const others = ['meta', 'node-1', 'node-3'];
    await lab.guest('node-2', 'echo precious > /data/file; touch /old-root; sync', { sudo: true });
    const before = await instancesOf(others);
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
    writeFileSync(lab.manifest, `${head}${peers}`);
    await lab.check('up');
    for (const [name, peer] of Object.entries({ 'node-2': 'node-2', store: 'node-2', 'node-3': 'node-3' })) {
      expect((await lab.runGuest('node-1', `ssh -n -o BatchMode=yes ${name} hostname`)).stdout).toBe(`${peer}\n`);
    }
    for (const peer of ['node-1', 'node-2']) expect((await old(peer)).exit).toBe(255);
    expect(await instancesOf(peerNames)).toEqual(before);
    expect(uuids).toEqual(expect.arrayContaining(lab.vms().map(({ uuid }) => uuid)));
  });

  test('a script failure on one of three nodes does not affect the others or their output', async () => {
    writeFileSync(
      `${lab.folder}/split.sh`,
      '#!/bin/sh\necho "out $(hostname)"; echo "err $(hostname)" >&2; [ "$(hostname)" != node-2 ] || exit 3\n',
    );
    const ended = await lab.run(['provision', '--script', 'split.sh', ...peerNames, '--json']);
    expect(ended.exit).toBe(5);
    const exits = { 'node-1': 0, 'node-2': 3, 'node-3': 0 };
    expect(JSON.parse(ended.stdout)).toMatchObject({
      status: 'partial',
      nodes: Object.entries(exits).map(([name, exitStatus]) => ({
        ...{ name, exitStatus, stdout: `out ${name}\n`, stderr: `err ${name}\n` },
      })),
    });
    const shown = await lab.run(['provision', '--script', 'split.sh', ...peerNames]);
    expect(shown.exit).toBe(5);
    const lines = shown.stdout.split('\n').filter((line) => line.includes('out'));
    expect(lines.toSorted()).toEqual(peerNames.map((name) => `${name} | out ${name}`));
  });
});
