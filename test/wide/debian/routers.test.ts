/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { debianSkipReason } from '../../lab/images/debian-image.ts';
import type { Lab } from '../../lab/open-lab.ts';
import { openExampleLab } from '../../lab/packages/example-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeoutMs = 60 * 60_000;
const convergence = { timeout: 180_000, interval: 2000 };
/** OSPF's dead interval, less the hello interval that may have passed before the fault. */
const earliestDeadTimerMs = 13_000;
let lab: Lab;

const linkToR2 = async (which: Lab) => /dev (\S+)/u.exec(await which.guest('r1', 'ip route get 10.255.0.2'))?.[1];

/** Each router on the way lowers the reply's TTL of 64 by one. */
const replyTtl = async (which: Lab) =>
  /ttl=(\d+)/u.exec((await which.runGuest('r1', 'ping -c 1 -W 5 -I 10.255.0.1 10.255.0.2')).stdout)?.[1];

async function expectPath(which: Lab, link: string, ttl: string) {
  await expect.poll(() => linkToR2(which), convergence).toBe(link);
  await expect.poll(() => replyTtl(which), convergence).toBe(ttl);
}

withRealQemu(() => {
  describe.skipIf(debianSkipReason !== null)('examples/routers', { timeout: timeoutMs }, () => {
    beforeAll(async () => {
      const opened = (await openExampleLab('routers', ['frr'])).lab;
      lab = { ...opened.with({ timeoutMs }), close: opened.close };
      await lab.check('up');
    }, timeoutMs);

    afterAll(() => lab.close());

    test('traffic takes the other path while a link is partitioned', async () => {
      await expectPath(lab, 'to-r2', '64');
      await lab.check('network partition r1 --network r1-r2');
      await expectPath(lab, 'to-r3', '63');
      await lab.guest('r1', 'ping -c 1 -W 5 r2.lab.test');
      await lab.check('network heal');
      await expectPath(lab, 'to-r2', '64');
    });

    test('a link that is down changes the route at once, and stays down after a restore and a restart', async () => {
      const link = () => lab.guest('r1', 'ip -o link show to-r2');
      await lab.check('snapshot save connected');
      // The guest times the change, so that the time of a login is not part of it.
      const watch = lab.guest(
        'r1',
        `touch /tmp/watching
        until ip -o link show to-r2 | grep -q NO-CARRIER; do sleep 0.1; done
        start=$(date +%s%3N)
        until ip route show 10.255.0.2 proto ospf | grep -q 'dev to-r3'; do sleep 0.1; done
        echo $(($(date +%s%3N) - start))`,
      );
      await lab.guest('r1', 'until [ -e /tmp/watching ]; do sleep 0.1; done');
      await lab.check('network partition r1 --network r1-r2 --link-down');
      const elapsedMs = Number(await watch);
      process.stdout.write(`the route changed ${elapsedMs} ms after the carrier was lost\n`);
      expect(elapsedMs).toBeLessThan(earliestDeadTimerMs);
      await expectPath(lab, 'to-r3', '63');

      for (const command of ['snapshot restore connected --yes', 'restart r1']) {
        await lab.check(command);
        expect(await link(), command).toContain('NO-CARRIER');
        await expectPath(lab, 'to-r3', '63');
      }
      await lab.check('network heal');
      await expectPath(lab, 'to-r2', '64');
      expect(await link()).toContain('LOWER_UP');
    });

    test('tshark decodes the hellos of one link from a capture', async () => {
      const file = join(lab.folder, 'ospf.pcap');
      const capture = lab.start(['network', 'capture', '--network', 'r1-r3', '-w', file]);
      await expect.poll(() => statSync(file, { throwIfNoEntry: false })?.size, convergence).toBeGreaterThan(1500);
      capture.child.kill('SIGINT');
      await capture.finished;
      const fields = ['-Y', 'ospf.msg == 1', '-T', 'fields', '-e', 'ospf.srcrouter'];
      const senders = execFileSync('tshark', ['-r', file, ...fields], { encoding: 'utf8', stdio: 'pipe' });
      expect(new Set(senders.trim().split('\n'))).toEqual(new Set(['10.255.0.1', '10.255.0.3']));
    });

    test('a clone keeps its routes', async () => {
      await lab.guest('r1', 'ip route add 198.51.100.0/24 via 10.12.0.2', { sudo: true });
      const routes = (which: Lab) => which.guest('r1', 'cat /proc/sys/kernel/random/boot_id; ip route');
      const before = await routes(lab);
      expect(before).toMatch(/^10\.255\.0\.2 .*dev to-r2 proto ospf/mu);
      // Stopping the source first keeps the number of Debian guests at three.
      await lab.check('snapshot save converged');
      await lab.check('stop --force');
      await lab.check('clone copy --snapshot converged');
      const copy = lab.named('copy');
      expect(await routes(copy)).toBe(before);
      expect(await replyTtl(copy)).toBe('64');
    });
  });
});
