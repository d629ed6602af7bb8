/** @module-tag root */
// A checkout and its worktree in their nodes, with `same_path`, `guest_dirs` and `cache`.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { mountTable } from '../../lab/shares/9p-scenario.ts';
import { stageHostGit } from '../../lab/shares/host-git.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const fields = { same_path: true, cache: true, watch: true, guest_dirs: ['node_modules', 'web app/.venv'] };
const identity = 'git -c user.name=Test -c user.email=test@example.invalid';

withRealQemu(() => {
  describe('a checkout on virtiofsd 1.13', { timeout: 10 * 60_000 }, () => {
    let lab: Lab;
    let [shop, fix] = ['', ''];
    const from = (cwd) => lab.with({ cwd, trim: true, errexit: true });
    const inNode = (cwd, script) => from(cwd).guest('meta', `PATH=/tools/bin:$PATH; ${script}`);
    const onHost = (cwd, script) =>
      execFileSync('sh', ['-ec', script], { cwd, uid: lab.uid, gid: lab.uid, env: lab.env, encoding: 'utf8' }).trim();
    const writeManifest = (extra) => {
      const vm_shares = [
        { host: '.', guest: '/src', readonly: false, workdir: true, ...extra },
        { host: join(lab.folder, 'tools'), guest: '/tools' },
      ];
      const vars = {
        vm_image: 'local-mini',
        vm_cpu: 1,
        vm_mem: '256MiB',
        vm_disk: '1GiB',
        vm_disks: [],
        vm_shares,
        node_admin_uid: 'host',
      };
      const manifest = { all: { vars, hosts: { '10.10.10.10': { nodename: 'meta' } } } };
      writeFileSync(join(shop, 'paddock.yml'), JSON.stringify(manifest));
    };
    /** Every command that has destroyed a worktree, with no grace period. */
    const maintain = `git worktree prune; git -c gc.worktreePruneExpire=now gc -q --prune=now`;
    const addWorktree = (name, path = `../${name}`) =>
      onHost(shop, `git worktree add -q '${path}' -b '${name}'; cd '${path}'; echo '${name}' >staged; git add staged`);
    const staged = (path) => onHost(join(shop, path), 'git show :staged');

    beforeAll(async () => {
      const base = openLab({ manifest: '', ordinaryUser: true, qemu10: true });
      lab = base.with({ env: { PADDOCK_HOME: undefined }, timeoutMs: 300_000 });
      const projects = join(lab.folder, "my 'projects");
      [shop, fix] = [join(projects, 'shop'), join(projects, 'fix')];
      for (const path of ['node_modules', 'web app']) mkdirSync(join(shop, path), { recursive: true });
      for (const path of ['node_modules/host', 'web app/main']) writeFileSync(join(shop, path), 'host');
      writeFileSync(join(shop, '.gitignore'), 'node_modules\n.venv\n.trees\npaddock.yml\n');
      stageHostGit(join(lab.folder, 'tools'));
      writeManifest({});
      execFileSync('chown', ['-R', `${lab.uid}:${lab.uid}`, projects, join(lab.folder, 'tools')]);
      onHost(shop, `git init -q; git add .; ${identity} commit -qm one`);
      addWorktree('fix');
      await from(shop).check('up');
    }, 15 * 60_000);
    afterAll(() => lab.close());

    test("without the fields, Git keeps the host's worktrees, also new ones, and changes reports nothing", async () => {
      await from(shop).check('changes --save before');
      addWorktree('later');
      addWorktree('inner', '.trees/inner');
      expect(await inNode(shop, `${maintain}; git config gc.worktreePruneExpire; pwd`)).toBe('never\n/src');
      expect(['../fix', '../later', '.trees/inner'].map(staged)).toEqual(['fix', 'later', 'inner']);
      expect(JSON.stringify(await from(shop).json('changes'))).not.toMatch(/later|inner|staged/u);
    });

    test('the path of a worktree that the host has removed is free after a restart', async () => {
      onHost(shop, 'git worktree remove --force ../later');
      await inNode(shop, 'touch /tmp/outlives-a-boot');
      await from(shop).check('restart');
      expect(await inNode(shop, 'rm /tmp/outlives-a-boot; ls -A /tmp/paddock-lab-*/my*')).toBe('fix\nshop');
    });

    test('reload --shares adds the fields, and commands start at the host path', async () => {
      writeManifest(fields);
      await from(shop).check('reload --shares meta');
      expect(await inNode(join(shop, 'web app'), 'pwd; cat main')).toBe(`${shop}/web app\nhost`);
      expect(await inNode(shop, 'stat -c %U ..; git -C .trees/inner show :staged')).toBe('root\ninner');
    });

    test('a worktree from /src works on the host, and none can be created beside the checkout', async () => {
      await inNode(shop, 'cd /src; git worktree add -q .trees/own; cd .trees/own; echo own >staged; git add staged');
      onHost(shop, 'git worktree prune');
      expect(staged('.trees/own')).toBe('own');
      expect(await inNode(shop, 'git worktree add -q --detach ../beside 2>&1 || echo refused')).toMatch(
        /denied\nrefused$/u,
      );
      await inNode(shop, 'git worktree add -q --detach ~/private');
      expect((await from(shop).runGuest('meta', 'true')).stderr).toContain('no path "/home/dba/private"');
      await inNode(shop, 'git worktree remove ~/private; git worktree remove --force .trees/own');
      expect((await from(shop).runGuest('meta', 'true')).stderr).toBe('');
    });

    test('cp follows the link in both directions', async () => {
      const copy = join(shop, '../copied');
      await from(shop).check(['cp', '-r', 'meta:/src', copy]);
      expect(readFileSync(join(copy, 'web app/main'), 'utf8')).toBe('host');
      onHost(shop, 'rm -rf ../copied; mkdir ../upload; echo sent >../upload/file');
      await from(shop).check('cp -r ../upload meta:/src');
      expect(onHost(shop, 'cat upload/file; rm -r upload ../upload')).toBe('sent');
    });

    test('up restores a deleted link', async () => {
      await inNode(shop, 'sudo rm /src');
      await from(shop).check('up');
      expect(await inNode(shop, 'readlink /src')).toBe(shop);
    });

    test("guest_dirs hide the host's copies and leave them unchanged", async () => {
      const script = 'ls node_modules; echo guest >node_modules/guest; touch "web app/.venv/x"; ls /src/node_modules';
      expect(await inNode(shop, script)).toBe('guest');
      expect(readdirSync(join(shop, 'node_modules'))).toEqual(['host']);
      expect(readdirSync(join(shop, 'web app/.venv'))).toEqual([]);
      expect(statSync(join(shop, 'web app/.venv')).uid).toBe(lab.uid);
    });

    test.each(['rm -r node_modules', 'rm -r node_modules; mkdir node_modules; echo host >node_modules/host'])(
      'the mount is back for the command after: %s',
      async (edit) => {
        await inNode(shop, 'ls node_modules');
        onHost(shop, edit);
        const script = 'ls node_modules; sleep 1.2; ls /src/node_modules node_modules/guest';
        expect(await inNode(shop, script)).toBe('guest\nnode_modules/guest\n\n/src/node_modules:\nguest');
      },
    );

    test("a renamed mount point shows the host's files", async () => {
      // The mount follows only if the guest looks up the new name first.
      await inNode(shop, `setsid sh -c 'until test -e renamed; do sleep 0.05; done' >/dev/null 2>&1 </dev/null &`);
      onHost(shop, 'mv node_modules renamed');
      await sleep(1000);
      expect(await inNode(shop, 'ls renamed; ls node_modules')).toBe('host\nguest');
      onHost(shop, 'rmdir node_modules; mv renamed node_modules');
    });

    test('commit, gc and prune work in the nodes of the checkout and of its worktree', async () => {
      onHost(shop, 'cp paddock.yml ../fix/');
      await from(fix).check('up');
      addWorktree('third');
      for (const [cwd, name] of [
        [shop, 'shop'],
        [fix, 'fix'],
      ]) {
        await inNode(cwd, `echo x >${name}; git add ${name}; ${identity} commit -qm ${name} ${name}; ${maintain}`);
        expect(onHost(cwd, 'git log -1 --format=%s; git fsck --no-dangling')).toBe(name);
      }
      expect(['../fix', '../third', '.trees/inner'].map(staged)).toEqual(['fix', 'third', 'inner']);
      expect(await inNode(fix, 'git -C ../shop status 2>&1 || :')).toContain('dubious ownership');
      await from(fix).check('purge --yes');
    });

    test('Git rereads no file after the host has written the index', async () => {
      onHost(shop, 'touch -d "1 hour ago" shop "web app/main" .gitignore; git status');
      expect(await inNode(shop, 'git diff-files --name-only')).toBe('');
    });

    test('a restart, a snapshot and a clone keep the mounts and the contents', async () => {
      const expectContents = async (each, label) => {
        const script = `cd "${shop}"; cat node_modules/guest /src/node_modules/guest; touch written`;
        expect(await each.guest('meta', script), label).toBe('guest\nguest');
      };
      await from(shop).check('restart');
      // An editor's login does not pass through Paddock, so the boot itself must mount everything.
      expect(await inNode(shop, 'cat /run/mount.log')).toBe('');
      const mounts = await mountTable(from(shop));
      await from(shop).check('snapshot save full');
      await inNode(shop, 'rm node_modules/guest');
      await from(shop).check('snapshot restore full --yes');
      await expectContents(from(shop), 'restore');
      expect(await mountTable(from(shop))).toBe(mounts);
      await from(shop).check('clone copy --writable-shares');
      const copy = from(shop).with({ env: { PADDOCK_LAB: 'copy' } });
      await copy.check('start');
      await expectContents(copy, 'clone');
      await copy.check('purge --yes');
      expect(readdirSync(join(shop, 'node_modules'))).toEqual(['host']);
    });

    test('memory does not continue after the host has replaced a directory of guest_dirs', async () => {
      const clean = `until [ -e /src/go ]; do sleep .2; done; rm -rf /src/node_modules/*`;
      await inNode(shop, `setsid sh -c '${clean}' >/dev/null 2>&1 </dev/null &`);
      await from(shop).check('suspend');
      onHost(shop, 'mv node_modules ../earlier; mkdir node_modules; echo new >node_modules/new; touch go');
      const reasons = async (line) => (await from(shop).run(`${line} --json`)).stdout;
      expect(await reasons('resume')).toContain('saved_memory_unusable');
      expect(await reasons('snapshot restore full --yes')).toContain('snapshot_memory_unusable');
      expect(onHost(shop, 'ls node_modules; rm -r node_modules go; mv ../earlier node_modules')).toBe('new');
      await from(shop).check('resume');
      expect(await inNode(shop, 'ls node_modules')).toBe('guest');
    });

    test('recreate erases guest_dirs, and removing the fields removes the mounts', async () => {
      await from(shop).check('recreate --yes');
      expect(await inNode(shop, 'ls node_modules')).toBe('');
      writeManifest({});
      await from(shop).check('reload --shares meta');
      expect(await inNode(shop, 'pwd; ls node_modules; grep -c paddock-lab /proc/mounts || :')).toBe('/src\nhost\n0');
      expect([readFileSync(join(shop, 'node_modules/host'), 'utf8'), existsSync(fix)]).toEqual(['host\n', true]);
    });
  });
});
