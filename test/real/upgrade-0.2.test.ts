import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { labPaths } from '../../src/core/state/paths.ts';
import { readSshBanner } from '../lab/ssh/ssh-banner.ts';
import { openUpgradeLab, unfilteredNode } from '../lab/releases/upgrade-lab.ts';

const timeout = 20 * 60_000;

/** `meta` has enough memory for QEMU's memory growth device, and `db` does not. */
const manifest = (meta: string) => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta, vm_mem: 512MiB, vm_disks: [{ path: /data, size: 64MiB }], ${meta} }
    10.10.10.11: { nodename: db }
`;
const names = ['meta', 'db'];

test('a running lab of 0.2 with a port forward and a share is taken over without drift', { timeout }, async () => {
  const port = await freePort();
  const share = 'vm_shares: [{ host: ./site, guest: /mnt/site, readonly: false }]';
  const { lab, released, current, expectNoDrift, expectNewerState } = openUpgradeLab(
    '0.2.0',
    manifest(`${forward(port)}, ${share}`),
  );
  const sshConfig = () => readFileSync(join(lab.home, labPaths.sshConfig), 'utf8');
  const expectWorking = async (file: string) => {
    writeFileSync(join(lab.folder, 'site', file), file);
    await current('exec', 'meta', '--', 'cp', `/mnt/site/${file}`, `/mnt/site/${file}.copy`);
    expect(readFileSync(join(lab.folder, 'site', `${file}.copy`), 'utf8')).toBe(file);
    expect(await readSshBanner(port, 60_000)).toMatch(/^SSH-/u);
    await current('exec', 'db', '--', 'ping', '-c', '1', '-W', '20', '10.10.10.10');
    await expectNoDrift(names);
  };
  mkdirSync(join(lab.folder, 'site'));
  await released('up');
  await released('ssh-config', '--install');
  expect(sshConfig()).toContain('GSSAPI');
  const [state, vms] = [lab.state(), lab.vms()];

  await expectWorking('before');
  expect(lab.state()).toEqual(state);
  const meta = { warningDetails: [...unfilteredNode.warningDetails, { reason: 'share_cached' }] };
  const unchanged = { nodes: [meta, unfilteredNode] };
  expect(JSON.parse(await current('status', '--check', '--json')).nodes).toMatchObject([unfilteredNode, meta]);
  // Each guest is set up once, for the current boot scripts and mount helper. No forward is replaced.
  expect(JSON.parse(await current('up', '--json'))).toMatchObject(unchanged);
  const { steps } = lab.documents().findLast(({ operation }) => operation !== null).operation;
  expect(steps).toMatchObject(names.map((node) => ({ action: { kind: 'set_up_guest', node } })));
  expect(await current('exec', 'meta', '--', 'cat', '/sbin/mount.paddock')).toContain('remount');
  expect(lab.vms()).toEqual(vms);
  expect(sshConfig()).not.toContain('GSSAPI');
  await expectWorking('taken-over');

  const step = 'vm_provision: [{ name: first, run: "echo $PADDOCK_INTERFACE >>ran" }], vm_image';
  writeFileSync(lab.manifest, readFileSync(lab.manifest, 'utf8').replace('vm_image', step));
  await expectNoDrift(names);
  expect(JSON.parse(await current('up', '--json'))).toMatchObject({ ...unchanged, operationId: null });
  for (const name of names) expect(await current('exec', name, '--', 'cat', 'ran')).toBe('private0\n');
  expect(lab.vms()).toEqual(vms);

  await expectNewerState();
  await current('restart', 'meta');
  await expectWorking('restarted');
  await current('purge', '--yes');
  expect(lab.vms()).toEqual([]);
});

test('memory that 0.2 saved is resumed and restored', { timeout }, async () => {
  const port = await freePort();
  const { lab, released, current, expectNoDrift } = openUpgradeLab('0.2.0', manifest(forward(port)));
  // The boot ID and a file in a tmpfs exist only in memory. /marker shows which version of the disk goes with them.
  const report = 'cat /proc/sys/kernel/random/boot_id /mnt/memory/marker /marker; nproc; head -1 /proc/meminfo';
  const inGuests = async (run: typeof current, script: string) => {
    const outputs: string[] = [];
    for (const name of names) outputs.push(await run('exec', name, '--', 'sudo', 'sh', '-ec', script));
    return outputs;
  };
  const mark = (run: typeof current, word: string) =>
    inGuests(run, `echo ${word} | tee /mnt/memory/marker >/marker; ${report}`);
  const expectContinued = async (reports: string[]) => {
    expect(await inGuests(current, report)).toEqual(reports);
    expect(await readSshBanner(port, 60_000)).toMatch(/^SSH-/u);
    await current('exec', 'db', '--', 'ping', '-c', '1', '-W', '20', '10.10.10.10');
    await expectNoDrift(names);
  };

  await released('up');
  writeFileSync(lab.manifest, manifest(`${forward(port)}, vm_cpu: 2`).replace('512MiB', '768MiB'));
  await released('resize', 'meta');
  await inGuests(released, 'mkdir -p /mnt/memory; mount -t tmpfs none /mnt/memory');
  const saved = await mark(released, 'saved');
  await released('snapshot', 'save', 'warm');
  const suspended = await mark(released, 'suspended');
  expect(suspended).not.toEqual(saved);
  await released('suspend', 'meta');
  expect(lab.vms()).toMatchObject([{ name: 'db' }]);

  await current('resume');
  await expectContinued(suspended);
  await current('snapshot', 'restore', 'warm', '--yes');
  await expectContinued(saved);

  // A VM that continues the memory of the release can be saved again.
  const again = await mark(current, 'again');
  await current('suspend');
  await current('resume');
  await expectContinued(again);

  // The snapshot also loads after the nodes have booted with the current command line.
  await current('restart');
  await current('snapshot', 'restore', 'warm', '--yes');
  await expectContinued(saved);
  await current('purge', '--yes');
  expect(lab.vms()).toEqual([]);
});

const forward = (port: number) => `vm_ports: ['${port}:22']`;

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}
