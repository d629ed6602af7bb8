import { afterAll, beforeAll, expect, test } from 'vitest';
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

let lab: Lab;

beforeAll(async () => {
  lab = openLab({ manifest: oneNode.replace('vm_cpu: 1', 'vm_cpu: 2') }).with({ trim: true });
  await lab.check('up');
});

afterAll(async () => {
  await lab.close();
});

test('a guest that loses power right after its first boot still accepts logins', async () => {
  await lab.check('stop --force');
  await lab.check('start');
  expect(await lab.output('exec meta -- hostname')).toBe('meta');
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

test('up times out on a hung QEMU, and the suggested commands recover the node', async () => {
  const [{ pid }] = lab.vms();
  process.kill(pid, 'SIGSTOP');
  expect(await lab.json('up', { exit: 1 })).toMatchObject({
    next: ['paddock stop --force meta', 'paddock up'],
    failures: [{ node: 'meta', reason: 'vm_hangs', next: ['paddock stop --force meta'] }],
  });
  expect(lab.vms()).toMatchObject([{ pid }]);
  for (const line of ['stop --force meta', 'up', 'exec meta -- true']) await lab.check(line);
  expect(lab.vms().map((vm) => vm.pid)).not.toContain(pid);
});
