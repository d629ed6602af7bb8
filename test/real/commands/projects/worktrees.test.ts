// A script runs the same commands in three worktrees of one repository at the same time.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openLab } from '../../../lab/open-lab.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const paths = ['one/app', 'two/app', 'fix'];

withRealQemu(() => {
  test('each worktree creates, reaches and purges only its own node', async () => {
    const lab = openLab({ manifest: '' }).with({ env: { PADDOCK_HOME: undefined } });
    onTestFinished(() => lab.close());
    rmSync(lab.manifest);
    const at = (path) => join(lab.folder, path);
    const from = (path) => lab.with({ cwd: at(path), trim: true });
    const inEach = (some, action) => Promise.all(some.map((path) => action(from(path), path)));
    const author = ['-c', 'user.name=Test', '-c', 'user.email=test@example.invalid'];
    const git = (...args) =>
      execFileSync('git', [...author, ...args], { cwd: at('shop'), env: lab.env, stdio: 'pipe' });

    mkdirSync(at('shop'));
    git('init');
    await from('shop').check('init dev --image local-mini');
    git('add', 'paddock.yml');
    git('commit', '-m', 'Add the manifest');
    for (const path of paths) {
      git('worktree', 'add', '--detach', at(path));
      writeFileSync(at(`${path}/NAME`), path);
    }

    const start = async (worktree, path) => {
      await worktree.check('up');
      expect(await worktree.output('exec -- cat NAME')).toBe(path);
      await worktree.check([
        'exec',
        '--',
        'sh',
        '-c',
        'cat NAME >>$HOME/visits; cat /proc/sys/kernel/random/boot_id >boot_id',
      ]);
    };
    /** The root disk has seen only this worktree, and the node has not restarted since. */
    const expectOwnNode = async (worktree, path) => {
      const bootId = readFileSync(at(`${path}/boot_id`), 'utf8').trim();
      const script = 'cat $HOME/visits /proc/sys/kernel/random/boot_id';
      expect(await worktree.output(['exec', '--', 'sh', '-c', script])).toBe(`${path}${bootId}`);
    };
    const purge = (worktree) => worktree.check('purge --yes');

    await inEach(paths, start);
    await inEach(paths, expectOwnNode);
    const names = await inEach(paths, async (worktree) => (await worktree.json('status')).lab);
    expect([names.toSorted(), lab.vms().length]).toEqual([['app', 'app-2', 'fix'], 3]);

    // The survivor has the same directory name as a purged worktree.
    const [survivor, ...others] = paths;
    await Promise.all([inEach(others, purge), inEach([survivor], expectOwnNode)]);
    await inEach(['shop', ...others], (worktree) => worktree.run('purge --yes'));
    await inEach([survivor], expectOwnNode);
    expect(lab.vms()).toHaveLength(1);
    const refused = await inEach(others, (worktree) => worktree.run('exec -- cat NAME'));
    expect(refused).toMatchObject(others.map(() => ({ exit: 255, stdout: '' })));

    await inEach(others, start);
    await inEach(paths, expectOwnNode);
    await inEach(paths, purge);
    expect(lab.vms()).toEqual([]);
  });
});
