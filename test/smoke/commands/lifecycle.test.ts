import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { destructionDocumentSchema } from '../../../src/core/report/schemas.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { diskStats } from '../../lab/disks/disk-stats.ts';
import { inTerminal } from '../../lab/in-terminal.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { expectSentinels, writeSentinels } from '../../lab/disks/sentinels.ts';
import { releaseTest, sampleRows } from '../../setup/tiers.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta }
    10.10.10.11: { nodename: node-1, vm_disks: [{ path: /data, size: 64MiB, persistent: true }] }
`;
const withoutNode1 = manifest.replace(/ *10\.10\.10\.11.*\n/u, '');
const marked = { node: 'node-1', paths: ['/data'] };

withRealQemu(() => {
  let lab: Lab;

  const write = (text: string): void => {
    writeFileSync(lab.manifest, text);
  };
  const vmOf = (name: string) => lab.vms().find((vm) => vm.name === name);
  const bootIdOf = (name: string) => lab.output(`exec ${name} -- cat /proc/sys/kernel/random/boot_id`, { trim: true });

  beforeAll(async () => {
    lab = openLab({ manifest });
    const up = await lab.run(['up']);
    expect(up.exit, up.stderr).toBe(0);
    await writeSentinels(lab, marked);
  });

  afterAll(async () => {
    await lab.close();
  });

  test.each(sampleRows(2, ['restart node-1', 'reload node-1']))(
    '%s restarts the same VM with the same disks while its peer keeps running',
    async (line) => {
      const before = { meta: vmOf('meta'), boot: await bootIdOf('meta'), disks: [...diskStats(lab).keys()] };
      const [vm, boot] = [vmOf('node-1'), await bootIdOf('node-1')];
      expect((await lab.runJson(line)).exit).toBe(0);
      expect(vmOf('node-1')).toMatchObject({ uuid: vm?.uuid });
      expect(vmOf('node-1')?.pid).not.toBe(vm?.pid);
      expect(await bootIdOf('node-1')).not.toBe(boot);
      await expectSentinels(lab, marked);
      const after = { meta: vmOf('meta'), boot: await bootIdOf('meta'), disks: [...diskStats(lab).keys()] };
      expect(after).toEqual(before);
    },
  );

  releaseTest('a VM with deleted sockets still shuts down cleanly and flushes its data', async () => {
    const written = await lab.run(['exec', 'node-1', '--', 'sudo', 'sh', '-c', 'echo late > /data/late']);
    expect(written.exit, written.stderr).toBe(0);
    rmSync(join(lab.folder, 'run'), { recursive: true });
    const { exit, json } = await lab.runJson('restart node-1');
    expect([exit, json.nodes]).toMatchObject([0, [{ name: 'node-1', warnings: [] }]]);
    expect((await lab.run(['exec', 'node-1', '--', 'cat', '/data/late'])).stdout).toBe('late\n');
    expect((await lab.runJson('restart meta')).exit).toBe(0);
  });

  test('the guest randomizes its addresses unless it is emulated', async () => {
    const isEmulated = lab.state().nodes.meta.machine.accelerator === 'tcg';
    expect(await lab.guest('meta', 'cat /proc/sys/kernel/randomize_va_space')).toBe(isEmulated ? '0\n' : '2\n');
  });

  test('a snapshot restores the memory and the disks of both nodes, which reach each other', async () => {
    const boot = await bootIdOf('node-1');
    await lab.check('snapshot save warm');
    await lab.guest('node-1', 'rm -r /data/*; sync', { sudo: true });
    await lab.check('snapshot restore warm --yes');
    expect(await bootIdOf('node-1')).toBe(boot);
    await expectSentinels(lab, marked);
    await lab.guest('meta', 'ping -c 1 -W 120 node-1', { sudo: true });
    await lab.check('snapshot delete warm --yes');
  });

  test('a reviewed plan authorizes only the reviewed changes', async () => {
    const { planHash = '' } = (await lab.runJson('plan')).json;
    write(manifest.replace('nodename: node-1', 'nodename: node-1, vm_alias: [db]'));
    const refused = await lab.runJson(`up --expect-plan ${planHash}`);
    expect(refused).toMatchObject({ exit: 4, json: { reason: 'plan_changed', nodes: ['node-1'] } });
    expect(refused.json.message).toContain('node-1 (now update, vm_alias none → db)');
    write(manifest);
    expect((await lab.runJson(`up --expect-plan ${planHash}`)).exit).toBe(0);
  });

  test('a mistyped confirmation reports the input and that nothing changed', async () => {
    const before = { version: lab.state().version, vms: lab.vms() };
    const terminal = inTerminal(lab, 'paddock destroy node-1');
    await terminal.shows(/Type node-1 to confirm/u);
    expect(terminal.screen()).toMatch(/deletes root disk, 1GiB, last written 2\d{3}-\d\d-\d\d \d\d:\d\d UTC/u);
    expect(terminal.screen()).toMatch(/keeps {3}persistent disk \/data, 64MiB, last written /u);
    expect(terminal.screen()).toContain('keeps   node meta');
    terminal.type('yes\n');
    expect(await terminal.ended).toBe(130);
    expect(terminal.screen()).toContain('expected node-1, got "yes"; nothing was changed');
    expect({ version: lab.state().version, vms: lab.vms() }).toEqual(before);
  });

  test('a protected node survives even when it is missing from the manifest', async () => {
    write(manifest.replace('nodename: meta', 'nodename: meta, vm_protect: true'));
    expect((await lab.runJson('up')).exit).toBe(0);
    const before = lab.vms();
    write(`all:\n  vars: { vm_image: local-mini }\n  hosts:\n    10.10.10.11: { nodename: node-1 }\n`);
    for (const line of [
      'destroy --yes',
      'destroy meta --yes',
      'purge --yes',
      'recreate --yes',
      'recreate meta --yes',
    ]) {
      expect((await lab.runJson(line)).exit, line).toBe(4);
    }
    expect(lab.vms()).toEqual(before);
    write(manifest);
    expect((await lab.runJson('up')).exit).toBe(0);
  });

  releaseTest(
    'the suggested command removes a node, and adding the node again reattaches its retained disk',
    async () => {
      write(withoutNode1);
      const refused = await lab.runJson('up');
      expect(refused).toMatchObject({ exit: 4, json: { reason: 'nodes_removed', next: ['paddock destroy node-1'] } });
      const dryRun = await lab.runJson('destroy node-1 --dry-run');
      expect(destructionDocumentSchema.safeParse(dryRun.json).success).toBe(true);
      const changed = await lab.runJson(`destroy --yes --expect-plan ${dryRun.json.planHash ?? ''}`);
      expect(changed).toMatchObject({ exit: 4, json: { reason: 'plan_changed', nodes: ['meta'] } });
      const first = lab.state().nodes['node-1']?.uuid;
      expect((await lab.runJson(`destroy node-1 --yes --expect-plan ${dryRun.json.planHash ?? ''}`)).exit).toBe(0);
      expect((await lab.runJson('status')).json.retained).toMatchObject([{ node: 'node-1', path: '/data' }]);
      expect((await lab.runJson('up')).exit).toBe(0);
      write(manifest);
      const up = await lab.runJson('up');
      expect(up.exit, up.json.message).toBe(0);
      expect(lab.state().nodes['node-1']?.uuid).not.toBe(first);
      expect((await lab.runJson('status')).json.retained).toEqual([]);
      await expectSentinels(lab, { ...marked, root: 'new' });
    },
  );

  test('purge leaves no VM and no lab directory', async () => {
    await lab.check('purge --yes');
    expect([lab.vms(), existsSync(lab.home)]).toEqual([[], false]);
  });
});
