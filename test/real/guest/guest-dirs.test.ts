/** @module-tag root */
// The mounts of `guest_dirs` while the host changes the checkout under an open session, in the node of `init dev`.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { rootShell } from '../../lab/commands.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { installHostGit } from '../../lab/shares/host-git.ts';
import { servicePids } from '../../lab/processes/lab-service.ts';
import { until } from '../../lab/until.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const commit = 'git -c user.name=Test -c user.email=test@example.invalid commit -qm';

withRealQemu(() => {
  describe('guest_dirs', { timeout: 10 * 60_000 }, () => {
    let lab: Lab;
    let shop = '';
    let session: ReturnType<Lab['start']>;
    const onHost = (script: string) =>
      execFileSync('sh', ['-ec', script], {
        cwd: shop,
        uid: lab.uid,
        gid: lab.uid,
        env: lab.env,
        encoding: 'utf8',
      }).trim();
    const warnings = async () => (await lab.runJson('status --check')).json.nodes[0].warnings;

    /** Runs a line in the shell that stays open, so that no command of Paddock repairs anything. */
    async function inSession(line: string): Promise<string> {
      const start = session.stdout().length;
      session.child.stdin.write(`{ ${line}; } 2>&1; echo END\n`);
      await until(line, () => session.stdout().slice(start).endsWith('END\n'), 60_000);
      return session.stdout().slice(start, -4).trim();
    }

    beforeAll(async () => {
      const base = openLab({ manifest: '', ordinaryUser: true });
      shop = join(base.folder, 'shop');
      lab = base.with({ cwd: shop, env: { PADDOCK_HOME: undefined }, trim: true, timeoutMs: 300_000 });
      mkdirSync(join(shop, 'api'), { recursive: true });
      for (const path of ['package.json', 'api/package.json']) writeFileSync(join(shop, path), '{}');
      execFileSync('chown', ['-R', `${lab.uid}:${lab.uid}`, shop]);
      onHost('git init -q; echo node_modules >.gitignore');
      await lab.check('init dev --image local-mini');
      const manifest = readFileSync(join(shop, 'paddock.yml'), 'utf8');
      writeFileSync(join(shop, 'paddock.yml'), manifest.replace(/vm_mem: \S+/u, 'vm_mem: 256MiB'));
      onHost(`git add -A; ${commit} one`);
      await lab.check('up');
      session = lab.start(['exec', '--', 'sh'], { keepsStdinOpen: true, timeoutMs: 3_600_000 });
      onHost('echo host >node_modules/HOST');
      await inSession('touch node_modules/GUEST api/node_modules/GUEST');
    }, 10 * 60_000);
    afterAll(() => lab.close());

    test('a mount returns after the host has renamed its directory away and back', async () => {
      // The first upkeep of a watcher would also restore the mount.
      await sleep(7_000);
      await inSession('while :; do ls node_modules; sleep 0.05; done >/dev/null 2>&1 & poller=$!');
      onHost('mv node_modules nm; sleep 0.3; mv nm node_modules');
      await inSession('kill $poller');
      await expect.poll(() => inSession('ls node_modules /src/node_modules/GUEST')).toContain('node_modules:\nGUEST');
      expect([onHost('ls node_modules'), await warnings()]).toEqual(['HOST', []]);
    });

    test("cat of a shared file does not end the session's output", async () => {
      const output = await inSession('for i in $(seq 50); do cat .gitignore; done');
      expect(output.split('\n')).toEqual(Array(50).fill('node_modules'));
    });

    test('a mount that only the guest has lost returns', async () => {
      await inSession('sudo umount -l node_modules');
      await expect.poll(() => inSession('ls node_modules')).toBe('GUEST');
    });

    test('a mount returns with its parents, for an open session and before a command', async () => {
      onHost('rm -rf api');
      await expect.poll(() => existsSync(join(shop, 'api/node_modules'))).toBe(true);
      await expect.poll(() => inSession('ls api/node_modules')).toBe('GUEST');
      onHost('rm -rf api');
      const fill = 'mkdir -p api/node_modules; cd api; for i in 1 2 3 4; do : >node_modules/r$i; sleep .25; done';
      expect(await lab.guest('dev', `${fill}; ls node_modules | wc -l`)).toBe('5');
      expect([onHost('ls api/node_modules; git checkout -q api'), await warnings()]).toEqual(['', []]);
    });

    test('the next command and status --check report files that have reached the host', async () => {
      const watcherLogin = ['-P', String(servicePids(lab)[0]), '-f', 'paddock_share_events'];
      const pid = Number(execFileSync('pgrep', watcherLogin));
      process.kill(pid, 'SIGSTOP');
      await sleep(500);
      await inSession('sudo umount -l node_modules; touch node_modules/LEAKED');
      process.kill(pid, 'SIGCONT');
      const leak = `files were written to ${shop}/node_modules`;
      await expect.poll(warnings).toEqual([expect.stringContaining(leak)]);
      expect(await lab.runGuest('dev', 'ls node_modules')).toMatchObject({ stderr: expect.stringContaining(leak) });
      expect(await lab.runGuest('dev', 'ls node_modules')).toMatchObject({ stdout: 'GUEST\n', stderr: '' });
      await lab.check('up');
      expect([onHost('rm node_modules/LEAKED'), await warnings()]).toEqual(['', []]);
    });

    test('files that only the host has written are no leak', async () => {
      onHost('mv node_modules/HOST .; rmdir node_modules; sleep 0.4; mkdir node_modules; mv HOST node_modules');
      expect(await lab.runGuest('dev', 'ls node_modules')).toMatchObject({ stdout: 'GUEST\n', stderr: '' });
    });

    test('a file that becomes tracked is never hidden', async () => {
      onHost('git add -f node_modules/HOST');
      expect(await lab.runGuest('dev', 'ls node_modules')).toMatchObject({
        stdout: 'HOST\n',
        stderr: expect.stringContaining('Git now tracks a file in /src/node_modules'),
      });
      onHost('git rm -q --cached node_modules/HOST');
      await expect.poll(() => inSession('ls node_modules')).toBe('GUEST');
    });

    test('a file that Git in the node writes below an entry reaches the host', async () => {
      await installHostGit(lab, 'dev');
      await inSession('mkdir node_modules/new; echo page >"node_modules/new/a b"; git add -f node_modules/new');
      await expect.poll(() => inSession('ls node_modules')).toBe('HOST\nnew');
      expect(onHost('git status -s; cat node_modules/new/*')).toBe('A  "node_modules/new/a b"\npage');
      expect(await inSession('git status -s')).toBe('A  "node_modules/new/a b"');
      onHost('git rm -qrf node_modules/new');
      await expect.poll(() => inSession('find node_modules -type f')).toBe('node_modules/GUEST');
      await inSession('rmdir node_modules/new');
    });

    test("Git in the node never commits the host's copy of a file that the node has changed", async () => {
      onHost('echo upstream >node_modules/x.js');
      await inSession('echo patched >node_modules/x.js; git add -f node_modules/x.js');
      await expect.poll(warnings).toEqual([expect.stringContaining('different copies')]);
      expect(await inSession(`${commit} patch -a`)).toContain('Git tracks /src/node_modules/x.js');
      onHost('rm node_modules/x.js');
      await expect.poll(() => inSession('git status -s')).toBe('A  node_modules/x.js');
      expect(onHost('cat node_modules/x.js; git rm -qf node_modules/x.js')).toBe('patched');
      await expect.poll(() => inSession('ls node_modules')).toBe('GUEST');
    });

    test("the host's checkout of a tracked file replaces the node's older copy", async () => {
      await inSession('echo old >node_modules/y.js; touch -d 2020-01-01 node_modules/y.js');
      onHost('echo tracked >node_modules/y.js; git add -f node_modules/y.js');
      await expect.poll(() => inSession('cat node_modules/y.js')).toBe('tracked');
      onHost('echo edited >node_modules/y.js');
      expect(await lab.guest('dev', 'git status -s; cat node_modules/y.js')).toBe('AM node_modules/y.js\nedited');
      onHost('git rm -qf node_modules/y.js');
      await expect.poll(() => inSession('cat node_modules/y.js && rm node_modules/y.js')).toBe('old');
    });

    test('both sides have the tracked empty files of an entry, which stays mounted', async () => {
      const status = async () => [onHost('git status -s'), await lab.guest('dev', 'git status -s; ls node_modules')];
      onHost(`touch node_modules/.keep; git add -f node_modules/.keep; ${commit} keep`);
      await lab.check('plan --exit-code');
      await inSession(
        `mkdir node_modules/sub; touch node_modules/sub/.keep; git add -f node_modules/sub; ${commit} sub`,
      );
      await expect.poll(status).toEqual(['', 'GUEST\nsub']);
      await inSession(`git rm -q node_modules/sub/.keep; ${commit} gone`);
      onHost(`git rm -q node_modules/.keep; ${commit} gone`);
      await expect.poll(() => inSession('ls -A node_modules')).toBe('GUEST');
      expect([onHost('find node_modules -type f'), await warnings()]).toEqual(['node_modules/HOST', []]);
    });

    test('git stash -u works beside an entry that the project does not ignore', async () => {
      onHost(`git rm -q .gitignore; ${commit} two`);
      const stash = 'touch new; git -c user.name=T -c user.email=t@example.invalid stash -qu; echo $?; ls node_modules';
      expect(await inSession(stash)).toBe('0\nGUEST');
    });

    test('a parent that the host has renamed is not created again', async () => {
      onHost('mv api service');
      await lab.guest('dev', 'sleep 2');
      onHost('test ! -e api; mv service api');
      await expect.poll(() => inSession('ls api/node_modules/GUEST')).toBe('api/node_modules/GUEST');
    });

    test('a command starts the service again, and has the mount that was lost meanwhile', async () => {
      process.kill(servicePids(lab)[0], 'SIGKILL');
      onHost('rm -r node_modules');
      const started = expect.stringContaining('was started again');
      expect(await lab.runGuest('dev', 'ls node_modules')).toMatchObject({ stdout: 'GUEST\n', stderr: started });
    });

    test('a mount that cannot return makes the node unhealthy', async () => {
      await lab.guest('dev', 'cd /var/lib/paddock/guest-dirs/src; mv api api.kept; touch api', rootShell);
      onHost('rm -r api/node_modules');
      await expect.poll(async () => (await lab.runJson('status --check')).json.nodes[0].healthy).toBe(false);
      expect((await lab.runJson('exec -- true')).json.reason).toBe('share_not_protected');
      const outside = lab.with({ cwd: lab.folder, env: { PADDOCK_LAB: 'shop' } });
      await outside.guest('dev', 'cd /var/lib/paddock/guest-dirs/src; rm api; mv api.kept api', rootShell);
      await expect.poll(warnings).toEqual([]);
    });

    test('a checkout that is deleted stays deleted', async () => {
      onHost('rm -rf "$PWD"');
      // Longer than any poll of the watcher.
      await sleep(8_000);
      expect(existsSync(shop)).toBe(false);
    });
  });
});
