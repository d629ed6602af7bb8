import { expect, onTestFinished, test } from 'vitest';
import { openLab } from '../../lab/open-lab.ts';
import { watchQemuEvents } from '../../lab/qemu/watched-qemu.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

/** Twice the parallel limit, so that nodes have to wait for each other. */
const count = 6;
const hosts = Array.from({ length: count }, (_, index) => `    10.10.10.${10 + index}: { nodename: n${index} }\n`);
const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
${hosts.join('')}`;

withRealQemu(() => {
  test('six guests are all paused before the first ends, and all launched before the first continues', {
    timeout: 900_000,
  }, async () => {
    const lab = openLab({ manifest });
    onTestFinished(() => lab.close());
    const { path, events } = await watchQemuEvents(lab);
    const run = async (line: string) => {
      events.length = 0;
      await lab.check(`${line} --parallel 3`, { env: { PATH: path }, timeoutMs: 600_000 });
    };
    const timesOf = (name: string) => events.filter((event) => event.name === name).map(({ atMs }) => atMs);
    const expectOrder = (earlier: string, later: string) => {
      expect([timesOf(earlier).length, timesOf(later).length]).toEqual([count, count]);
      expect(Math.max(...timesOf(earlier))).toBeLessThan(Math.min(...timesOf(later)));
    };
    await run('up');
    await run('snapshot save base');
    expectOrder('STOP', 'RESUME');
    await run('snapshot restore base --yes');
    expectOrder('LAUNCH', 'RESUME');
    await run('suspend');
    expectOrder('STOP', 'EXIT');
    await run('resume');
    expectOrder('LAUNCH', 'RESUME');
    await lab.check(`exec n0 -- ping -c 1 -W 30 n${count - 1}`);
  });
});
