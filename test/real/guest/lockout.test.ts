import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { copyMiniImages, prepareMiniImage } from '../../lab/images/mini-image.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const server = '$(cat /run/dropbear.pid)';
const restartServer = `old=${server}; kill $old; until [ -s /run/dropbear.pid ] && [ ${server} != $old ]; do sleep 1; done`;
const emptyKeys = ': >/home/dba/.ssh/authorized_keys';
/** The image has no packet filter, but a full backlog also drops connection requests. */
const dropConnections = `echo 0 >/proc/sys/net/core/somaxconn; ${restartServer}; kill -STOP ${server}; : </dev/tcp/127.0.0.1/22`;

function manifest(...commands: readonly string[]): string {
  const steps = commands.map((run, index) => ({ name: `step-${index}`, sudo: true, run }));
  const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_disks: [], vm_provision: steps };
  return JSON.stringify({ all: { vars, hosts: { '10.10.10.10': { nodename: 'a' } } } });
}

withRealQemu(() => {
  describe('a locked-out guest', { timeout: 600_000 }, () => {
    let cache = '';
    let lab: Lab;

    beforeAll(async () => {
      cache = mkdtempSync('/tmp/paddock-cache-');
      copyMiniImages(prepareMiniImage(), cache);
      lab = openLab({ manifest: manifest(), cache, isolateNetwork: true }).with({ timeoutMs: 300_000, trim: true });
      await lab.check('up');
      await lab.check('snapshot save healthy');
    }, 600_000);
    afterAll(() => lab.close(() => rmSync(cache, { recursive: true })));

    const setSteps = (...commands) => writeFileSync(join(lab.folder, 'paddock.yml'), manifest(...commands));
    const warnings = async () => (await lab.json('status --check')).nodes[0].warnings.join('\n');

    beforeEach(async () => {
      setSteps();
      await lab.check('snapshot restore healthy --yes');
    });

    async function expectOutput(command: string, exit: number, text: RegExp) {
      const ran = await lab.run(command);
      const output = ran.stdout + ran.stderr;
      expect([ran.exit, output]).toEqual([exit, expect.stringMatching(text)]);
      expect(output).not.toMatch(/host is slow|recreate/u);
    }

    test('with a refused key keeps its old connection, and a restart repairs it', async () => {
      setSteps(emptyKeys, 'touch /second');
      await expectOutput('up', 1, /refuses the login key.*old connection.*next: paddock restart a/su);
      expect(await warnings()).toMatch(/refuses the login key.*old connection/u);
      await expectOutput('exec a -- test ! -e /second', 0, /old connection/u);
      await expectOutput('ssh a true', 255, /refuses the login key/u);
      await lab.check('restart a');
      await lab.check('up');
      await lab.guest('a', 'test -e /second');
      expect(await warnings()).toBe('');
    });

    test('that drops connections is repaired over the old connection', async () => {
      setSteps(dropConnections);
      await expectOutput('up', 0, /drops new connections.*old connection.*10\.0\.2\.2/u);
      expect(await warnings()).toMatch(/drops new connections/u);
      await lab.guest('a', `sudo kill -CONT ${server}`);
      await expect.poll(warnings, { timeout: 120_000 }).toBe('');
    });
  });
});
