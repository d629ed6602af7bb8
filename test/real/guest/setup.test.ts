import { spawnSync } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { OperationReport } from '../../../src/core/report/reports.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { until } from '../../lab/until.ts';
import { needs } from '../../setup/needs.ts';

const present = process.platform === 'linux' && spawnSync('qemu-system-x86_64', ['--version']).status === 0;

function manifest({ admin = '10.10.10.10', alias = 'db' }: { admin?: string; alias?: string } = {}): string {
  return `all:
  vars: { admin_ip: ${admin}, vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10: { nodename: meta, vm_alias: [hq.lab], vm_disks: [{ path: /own, size: 64MiB }] }
    10.10.10.11:
      nodename: node-1
      vm_alias: [${alias}]
      vm_disks: [{ path: /data, size: 1GiB }, { path: /srv/raw, size: 1GiB, fs: xfs }]
`;
}

let lab: Lab;

/** Runs a guest command and returns its output and exit status. */
async function inGuest(node: string, script: string) {
  const { exit, stdout } = await lab.runGuest(node, script);
  return { exit, stdout: stdout.trim() };
}

/** The disk /srv/raw of node-1 never mounts, which is the only failure. */
async function up(text: string): Promise<OperationReport> {
  writeFileSync(lab.manifest, text);
  const { json } = await lab.runJson('up');
  expect(json.failures).toMatchObject([{ node: 'node-1', reason: 'disk_not_mounted' }]);
  return json;
}

/** Connects to each name with plain ssh, which must not prompt or warn. */
const reach = (...names: readonly string[]): string =>
  `for name in ${names.join(' ')}; do ssh -n -o BatchMode=yes "$name" hostname 2>&1 || exit 1; done`;

const warningsOf = (report: OperationReport) => report.nodes.map(({ warnings }) => warnings);
const noXfs = 'disks: /srv/raw: its disk is empty, but the guest has no mkfs.xfs';

describe('guest setup on two nodes', needs('QEMU and the mini image', present), () => {
  beforeAll(async () => {
    lab = openLab({ manifest: manifest() });
    expect(warningsOf(await up(manifest()))).toEqual([[], [noXfs]]);
  });
  afterAll(() => lab.close());

  it('sets host names, and the control node reaches its peer by each name', async () => {
    expect(await inGuest('meta', reach('node-1', 'db', '10.10.10.11', 'meta', 'hq.lab'))).toEqual({
      exit: 0,
      stdout: 'node-1\nnode-1\nnode-1\nmeta\nmeta',
    });
    expect((await inGuest('node-1', 'ssh -n -o BatchMode=yes meta true')).exit).toBe(255);
    expect((await inGuest('node-1', 'hostname; cat /etc/hosts')).stdout).toMatch(
      /^node-1\n[^]*10\.10\.10\.10 meta hq\.lab\n/u,
    );
  });

  it('formats a blank disk and mounts it by serial number', async () => {
    const { stdout } = await inGuest(
      'node-1',
      'grep " /data " /proc/mounts; grep /data /etc/fstab; sudo touch /data/kept',
    );
    expect(stdout).toMatch(
      /^\/dev\/vd. \/data ext4 .*\n\/dev\/disk\/by-id\/virtio-data \/data paddock discard,nofail 0 0$/u,
    );
  });

  it('mounts the disk automatically after a reboot', async () => {
    const boot = async () => (await inGuest('node-1', 'cat /proc/sys/kernel/random/boot_id')).stdout;
    const before = await boot();
    await inGuest('node-1', 'sudo reboot');
    const booted = async () => !['', before].includes(await boot());
    await expect.poll(booted, { timeout: 120_000, interval: 500 }).toBe(true);
    expect((await inGuest('node-1', 'grep " /data " /proc/mounts; ls /data')).stdout).toMatch(
      /^\/dev\/vd. \/data ext4 rw,.*discard[^]*\nkept\n/u,
    );
  });

  it('adds a new alias and keeps a changed host name', async () => {
    const before = lab.vms().map(({ pid }) => pid);
    await inGuest(
      'node-1',
      'sudo sh -c "hostname other; echo other >/etc/hostname"; sed -i "/paddock-control/d" ~/.ssh/authorized_keys',
    );
    await inGuest('meta', 'echo "Host mine" >~/.ssh/config');
    await up(manifest({ alias: 'pg' }));
    expect((await inGuest('meta', 'ssh -n -o BatchMode=yes pg hostname; grep -c db /etc/hosts')).stdout).toBe(
      'other\n0',
    );
    await inGuest('node-1', 'sudo sh -c "hostname node-1; echo node-1 >/etc/hostname"');
    expect(lab.vms().map(({ pid }) => pid)).toEqual(before);
  });

  it('restores modified names and keys of the control role', async () => {
    await inGuest(
      'meta',
      'sed -i "s/node-1/web-1/; s/10[.]10[.]10/10.99.99/" ~/.ssh/config; echo junk >~/.ssh/paddock_control; sudo sed -i s/10.10.10.11/10.99.99.11/ /etc/hosts',
    );
    expect((await inGuest('meta', 'sudo sed -i "/virtio-own/d" /etc/fstab; grep -c own /etc/fstab')).stdout).toBe('0');
    await inGuest('node-1', 'sed -i "s/ AAAA[^ ]* paddock-control/ AAAA paddock-control/" ~/.ssh/authorized_keys');
    expect((await inGuest('meta', 'ssh -n -o BatchMode=yes -o ConnectTimeout=5 node-1 true')).exit).toBe(255);
    const { nodes } = await up(manifest({ alias: 'pg' }));
    const rewritten = nodes.map(({ repairs }) => repairs.map((text) => text.match(/(?<=\/)[\w]+(?=[,)])/gu)));
    expect(rewritten).toEqual([[['hosts', 'fstab', 'config', 'paddock_control']], [['authorized_keys']]]);
    expect((await inGuest('meta', reach('node-1', 'pg', '10.10.10.11'))).stdout).toBe('node-1\nnode-1\nnode-1');
    expect((await inGuest('meta', 'grep -c virtio-own /etc/fstab')).stdout).toBe('1');
    const again = await up(manifest({ alias: 'pg' }));
    expect(again.nodes.map(({ repairs }) => repairs)).toEqual([[], []]);
  });

  it('corrects the clock and reports the correction', async () => {
    await inGuest('meta', 'sudo date -s @1700000000');
    const [meta] = (await up(manifest({ alias: 'pg' }))).nodes;
    expect(meta?.repairs).toEqual([expect.stringMatching(/^time: the clock was moved by \d+ s$/u)]);
    expect(Math.abs(Number((await inGuest('meta', 'date +%s')).stdout) - Date.now() / 1000)).toBeLessThan(10);
  });

  it('moves the control role to another node and revokes the old key', async () => {
    await inGuest('meta', 'cp ~/.ssh/paddock_control ~/old');
    const old = 'ssh -n -F none -o BatchMode=yes -o StrictHostKeyChecking=no -i ~/old node-1 hostname';
    expect((await inGuest('meta', old)).stdout).toBe('node-1');
    await up(manifest({ admin: '10.10.10.11', alias: 'pg' }));
    expect(lab.state().lab?.control).toBe('node-1');
    expect((await inGuest('meta', old)).exit).toBe(255);
    expect((await inGuest('meta', 'ls ~/.ssh | grep paddock')).stdout).toBe('');
    expect(await inGuest('node-1', reach('meta', 'hq.lab', '10.10.10.10'))).toEqual({
      exit: 0,
      stdout: 'meta\nmeta\nmeta',
    });
  });

  it('returns the space that the guest has freed to the host', async () => {
    const file = join(lab.home, lab.state().nodes['node-1'].disks.find(({ disk }) => disk === 'data').file);
    const allocatedMib = () => (statSync(file).blocks * 512) / 2 ** 20;
    const before = allocatedMib();
    await lab.guest('node-1', 'dd if=/dev/urandom of=/data/much bs=1M count=48 2>/dev/null; sync', { sudo: true });
    expect(allocatedMib() - before).toBeGreaterThan(40);
    // No fstrim: the disk is mounted so that freed blocks are discarded.
    await lab.guest('node-1', 'rm /data/much; sync', { sudo: true });
    await until('the host to have its room back', () => allocatedMib() - before < 8);
  });

  it('survives a stop and a start', async () => {
    expect((await lab.run(['stop'])).exit).toBe(0);
    const { failures, nodes } = await lab.json('start', { exit: 5 });
    expect(failures).toMatchObject([{ node: 'node-1', reason: 'disk_not_mounted' }]);
    expect(nodes).toMatchObject([{ ready: true }, { ready: true }]);
    expect((await inGuest('node-1', 'ls /data | grep kept; ssh -n -o BatchMode=yes meta hostname')).stdout).toBe(
      'kept\nmeta',
    );
  });
});
