import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { pasteNext } from '../../lab/in-terminal.ts';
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
    beforeEach(async () => {
      setSteps();
      await lab.check('snapshot restore healthy --yes');
    });
    afterAll(() => lab.close(() => rmSync(cache, { recursive: true })));

    const setSteps = (...commands) => writeFileSync(join(lab.folder, 'paddock.yml'), manifest(...commands));
    const warnings = async () => (await lab.json('status --check')).nodes[0].warnings.join('\n');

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

    test('is not assumed when the server is only slow', async () => {
      await lab.guest('a', `sudo kill -STOP ${server}`);
      expect(await warnings()).toBe('');
    });

    test('with a closed port ends the wait of a restore, and vm_ssh_port repairs it', async () => {
      const moved = 'until netstat -ltn | grep -q ":2222 " && ! netstat -ltn | grep -q ":22 "; do sleep 0.2; done';
      setSteps(`sed -i 's/dropbear -F/& -p 2222/' /etc/inittab; kill -HUP 1; ${moved}`);
      await expectOutput('up', 0, /port is closed.*vm_ssh_port/u);
      await lab.check('snapshot save closed');
      await expectOutput('snapshot restore closed --yes', 1, /port is closed.*vm_ssh_port/u);
      writeFileSync(join(lab.folder, 'paddock.yml'), manifest().replace('"vm_cpu"', '"vm_ssh_port":2222,$&'));
      await lab.check('up');
      expect(await warnings()).toBe('');
    });

    test('with a new host key is repaired by a restart', async () => {
      setSteps(`cd /etc/dropbear; rm host_key; dropbearkey -t ed25519 -f host_key; ${restartServer}`);
      await expectOutput('up', 0, /unexpected host key.*next: paddock restart a/su);
      await expectOutput('start', 7, /unexpected host key.*next: paddock restart a/su);
      await lab.check('restart a');
    });

    test('without a login shell is named', async () => {
      const shell = String.raw`printf '#!/bin/sh\necho This account is currently not available.; exit 1\n' >/nologin`;
      setSteps(
        `${shell}; chmod 755 /nologin; echo /nologin >>/etc/shells; sed -i '/^dba/s,/bin/bash,/nologin,' /etc/passwd`,
      );
      await expectOutput('up', 0, /login shell.*old connection.*next: paddock exec a/su);
      await expectOutput('start', 1, /login shell/u);
      await pasteNext(lab, await lab.output('status --check'));
      expect(await warnings()).toBe('');
    });

    test('by sudo leaves the next step pending, and is named by a restore and a clone', async () => {
      setSteps('sed -i s/NOPASSWD:// /etc/sudoers', 'true');
      await expectOutput('up', 1, /did not run step step-1.*NOPASSWD/su);
      expect((await lab.json('plan')).steps.at(-1).nodes[0].status).toBe('pending');
      await lab.check('snapshot save password');
      await expectOutput('snapshot restore password --yes', 0, /NOPASSWD/u);
      await expectOutput('clone copy', 7, /NOPASSWD/u);
      await lab.named('copy').check('purge --yes');
    });

    test('is not saved as a template', async () => {
      await lab.check('purge --yes');
      setSteps(dropConnections);
      expect((await lab.json('up --cache')).cache).toMatchObject({ saved: null, notSaved: 'guest_modified' });
    });
  });
});
