import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { NodeRecord } from '../../../../src/core/state/model.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';
import { mountData } from '../../../lab/disks/mount-data.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { installSelectiveQemu } from '../../../lab/qemu/selective-qemu.ts';
import { oneNode, twoNodes } from '../../../lab/two-nodes.ts';
import { until } from '../../../lab/until.ts';

const data = 'vm_disks: [{ path: /data, size: 64MiB, persistent: true }]';
const two = twoNodes.replace('nodename: node-1', `nodename: node-1, ${data}`);
const moreCpus = two.replace(data, `${data}, vm_cpu: 2`);

withRealQemu(() => {
  let lab: Lab;

  beforeAll(async () => {
    lab = openLab({ manifest: oneNode }).with({ timeoutMs: 300_000, sudo: true });
    await lab.check('up');
  });

  afterAll(async () => {
    await lab.close();
  });

  const recordOf = (node: string): NodeRecord => {
    const record = lab.state().nodes[node];
    if (record === undefined) throw new Error(`no record of ${node}`);
    return record;
  };
  const vmOf = (node: string) => lab.vms().find(({ name }) => name === node);
  /** Values that change if a VM or its guest restarts. The uptime only has to increase. */
  const instanceOf = async (node: string) => ({
    vm: vmOf(node),
    uuid: recordOf(node).uuid,
    boot: await lab.guest(node, 'cat /proc/sys/kernel/random/boot_id'),
  });
  const macsIn = (node: string) => lab.guest(node, 'cat /sys/class/net/*/address | sort');
  const leftovers = () => [
    ...readdirSync(join(lab.home, 'nodes')).sort(),
    ...readdirSync(join(lab.home, 'disks')),
    ...readdirSync(join(lab.home, 'keys')).filter((name) => name.startsWith('host-')),
  ];

  test('adding a second node does not affect the first', async () => {
    const before = await instanceOf('meta');
    writeFileSync(lab.manifest, two);
    await lab.check('up');
    expect(await instanceOf('meta')).toEqual(before);
  });

  test('recreate replaces the root disk, keeps persistent data and does not affect other nodes', async () => {
    await lab.guest('node-1', `${mountData('data')}; echo precious > /data/file; sync; echo old > /root-mark; sync`);
    const [meta, old, macs] = [await instanceOf('meta'), recordOf('node-1'), await macsIn('node-1')];
    const disks = readdirSync(join(lab.home, 'disks'));
    await lab.check('recreate node-1 --yes');
    expect(await lab.output('exec meta -- ssh -n -o BatchMode=yes node-1 hostname')).toBe('node-1\n');
    expect(await instanceOf('meta')).toEqual(meta);
    const now = recordOf('node-1');
    expect(await lab.guest('node-1', `${mountData('data')}; cat /data/file; ls /root-mark 2>&1 || true`)).toMatch(
      /^precious\n.*No such file/u,
    );
    expect(now.uuid).not.toBe(old.uuid);
    expect(vmOf('node-1')?.uuid).toBe(now.uuid);
    expect(now).toMatchObject({ address: old.address, sshPort: old.sshPort, guest: { instanceId: now.uuid } });
    expect(hostKeyOf(now)).not.toBe(hostKeyOf(old));
    expect(await macsIn('node-1')).toBe(macs);
    expect(readdirSync(join(lab.home, 'disks'))).toEqual(disks);
    expect(leftovers().filter((name) => name.includes(old.uuid.slice(0, 8)))).toEqual([]);
  });

  test('the old VM is restored automatically if the replacement QEMU fails to start', async () => {
    await lab.guest('node-1', 'echo here > /root-mark; sync');
    const [meta, old, before] = [await instanceOf('meta'), recordOf('node-1'), leftovers()];
    const qemu = installSelectiveQemu(lab, [old.uuid]);
    const ended = await lab.run(['recreate', 'node-1', '--yes', '--json'], {
      env: { PATH: qemu.path },
      timeoutMs: 300_000,
    });
    expect(ended.exit).toBe(1);
    expect(JSON.parse(ended.stdout)).toMatchObject({ reason: 'qemu_exited' });
    expect(recordOf('node-1').uuid).toBe(old.uuid);
    expect(vmOf('node-1')?.uuid).toBe(old.uuid);
    expect(await lab.guest('node-1', `cat /root-mark; ${mountData('data')}; cat /data/file`)).toBe('here\nprecious\n');
    expect(leftovers()).toEqual(before);
    expect(lab.state()).toMatchObject({ replacements: {}, operation: null });
    expect(await instanceOf('meta')).toEqual(meta);
  });

  test('a recreate that is killed while the replacement boots resumes with the disk intact', async () => {
    const old = recordOf('node-1').uuid;
    const killed = lab.start('recreate node-1 --yes');
    await until('the replacement to start', () => (vmOf('node-1')?.uuid ?? old) !== old, 180_000);
    killed.child.kill('SIGKILL');
    expect((await killed.finished).signal).toBe('SIGKILL');
    expect(lab.state().operation).not.toBeNull();
    expect(lab.state().replacements).toHaveProperty('node-1');
    await lab.check('recreate node-1 --yes');
    expect(recordOf('node-1').uuid).not.toBe(old);
    expect(lab.state()).toMatchObject({ replacements: {}, retained: [], operation: null });
    expect(lab.vms().map(({ uuid }) => uuid)).toEqual(['meta', 'node-1'].map((node) => recordOf(node).uuid));
    expect(readdirSync(join(lab.home, 'nodes'))).toHaveLength(2);
    expect(await lab.guest('node-1', `${mountData('data')}; cat /data/file`)).toBe('precious\n');
  });

  test('recreate applies and records a changed size', async () => {
    writeFileSync(lab.manifest, moreCpus);
    await lab.check('recreate node-1 --yes');
    expect(await lab.guest('node-1', 'nproc')).toBe('2\n');
    const plan = (await lab.json('plan')) as {
      readonly nodes: readonly { readonly outcome: string }[];
    };
    expect(plan.nodes.map(({ outcome }) => outcome)).toEqual(['unchanged', 'unchanged']);
  });

  test('recreate does nothing without --yes or a terminal', async () => {
    const before = { version: lab.state().version, vms: lab.vms() };
    const ended = await lab.run(['recreate', '--json']);
    expect(ended.exit).toBe(2);
    expect(JSON.parse(ended.stdout)).toMatchObject({ reason: 'confirmation_required' });
    expect({ version: lab.state().version, vms: lab.vms() }).toEqual(before);
  });

  const hostKeyOf = (record: NodeRecord): unknown => record.hostKey.outputs['publicKey'];
});
