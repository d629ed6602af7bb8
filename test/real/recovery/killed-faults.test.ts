// Kills `fault` after each QMP command that changes the VM. The guest is a boot sector that halts.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { type MonitorProxy, openMonitorProxy } from '../../lab/qemu/monitor-proxy.ts';
import { sendQmp } from '../../lab/qemu/send-qmp.ts';
import { oneNode } from '../../lab/two-nodes.ts';
import { until } from '../../lab/until.ts';

const [errors, stall, slow] = ['--errors', '--stall', '--iops 20'].map((option) => `fault disk meta / ${option}`);
const [pause, heal] = ['fault pause meta', 'fault heal'];
const throttle = 'block_set_io_throttle';

let cache: string;
let lab: Lab;
let monitor: MonitorProxy;

beforeAll(async () => {
  cache = mkdtempSync(join(tmpdir(), 'paddock-cache-'));
  lab = openLab({ manifest: oneNode.replace('local-mini', 'local-halt'), cache });
  const image = Buffer.alloc(2 ** 20);
  // cli; hlt
  image.set([0xfa, 0xf4]);
  image.set([0x55, 0xaa], 510);
  writeFileSync(join(lab.folder, 'halt.raw'), image);
  await lab.check(['image', 'import', join(lab.folder, 'halt.raw'), '--name', 'halt', '--boot', 'bios']);
  await lab.check('up --no-wait');
  monitor = await openMonitorProxy(lab);
});

afterAll(async () => {
  await monitor?.close();
  await lab.close();
  rmSync(cache, { recursive: true });
});

async function inspectVm() {
  const queries = ['query-status', 'query-block', 'query-named-block-nodes'].map((execute) => ({ execute }));
  const [{ status }, drives, nodes] = await sendQmp(lab, queries);
  return {
    status,
    drives: drives.map(({ inserted }) => inserted && [inserted['node-name'], inserted.bps, inserted.iops]),
    nodes: nodes.map((node) => node['node-name']).sort(),
  };
}

const listed = async () => (await lab.json('status')).nodes[0].faults ?? [];

async function killAfter(line: string, qmpCommand: string): Promise<void> {
  monitor.plan(qmpCommand, ['hold_answer']);
  const { child, finished } = lab.start(line);
  await until(`QEMU to execute ${qmpCommand}`, monitor.isHolding);
  child.kill('SIGKILL');
  await finished;
}

test.each([
  [errors, 'blockdev-add', []],
  [errors, 'qom-set', []],
  [errors, 'qom-set', [stall]],
  [stall, throttle, []],
  [stall, 'human-monitor-command', []],
  [stall, 'qom-set', [errors]],
  [slow, throttle, [stall]],
  [pause, 'stop', [stall]],
  [heal, 'qom-set', [errors]],
  [heal, 'blockdev-del', [errors, pause]],
  [heal, throttle, [stall, pause]],
  [heal, 'cont', [pause]],
])('`fault heal` restores the VM when `%s` was killed after %s, following %j', async (line, qmpCommand, before) => {
  const healthy = await inspectVm();
  for (const each of before) await lab.check(each);
  const begun = await inspectVm();
  await killAfter(line, qmpCommand);
  expect(await inspectVm()).not.toEqual(begun);
  expect(await listed()).not.toEqual([]);
  await lab.check(heal);
  expect([await inspectVm(), await listed()]).toEqual([healthy, []]);
});

test('a repeated command attaches the filter that a killed command has left', async () => {
  await lab.check(errors);
  const failing = await inspectVm();
  await lab.check(heal);
  await killAfter(errors, 'blockdev-add');
  await lab.check(errors);
  expect(await inspectVm()).toEqual(failing);
});
