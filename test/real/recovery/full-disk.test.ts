/** @module-tag root */
import { readdirSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { HistoryReport } from '../../../src/core/report/reports.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { bindOver, mountSmallDisk, type SmallDisk } from '../../lab/disks/small-disk.ts';
import { oneNode, twoNodes } from '../../lab/two-nodes.ts';

const withDisk = oneNode.replace('{ nodename: meta }', '{ nodename: meta, vm_disks: [{ path: /data, size: 1GiB }] }');

let lab: Lab;
let disk: SmallDisk;

const here = () => ({ documents: lab.documents(), vms: lab.vms(), nodes: readdirSync(join(lab.home, 'nodes')) });

describe('the file system of the state directory', () => {
  beforeAll(async () => {
    lab = openLab({ manifest: oneNode });
    disk = mountSmallDisk(join(lab.home, 'state'), '1M');
    await lab.json('up');
    writeFileSync(lab.manifest, twoNodes);
    disk.fill();
  });

  afterAll(async () => {
    await lab.close(disk.unmount);
  });

  test('when full, up reports the file system, starts nothing and keeps every state version', async () => {
    const before = here();
    const names = readdirSync(disk.folder);
    const up = await lab.runJson('up');
    expect(up.exit).toBe(6);
    expect(up.json).toMatchObject({ error: 'resource', reason: 'disk_full', left: 'nothing' });
    expect(up.stderr).toContain(`no space left on the file system at ${disk.folder}`);
    expect(here()).toEqual(before);
    expect(readdirSync(disk.folder)).toEqual(names);
    expect(await lab.runJson('status')).toMatchObject({ exit: 0, json: { nodes: [{ observed: 'running' }] } });
  });

  test('up succeeds after space is freed', async () => {
    disk.free();
    await lab.json('up');
    expect(lab.vms().map(({ name }) => name)).toEqual(['meta', 'node-1']);
  });

  test('when full, stop, recover --adopt and destroy succeed by deleting only old state versions', async () => {
    const before = lab.documents();
    disk.fill();
    await lab.json('stop node-1');
    expect(lab.vms().map(({ name }) => name)).toEqual(['meta']);
    truncateSync(join(disk.folder, readdirSync(disk.folder).findLast((name) => /^\d+\.json$/.test(name)) ?? ''));
    disk.fill();
    expect(await lab.runJson('destroy --yes')).toMatchObject({ exit: 7, json: { reason: 'state_damaged' } });
    await lab.json('recover --adopt --yes');
    await lab.json('destroy --yes');
    expect(lab.vms()).toEqual([]);
    expect([readdirSync(join(lab.home, 'nodes')), readdirSync(join(lab.home, 'disks'))]).toEqual([[], []]);
    const { operation, fence, version } = lab.state();
    expect([operation, fence.owner]).toEqual([null, null]);
    expect(lab.documents().map((each) => each.version)).toContain(version - 1);
    expect(lab.documents().length).toBeLessThan(before.length);
    expect((await lab.runJson('status')).exit).toBe(0);
    const { operations } = (await lab.runJson('history')).json as unknown as HistoryReport;
    expect(operations.slice(0, 2).map(({ command, status }) => [command, status])).toEqual([
      ['destroy', 'complete'],
      ['stop', 'complete'],
    ]);
  });
});

describe('the file system of the lab directory', () => {
  let disks: SmallDisk;

  beforeAll(() => {
    lab = openLab({ manifest: withDisk });
    disk = mountSmallDisk(lab.home, '1300M');
    disks = mountSmallDisk(join(lab.home, 'disks'), '64k');
  });

  afterAll(async () => {
    await lab.close(() => {
      disks.unmount();
      disk.unmount();
    });
  });

  test('without space for a new disk, up reports the file system and starts nothing, and a retry succeeds', async () => {
    const up = await lab.runJson('up');
    expect(up.exit).toBe(6);
    expect(up.json).toMatchObject({
      reason: 'disk_full',
      left: 'known',
      failures: [{ node: 'meta', stage: 'create_data_disk' }],
    });
    expect(up.stderr).toContain(`no space left on the file system at ${disks.folder}`);
    expect([lab.vms(), readdirSync(disks.folder)]).toEqual([[], []]);
    disks.remount('size=64M');
    await lab.json('up');
    expect(lab.vms()).toHaveLength(1);
    await lab.json('stop');
  });

  test('when read-only, reads succeed and changes fail with the location', async () => {
    disk.remount('ro');
    const before = here();
    expect(await lab.runJson('status')).toMatchObject({ exit: 0, json: { nodes: [{ observed: 'stopped' }] } });
    for (const words of [['start'], ['up'], ['destroy', '--yes']]) {
      const refused = await lab.runJson(words);
      expect(refused.exit).toBe(6);
      expect(refused.json).toMatchObject({ reason: 'read_only', left: 'nothing' });
      expect(refused.stderr).toContain(`the file system at ${lab.home} is read-only`);
    }
    expect(here()).toEqual(before);
    disk.remount('rw');
  });

  test('a VM boots with its logs on a full file system', async () => {
    const [node = ''] = readdirSync(join(lab.home, 'nodes'));
    const logs = ['serial', 'qemu'].map((name) => {
      const full = mountSmallDisk(join(lab.folder, `full-${name}`), '16k');
      const unbind = bindOver(full, join(lab.home, 'nodes', node, `${name}.log`));
      full.fill();
      return { full, unbind };
    });
    try {
      await lab.json('start');
      expect((await lab.run(['exec', 'meta', '--', 'true'])).exit).toBe(0);
      for (const { full } of logs) expect(statSync(join(full.folder, 'stand')).size).toBe(0);
      expect(await lab.runJson('status')).toMatchObject({ exit: 0, json: { nodes: [{ observed: 'running' }] } });
    } finally {
      for (const { full, unbind } of logs) {
        unbind();
        full.unmount();
      }
    }
  });

  test('when full, nodes can be shown, stopped and destroyed', async () => {
    disk.fill();
    expect(await lab.runJson('status')).toMatchObject({ exit: 0, json: { nodes: [{ name: 'meta' }] } });
    const refused = await lab.runJson('restart');
    expect(refused.json).toMatchObject({ reason: 'disk_full', left: 'nothing' });
    expect(lab.vms()).toHaveLength(1);
    await lab.json('stop');
    expect(lab.vms()).toEqual([]);
    await lab.json('destroy --yes');
    expect(readdirSync(join(lab.home, 'nodes'))).toEqual([]);
    expect(lab.state()).toMatchObject({ operation: null, fence: { owner: null } });
  });
});
