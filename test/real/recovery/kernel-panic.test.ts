import { afterAll, beforeAll, expect, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';

/** Each write makes the kernel patch the scheduler's code, while the pipeline keeps the other CPU running that code. */
const patchKernel = `set -e
yes | cat >/dev/null &
for round in $(seq 500); do
  echo 1 >/proc/sys/kernel/sched_schedstats
  echo 0 >/proc/sys/kernel/sched_schedstats
done
kill $!
echo "$round rounds on $(nproc) CPUs"`;

const crashKernel = 'sync; echo 0 >/proc/sys/kernel/panic; echo c >/proc/sysrq-trigger';

withRealQemu(() => {
  let lab: Lab;

  beforeAll(async () => {
    lab = openLab({ manifest: oneNode.replace('vm_cpu: 1', 'vm_cpu: 2') }).with({ trim: true });
    await lab.check('up');
  });

  afterAll(async () => {
    await lab.close();
  });

  test('a guest with two CPUs keeps running while its kernel patches its own code', async () => {
    expect(await lab.guest('meta', patchKernel, { sudo: true })).toBe('500 rounds on 2 CPUs');
  });

  test('up reports a kernel panic, and the suggested commands recover the node', async () => {
    lab.start(['exec', 'meta', '--', 'sudo', 'sh', '-c', crashKernel]);
    await expect.poll(() => lab.output('logs meta'), { timeout: 60_000, interval: 1000 }).toContain('end Kernel panic');
    const failed = await lab.run(['up', '--json']);
    expect(failed.exit, failed.stderr).toBe(1);
    expect(failed.stdout).toContain('the guest halted with a kernel panic (sysrq triggered crash)');
    expect(JSON.parse(failed.stdout)).toMatchObject({
      next: ['paddock logs meta', 'paddock stop --force meta', 'paddock up'],
      failures: [{ node: 'meta', reason: 'guest_not_ready' }],
    });
    await lab.check('stop --force meta');
    await lab.check('up');
    expect(await lab.output('exec meta -- hostname')).toBe('meta');
  });
});
