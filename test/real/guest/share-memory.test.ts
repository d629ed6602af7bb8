/** @module-tag root */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Lab } from '../../lab/open-lab.ts';
import { sendToAllVms } from '../../lab/qemu/pause-resume.ts';
import { openSharingLab, perl } from '../../lab/shares/sharing-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

/** Holds files open until it is told to write to them, and reports the descriptors that still work. */
const holder = `exec 3>>edited 4>>replaced 5>>deleted 6>>recreated 7>>moved 8>>truncated; echo a long first line >&8; : >/tmp/held
until [ -e /tmp/write ]; do sleep 0.2; done
for fd in 3 4 5 6 7 8; do if (echo guest >&$fd); then printf $fd; fi; done >/tmp/partial; mv /tmp/partial /tmp/written`;
const releaseHolder = ': >/tmp/write; until [ -e /tmp/written ]; do sleep 0.1; done; cat /tmp/written';
const mapper = `open F, "+<", "mapped" or die $!; syscall(9, 0, 4096, 3, 1, fileno F, 0) != -1 or die $!; close F;
open P, ">", "/tmp/held"; print P $$; close P; sleep 900`;
const hostVersion = {
  edited: 'a longer host edit\n',
  replaced: 'replacement\n',
  recreated: 'recreated\n',
  moved: 'successor\n',
  'moved.old': 'old\n',
  truncated: 'first\n',
  closed: 'closed replacement\n',
};

/** Stops the thread of virtiofsd that takes requests, as a busy host would. Returns a function that releases it. */
async function holdShareServer(lab: Lab) {
  const pids = execFileSync('pgrep', ['-f', `virtiofsd.*--socket-path=${lab.folder}/[^ ]*fs0`], { encoding: 'utf8' });
  const threads = pids.match(/\d+/gu).flatMap((pid) => readdirSync(`/proc/${pid}/task`));
  const worker = threads.find((id) => readFileSync(`/proc/${id}/comm`, 'utf8') === 'vring_worker\n');
  const tracer = spawn('strace', ['-p', worker, '-e', 'inject=all:delay_enter=600s']);
  await once(tracer.stderr, 'data');
  return () => {
    tracer.kill('SIGKILL');
    return once(tracer, 'exit');
  };
}

withRealQemu(() => {
  describe('saved memory with a share', () => {
    let lab: Lab;
    const path = (name = '') => join(lab.folder, 'src', 'files', name);
    const bootId = (target = lab) => target.guest('meta', 'cat /proc/sys/kernel/random/boot_id');
    const reasonOf = async (line: string) => (await lab.runJson(line)).json.reason;

    function write(name: string, text: string) {
      writeFileSync(path(name), text);
      chownSync(path(name), lab.uid, lab.uid);
    }

    function createDirectory(directory: string) {
      mkdirSync(directory);
      chownSync(directory, lab.uid, lab.uid);
    }

    async function startInGuest(directory: string, command: readonly string[]) {
      const start = `rm -f /tmp/held /tmp/write /tmp/written; cd ${directory}; setsid "$@" >/dev/null 2>&1 </dev/null &`;
      const script = `${start} until [ -e /tmp/held ]; do sleep 0.1; done`;
      await lab.check(['exec', 'meta', '--', 'sh', '-c', script, 'sh', ...command]);
    }

    async function holdFiles() {
      for (const name of readdirSync(path())) rmSync(path(name));
      for (const name of ['edited', 'replaced', 'deleted', 'recreated', 'moved', 'closed']) write(name, 'old\n');
      await lab.guest('meta', 'sleep 1; cat /src/files/*');
      await startInGuest('/src/files', ['sh', '-c', holder]);
    }

    function changeOnHost() {
      // The new file usually gets the inode number of the old one.
      rmSync(path('recreated'));
      renameSync(path('moved'), path('moved.old'));
      for (const name of ['recreated', 'moved', 'edited', 'truncated']) write(name, hostVersion[name]);
      for (const name of ['replaced', 'closed']) {
        write('new', hostVersion[name]);
        renameSync(path('new'), path(name));
      }
      rmSync(path('deleted'));
    }

    async function expectHostFiles(target: Lab) {
      const lines = Object.entries(hostVersion).map(([name, text]) => `${name}:${text.trim()}`);
      const seen = await target.guest('meta', 'cd /src/files && [ ! -e deleted ] && grep . *');
      expect(seen.split('\n').toSorted()).toEqual(lines.toSorted());
      expect(await target.guest('meta', releaseHolder)).toBe('38');
      await target.guest('meta', 'echo reopened >>/src/files/replaced; sync');
      expect(Object.fromEntries(readdirSync(path()).map((name) => [name, readFileSync(path(name), 'utf8')]))).toEqual({
        ...hostVersion,
        edited: `${hostVersion.edited}guest\n`,
        truncated: 'first\nguest\n',
        replaced: 'replacement\nreopened\n',
      });
    }

    beforeAll(async () => {
      lab = (await openSharingLab({ qemu10: true, ordinaryUser: true }, 'trixie')).with({ trim: true });
      createDirectory(path());
      await lab.check('up');
    }, 15 * 60_000);
    afterAll(() => lab.close());

    test('a resumed guest sees the current files, and writes only to those that it had opened', async () => {
      await holdFiles();
      await lab.check('suspend');
      changeOnHost();
      await lab.check('resume');
      await expectHostFiles(lab);
    });

    test('so does a clone', async () => {
      await holdFiles();
      await lab.check('snapshot save cloned');
      changeOnHost();
      await lab.check('clone copy --snapshot cloned --writable-shares');
      await expectHostFiles(lab.named('copy'));
      await lab.named('copy').check('purge --yes');
      // The source still holds the files, which prevents the save of a guest that is already paused.
      await lab.guest('meta', releaseHolder);
    });

    test('a request that the server had not yet taken at the pause is answered after the load', async () => {
      write('question', 'copy');
      const release = await holdShareServer(lab);
      await startInGuest('/', ['sh', '-c', ': >/tmp/held; cat /src/files/question >/tmp/answer']);
      await lab.guest('meta', 'sleep 1');
      await sendToAllVms(lab, 'stop').finally(release);
      await lab.check('suspend');
      await lab.check('resume');
      await expect.poll(() => lab.guest('meta', 'cat /tmp/answer'), { timeout: 30_000 }).toBe('copy');
    });

    test('a file that is open for writing in another mount namespace prevents a save', async () => {
      const script = "exec 3<>'a log'; echo $$ >/tmp/pid; mv /tmp/pid /tmp/held; exec sleep 900";
      await startInGuest('/src', ['sudo', 'unshare', '-m', 'sh', '-c', script]);
      for (const line of ['suspend', 'snapshot save refused']) {
        expect((await lab.runJson(line)).json).toMatchObject({
          reason: 'memory_not_savable',
          message: expect.stringMatching(/\(pid \d+\) has \/src\/a log open/u),
        });
      }
      await lab.guest('meta', 'sudo kill $(cat /tmp/held); sudo rm /tmp/held');
    });

    test.each(['snapshot save late', 'suspend'])('a file that is opened after the check prevents %s', async (line) => {
      // Both commands flush the guest between their check and the pause.
      const sync =
        "#!/bin/sh\nsetsid sh -c 'echo $$ >/tmp/held; exec sleep 900' 3<>/src/db >/dev/null 2>&1 </dev/null &\nsleep 1";
      const install = 'mv /bin/sync /bin/sync.kept; printf %s "$0" >/bin/sync; chmod 755 /bin/sync';
      await lab.check(['exec', 'meta', '--', 'sudo', 'sh', '-c', install, sync]);
      expect((await lab.runJson(line)).stdout).toMatch(/memory_not_savable[^]*db.+ when the guest was paused/u);
      await lab.guest('meta', 'kill $(cat /tmp/held) && rm /src/db && sudo mv /bin/sync.kept /bin/sync');
      expect(await lab.output('snapshot list')).not.toContain('late');
      await startInGuest('/src', ['sh', '-c', 'exec 3>>log; echo $$ >/tmp/held; exec sleep 900']);
      await lab.check('snapshot save appending');
      await lab.check('snapshot delete appending --yes');
      await lab.guest('meta', 'kill $(cat /tmp/held) && rm /src/log');
    });

    test('a loop device on a shared file prevents a save', async () => {
      await lab.guest('meta', 'truncate -s 1M /src/disk.img && sudo modprobe loop && sudo losetup -f /src/disk.img');
      expect((await lab.runJson('snapshot save refused')).json).toMatchObject({
        reason: 'memory_not_savable',
        message: expect.stringContaining('/src/disk.img'),
      });
      await lab.guest('meta', 'sudo losetup -d /dev/loop0 && rm /src/disk.img');
    });

    test('a writable mapping prevents a save until its program ends', async () => {
      await startInGuest('/src', [...perl, mapper]);
      expect((await lab.runJson('suspend')).json).toMatchObject({
        reason: 'memory_not_savable',
        message: expect.stringContaining('/src/mapped'),
      });
      await lab.guest('meta', 'kill $(cat /tmp/held)');
      await lab.check('snapshot save unmapped');
    });

    test('a replaced directory is refused without losing the memory or the snapshot', async () => {
      const [before, source] = [await bootId(), join(lab.folder, 'src')];
      await lab.check('suspend');
      renameSync(source, `${source}.old`);
      createDirectory(source);
      expect(await reasonOf('resume')).toBe('saved_memory_unusable');
      expect(await reasonOf('snapshot restore unmapped --yes')).toBe('snapshot_memory_unusable');
      renameSync(`${source}.old`, source);
      await lab.check('resume');
      expect(await bootId()).toBe(before);
      rmSync(source, { recursive: true });
      createDirectory(source);
      writeFileSync(join(source, 'new'), '');
      await lab.check('snapshot restore unmapped --disk-only --yes');
      expect(await lab.guest('meta', 'ls /src')).toBe('new');
    });
  });
});
