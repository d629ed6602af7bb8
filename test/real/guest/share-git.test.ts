/** @module-tag root */
// Git in the node of a worktree, which also has the main checkout as a read-only share.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { stageHostGit } from '../../lab/shares/host-git.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const dates = 'export GIT_AUTHOR_DATE=2020-01-01T00:00:00Z GIT_COMMITTER_DATE=2020-01-01T00:00:00Z';
const commit = `${dates}; git add .; git commit -qm two; git rev-parse HEAD; git reset -q HEAD^`;

withRealQemu(() => {
  describe('Git in a node', { timeout: 10 * 60_000 }, () => {
    let lab: Lab;
    let fix = '';
    const onHost = (script, cwd = fix) =>
      execFileSync('sh', ['-ec', script], { cwd, uid: lab.uid, gid: lab.uid, env: lab.env, encoding: 'utf8' }).trim();
    const withTools = (script) => `set -e; PATH=/tools/bin:$PATH; cd ${fix}; ${script}`;
    const inNode = (script) => lab.guest('meta', withTools(script));

    beforeAll(async () => {
      const base = openLab({ manifest: '', ordinaryUser: true });
      const [projects, tools] = [join(base.folder, 'projects'), join(base.folder, 'tools')];
      fix = join(projects, 'fix');
      lab = base.with({ env: { PADDOCK_HOME: undefined }, cwd: fix, trim: true, timeoutMs: 300_000 });
      mkdirSync(join(projects, 'shop'), { recursive: true });
      stageHostGit(tools);
      const vm_shares = [
        { host: '.', guest: '/src', readonly: false, workdir: true, same_path: true },
        { host: '../shop', guest: '/upstream', same_path: true },
        { host: tools, guest: '/tools' },
      ];
      const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: '256MiB', vm_disk: '1GiB', vm_disks: [], vm_shares };
      const manifest = { all: { vars, hosts: { '10.10.10.10': { nodename: 'meta' } } } };
      writeFileSync(join(projects, 'shop/paddock.yml'), JSON.stringify(manifest));
      execFileSync('chown', ['-R', `${lab.uid}:${lab.uid}`, projects, tools]);
      const script = `git config --global user.name Test; git config --global user.email test@example.invalid
git init -q; git add .; git commit -qm one; git worktree add -q ../fix`;
      onHost(script, join(projects, 'shop'));
      await lab.check('up');
    }, 15 * 60_000);
    afterAll(() => lab.close());

    test('commits in the worktree, also after a restart, and cannot write to the main checkout', async () => {
      const identity = '-c user.name=Other -c user.email=other@example.invalid';
      const script = `git ${identity} commit -q --allow-empty -m node; ! touch ../shop/new 2>/dev/null`;
      await inNode(script);
      await lab.check('restart');
      await inNode(script);
      expect(onHost('git log --format=%s')).toBe('node\nnode\none');
    });

    test("makes the host's commit, through exec and through a plain login", async () => {
      onHost(`mkdir -p ~/.config/git; echo .env >~/.config/git/ignore; echo '*.txt text' >~/.config/git/attributes
git config -f ~/work user.email work@example.invalid; git config --global 'includeIf.gitdir:shop/.path' work
echo secret >.env; printf 'a\\r\\n' >dos.txt`);
      const expected = onHost(`${commit} 2>/dev/null`);
      expect(onHost(`git log -1 --format=%ae --name-only ${expected}`)).toBe('work@example.invalid\n\ndos.txt');
      expect(await inNode(commit)).toBe(expected);
      const config = join(lab.folder, 'ssh-config');
      writeFileSync(config, await lab.output('ssh-config'));
      expect(execFileSync('ssh', ['-F', config, 'meta', withTools(commit)], { encoding: 'utf8' }).trim()).toBe(
        expected,
      );
    });

    test('refuses to commit once the host signs', async () => {
      const head = onHost('git config --global commit.gpgSign true; git rev-parse HEAD');
      expect(await lab.runGuest('meta', withTools(commit))).toMatchObject({
        exit: 128,
        stderr: expect.stringContaining('failed to sign'),
      });
      expect(onHost('git rev-parse HEAD')).toBe(head);
    });

    test("never gets the repository that has taken the path of the worktree's", async () => {
      await lab.check('status --check --exit-code');
      onHost('cd ..; mv shop old; git -C old worktree repair; git init -q shop');
      const status = await lab.runJson('status --check --exit-code');
      expect(JSON.stringify(status)).toContain('share_source_unusable');
      expect((await lab.run('status --check --exit-code')).exit).toBe(10);
      expect((await lab.runJson('restart')).json.reason).toBe('share_source');
      await lab.check('stop');
      expect((await lab.run('start')).stderr).toContain('is not the repository of the worktree');
      await lab.run('exec -- touch ../shop/.git/FROM_GUEST');
      expect([lab.vms(), existsSync(join(fix, '../shop/.git/FROM_GUEST'))]).toEqual([[], false]);
    });
  });
});
