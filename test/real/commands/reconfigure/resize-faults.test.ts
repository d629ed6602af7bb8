import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';
import { type MonitorProxy, openMonitorProxy } from '../../../lab/qemu/monitor-proxy.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';
import { until } from '../../../lab/until.ts';

const gib = 2 ** 30;

withRealQemu(() => {
  let lab: Lab;
  let monitor: MonitorProxy;

  beforeAll(async () => {
    lab = openLab({ manifest: oneNode }).with({ timeoutMs: 280_000 });
    await lab.check('up');
    monitor = await openMonitorProxy(lab);
  });

  afterAll(() => lab.close());

  const inGuest = (script: string) => lab.guest('meta', script, { sudo: true, trim: true });
  const want = (cpus: number, rootGib: number) => {
    const sizes = `vm_cpu: ${cpus}, vm_mem: 256MiB, vm_disk: ${rootGib}GiB`;
    writeFileSync(lab.manifest, oneNode.replace(/vm_cpu.*GiB/u, sizes));
  };
  const record = () => {
    const meta = lab.state().nodes['meta'];
    if (meta === undefined) throw new Error('no meta');
    return meta;
  };
  /** The CPU counts in the state: applied, requested, present in the VM and online in the guest. */
  const recorded = () => {
    const { askedCpus = null, cpus, guestCpus = null } = record().vm.outputs;
    return { applied: record().spec.cpus, asked: askedCpus, inVm: cpus, inGuest: guestCpus };
  };
  const rootDisk = () => record().rootDisk;
  const instanceOf = async () => [lab.vms(), await inGuest('cat /proc/sys/kernel/random/boot_id')];

  async function expectUnfinished(shown: string, detail: RegExp): Promise<void> {
    const failed = await lab.run(['resize', 'meta', '--json']);
    expect(failed.exit, failed.stderr).toBe(1);
    expect(JSON.parse(failed.stdout)).toMatchObject({
      reason: 'resize_unfinished',
      message: expect.stringMatching(detail) as string,
      next: ['paddock resize meta', 'paddock resize --restart meta'],
    });
    const status = await lab.output('status');
    expect(status).toContain(`meta: resize is partly applied: vm_cpu ${shown}`);
    expect(status).toContain('next: paddock resize meta');
    const { operation } = lab.state();
    expect(operation).toBeNull();
  }

  async function expectFinished(cpus: number): Promise<void> {
    expect(recorded()).toMatchObject({ applied: cpus, asked: null, inVm: cpus });
    expect(await inGuest('nproc')).toBe(String(cpus));
    expect(await lab.output('status')).not.toContain('partly applied');
    await lab.check('plan --exit-code');
  }

  test('no CPU is added twice after a rejected hotplug and a dropped connection', async () => {
    const instance = await instanceOf();
    want(3, 1);
    monitor.plan('device_add', [null, 'refuse']);
    await expectUnfinished('3 requested, 2 observed', /not this one/u);
    expect([recorded(), monitor.carriedOut()]).toEqual([{ applied: 1, asked: 3, inVm: 2, inGuest: null }, 1]);
    monitor.plan('device_add', ['drop']);
    await expectUnfinished('3 requested, 3 observed', /device_add/u);
    expect([recorded(), monitor.carriedOut()]).toEqual([{ applied: 1, asked: 3, inVm: 3, inGuest: null }, 1]);
    monitor.plan('device_add', []);
    await lab.check('resize meta');
    expect(monitor.carriedOut()).toBe(0);
    await expectFinished(3);
    expect(await instanceOf()).toEqual(instance);
  });

  test.each([
    { when: 'before', fault: 'hold', rootGib: 2, left: 1 },
    { when: 'after', fault: 'hold_answer', rootGib: 3, left: 0 },
  ] as const)('after a kill $when QEMU grows a live disk, the next run uses the actual size', async (at) => {
    const { fault, rootGib, left } = at;
    const instance = await instanceOf();
    const file = join(lab.home, rootDisk()?.file ?? '');
    const { ino } = statSync(file);
    want(3, rootGib);
    monitor.plan('block_resize', [fault]);
    const killed = lab.start(['resize', 'meta']);
    await until('block_resize', () => monitor.isHolding());
    killed.child.kill('SIGKILL');
    await killed.finished;
    expect(monitor.carriedOut()).toBe(1 - left);
    expect(record().spec.rootDiskBytes).toBe((rootGib - 1) * gib);
    monitor.plan('block_resize', []);
    await lab.check('resize meta');
    expect(monitor.carriedOut()).toBe(left);
    expect([record().spec.rootDiskBytes, rootDisk()?.outputs['virtualSizeBytes']]).toEqual([
      rootGib * gib,
      rootGib * gib,
    ]);
    expect(Number(await inGuest("df -k / | awk 'NR > 1 { print $2 }'")) * 1024).toBeGreaterThan((rootGib - 0.3) * gib);
    expect(statSync(file).ino).toBe(ino);
    expect(await instanceOf()).toEqual(instance);
    await lab.check('plan --exit-code');
  });

  test('the next start applies the requested size after a rejected resize', async () => {
    want(4, 3);
    monitor.plan('device_add', ['refuse']);
    await expectUnfinished('4 requested, 3 observed', /not this one/u);
    expect([recorded(), monitor.carriedOut()]).toEqual([{ applied: 3, asked: 4, inVm: 3, inGuest: 3 }, 0]);
    await monitor.close();
    await lab.check('restart meta');
    expect(await inGuest('nproc')).toBe('4');
    await lab.check('resize meta');
    await expectFinished(4);
  });
});
