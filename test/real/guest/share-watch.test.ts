/** @module-tag root */
import { execFile, execFileSync } from 'node:child_process';
import { existsSync, lstatSync, mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { installPython } from '../../lab/shares/host-programs.ts';
import { rootShell } from '../../lab/commands.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { servicePids } from '../../lab/processes/lab-service.ts';
import { followEvents, installTools, logEvents, watchManifest } from '../../lab/shares/share-watch.ts';
import { expectSeededEdits, expectBranchSwitch } from '../../lab/shares/share-watch-scenarios.ts';
import { until } from '../../lab/until.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

withRealQemu(() => {
  describe('a cached share with watch, in a mini guest', { timeout: 60 * 60_000 }, () => {
    let lab: Lab;
    const host = (path: string) => join(lab.folder, 'src', path);
    const warnings = async (exit = 0) => (await lab.json('status --check', { exit })).nodes[0].warnings;

    async function expectEvent(label: string) {
      const watch = await followEvents(lab, '/src');
      writeFileSync(host('file'), label);
      await watch.expectText('/src/file', label);
      await watch.stop();
    }

    beforeAll(async () => {
      lab = openLab({ manifest: watchManifest(), ordinaryUser: true });
      for (const name of ['', 'sub', 'build']) mkdirSync(host(name));
      writeFileSync(host('.gitignore'), 'build/\n.env\n');
      for (const name of ['file', '.env', 'sub/doomed']) writeFileSync(host(name), 'old');
      execFileSync('chown', ['-R', `${lab.uid}:${lab.uid}`, host('')]);
      await lab.check('up');
      await installTools(lab);
    }, 10 * 60_000);
    afterAll(() => lab.close());

    test('without Python, an edit raises CLOSE_WRITE and ATTRIB', async () => {
      for (const mask of [8, 4]) {
        const watch = await followEvents(lab, '/src', mask);
        writeFileSync(host('file'), `mask ${mask}`);
        await watch.expectText('/src/file', `mask ${mask}`);
        await watch.stop();
      }
      await installPython(lab, 'meta');
    });

    test('each kind of edit raises one event, and keeps its times', async () => {
      const watch = await followEvents(lab, '/src /src/sub /src/build');
      const odd = ['new\nline\n', ' -x \\0101 $(id) ', 'caf\u00e9', '\xff\xfe'];
      const names = ['file', '.env', 'renamed', ...odd];
      const bytes = (name: string) => Buffer.from(host(name), 'latin1');
      const create = (name: string) => {
        writeFileSync(join(lab.folder, 'draft'), `new ${name}`, 'latin1');
        execFileSync('chown', [`${lab.uid}:${lab.uid}`, join(lab.folder, 'draft')]);
        renameSync(join(lab.folder, 'draft'), bytes(name));
      };
      writeFileSync(host('build/output'), 'ignored');
      for (const name of ['file', '.env']) writeFileSync(host(name), `new ${name}`);
      for (const name of ['renamed', ...odd]) create(name);
      rmSync(host('sub/doomed'));
      symlinkSync('../.gitignore', host('sub/link'));
      const times = () =>
        names.map((name) => lstatSync(bytes(name), { bigint: true })).map((each) => [each.mtimeNs, each.ctimeNs]);
      const [before, target] = [times(), lstatSync(host('.gitignore')).ctimeMs];

      for (const name of names) await watch.expectText(`/src/${name}`, `new ${name}`);
      for (const directory of ['/src/sub', '/src']) await watch.expectText(directory, '');
      // An echo would come within this time.
      await sleep(3_000);
      await watch.stop();
      const files = watch.events().filter(({ text }) => text !== '');
      expect(files.map(({ path }) => path).sort()).toEqual(names.map((name) => `/src/${name}`).sort());
      expect(times()).toEqual(before);
      expect(lstatSync(host('.gitignore')).ctimeMs).toBe(target);
      expect(existsSync(host('sub/doomed'))).toBe(false);
      expect(await warnings()).toEqual([]);
    });

    test('a file that is edited and renamed during an event keeps the time of that edit', async () => {
      const watch = await followEvents(lab, '/src/sub');
      const script = `for i in $(seq 200); do echo old >a$i; touch -d 2020-01-01 a$i; done; sleep 3
        for i in $(seq 200); do chmod g+w a$i; sleep 0.00$((i % 10)); echo new >>a$i; mv a$i b$i; sleep 0.05; done
        sleep 3; find . -name 'b*' ! -newermt 2021-01-01; rm b*`;
      const { stdout } = await promisify(execFile)('sh', ['-ec', script], {
        cwd: host('sub'),
        uid: lab.uid,
        gid: lab.uid,
      });
      await watch.expectText('/src/sub/b200', 'old\nnew\n');
      await watch.stop();
      expect(stdout).toBe('');
    });

    test('a program that misses a new directory is told, and so is status, until it exits', async () => {
      const watch = await followEvents(lab, '/src');
      execFileSync('mkdir', [host('store')], { uid: lab.uid, gid: lab.uid });
      const text = 'does not watch the new directory "/src/store"';
      await expect.poll(() => watch.command.stderr()).toContain(text);
      expect(await warnings()).toEqual([expect.stringContaining(text)]);
      await watch.stop();
      expect(await warnings()).toEqual([]);
    });

    test('seeded edits end with the new contents and a newer time', () => expectSeededEdits(lab, 20));

    test('a branch switch raises an event for every file', () => expectBranchSwitch(lab, 100));

    test("status reports a file of another user, and the guest's exhausted limit", async () => {
      const watch = await followEvents(lab, '/src');
      writeFileSync(host('foreign'), 'of root');
      await lab.guest('meta', 'sysctl -w fs.inotify.max_user_watches=1', rootShell);
      await expect
        .poll(async () => (await warnings()).join('\n'), { timeout: 60_000 })
        .toMatch(/src\/foreign.*\n.*the guest has reached its limit fs\.inotify\.max_user_watches/u);
      await lab.guest('meta', 'sysctl -w fs.inotify.max_user_watches=8192', rootShell);
      await watch.stop();
      rmSync(host('foreign'));
      await lab.check('up');
      expect(await warnings()).toEqual([]);
    });

    test('with subordinate IDs, status reports a file of another group, which the guest cannot open', async () => {
      const watch = await followEvents(lab, '/src');
      writeFileSync(join(lab.folder, 'draft'), 'of another group');
      execFileSync('chown', [`${lab.uid}:0`, join(lab.folder, 'draft')]);
      renameSync(join(lab.folder, 'draft'), host('foreign'));
      await watch.expectText('/src', '');
      expect(await warnings()).toEqual([expect.stringContaining('src/foreign')]);
      await watch.stop();
      rmSync(host('foreign'));
      await lab.check('up');
    });

    test('up starts a service that has died, whose watcher delivers the edits that it missed', async () => {
      await lab.guest('meta', `EVENTS=2 setsid ${logEvents} /src >/tmp/events 2>&1 </dev/null &`);
      await expect.poll(() => lab.guest('meta', 'cat /tmp/events')).toContain('ready');
      process.kill(servicePids(lab)[0], 'SIGKILL');
      writeFileSync(host('file'), 'missed');
      await lab.check('up');
      await expect.poll(() => lab.guest('meta', 'cat /tmp/events')).toContain(Buffer.from('missed').toString('hex'));
      await lab.guest('meta', `kill $(ps -o pid,args | awk '/log-event[s]/ { print $1 }')`);
    });

    test('events return after a lost connection and a reboot from inside', async () => {
      await lab.guest('meta', 'kill "$(cat /run/paddock-share-events/pid)"', rootShell);
      await expectEvent('reconnected');
      const readBootId = 'cat /proc/sys/kernel/random/boot_id';
      const before = await lab.guest('meta', readBootId);
      await lab.runGuest('meta', 'reboot', rootShell);
      await expect.poll(() => lab.guest('meta', readBootId), { timeout: 180_000, interval: 1_000 }).not.toBe(before);
      await installTools(lab);
      await expectEvent('rebooted');
    });

    test('the service exits when its VM is killed', async () => {
      process.kill(lab.vms()[0].pid, 'SIGKILL');
      await until('the service to exit', () => servicePids(lab).length === 0, 30_000);
      expect(servicePids(lab)).toEqual([]);
    });
  });
});
