// The guest's scripts run on the host, in a copy that stands for the node's.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { parseSurvey } from '../../../../src/core/checkouts/work.ts';
import { compactScript, guestScripts } from '../../../../src/core/guest/scripts.ts';
import { assertShortCommand } from '../../../fakes/command-limit.ts';
import { byTier, firstRows } from '../../../setup/tiers.ts';
import { filesOf, openCheckout } from './host-checkout.ts';

const editedShop = `repository shop; cd shop; git tag -am old old; echo build >.gitignore
echo edit >>README; echo staged >staged; git add staged; ln -s README link; rm shop.c; echo é >'grüße ä'`;
const withModule = 'repository lib; repository shop; submodule shop lib';
const tools = 'sleep mktemp rm cp ls head find grep sed awk tr readlink mkdir cat stat'.split(' ');

/** Like Paddock's helper, it connects Git to a service of the script. */
const remoteHelper = (script, copy) => `#!/bin/sh
read -r line; printf 'connect\\n\\n'; read -r line service; echo
case $2 in *+work*) service=work ;; esac
case $2 in *:*) path=\${2#*:} ;; *) path='${copy}' ;; esac
exec ${script} "\${service#git-}" "$path"`;

const scriptOf = (name) =>
  compactScript(guestScripts[name].map((file) => readFileSync(`qemu/guest/${file}.sh`, 'utf8')).join(''));

async function openNode(shell: string, script = editedShop) {
  const host = openCheckout(script);
  const { root, copy, sh, env } = host;
  expect(await host.pack()).toEqual([]);
  mkdirSync(join(root, 'bin'));
  const linkTools = `for name in ${tools.join(' ')}; do ln -s "$(command -v ${shell === 'dash' ? '$name' : 'busybox'})" tools/$name; done`;
  sh(root, `mkdir tools; ${linkTools}; ln -s "$(command -v git)" tools/; touch marker`);
  writeFileSync(join(root, 'serve.sh'), scriptOf('checkout-serve-work'));
  for (const name of ['checkout-survey', 'checkout-last-survey']) writeFileSync(join(root, name), scriptOf(name));
  const guest = `env -i HOME=${root} TMPDIR=${root} GIT_CONFIG_NOSYSTEM=1 PATH=${root}/tools ${sh(root, `command -v ${shell.split(' ')[0]}`).trim()} ${shell.split(' ')[1] ?? ''}`;
  writeFileSync(join(root, 'bin/git-remote-paddock'), remoteHelper(`${guest} ${root}/serve.sh`, copy), { mode: 0o755 });
  env.PATH = `${root}/bin:${env.PATH}`;
  function findWork(survey = 'checkout-survey') {
    const [, output] = sh(root, `${guest} -s '${copy}' ${root}/marker <${survey}`).split(/^checkout\n/mu);
    const node = { node: 'dev', uuid: 'uuid', isDefault: true, isStopped: false };
    return host.checkouts.findUnfetched({ ...node, checkout: host.checkout, repositories: parseSurvey(output) });
  }
  /** The repository, the reference, and its number of commits or its changed files. */
  async function lacking(survey?: string) {
    return (await findWork(survey)).flatMap(({ path, unknown, unfetched }) => {
      const pieces = unfetched.map(({ ref, commits, files }) => `${ref} ${commits || files.join()}`);
      return [...pieces, ...(unknown === null ? [] : ['unknown'])].map((each) =>
        `${relative(copy, path)} ${each}`.trim(),
      );
    });
  }
  return { ...host, findWork, lacking };
}

const plain = 'repository shop';
const tasks = [
  [
    'commits, tags and stashes',
    editedShop,
    'git commit -qam one; commit two; git checkout -qb side; commit three; git tag -am new new; git checkout -q main; git branch -qD side; echo a >>two; git stash -q; echo b >>two',
    ['heads/main 2', 'tags/new 3', 'stashes/0 4', 'uncommitted two'],
  ],
  ['a submodule', withModule, 'cd lib; commit a; echo b >b', ['lib heads/main 1', 'lib uncommitted b']],
  [
    'worktrees inside and beside',
    plain,
    'git worktree add -q --detach in; git worktree add -q ../beside; (cd in; commit a); echo b >../beside/b',
    ['worktrees/beside b', 'worktrees/in 1'],
  ],
  ['a detached HEAD', plain, 'git checkout -q --detach; commit a; echo b >b', ['uncommitted 1', 'uncommitted b']],
  ['a new repository', plain, 'repository new; echo a >new/a', ['new heads/main 2', 'new uncommitted a']],
  ['a deleted and a replaced file', plain, 'rm README; ln -sf a shop.c', ['uncommitted README,shop.c']],
  ['no commits', 'git init -q shop; echo a >shop/a', 'echo b >b', ['uncommitted b']],
  ['SHA-256', `${plain} --object-format=sha256`, 'commit a; echo b >b', ['heads/main 1', 'uncommitted b']],
  [
    'a shallow clone',
    'repository up; git clone -q --depth 1 "file://$PWD/up" shop',
    'commit a; echo b >b',
    ['heads/main 1', 'uncommitted b'],
  ],
  [
    'a partial clone',
    'repository up; (cd up; commit README); git clone -q --filter=blob:none "file://$PWD/up" shop',
    'commit a; echo b >b',
    ['heads/main 1', 'uncommitted b'],
  ],
  [
    'a sparse checkout',
    `${plain}; cd shop; mkdir far; commit far/a; git sparse-checkout set src`,
    'mkdir other src; echo b >other/b; echo c >src/c',
    ['uncommitted other/b,src/c'],
  ],
  ['a new repository without commits', plain, 'git init -q new; echo a >new/a', ['new uncommitted a']],
  [
    'files that Git is told to overlook',
    plain,
    'git update-index --assume-unchanged README; git update-index --skip-worktree shop.c; echo a | tee README shop.c',
    ['uncommitted README,shop.c'],
  ],
  [
    'a split index',
    plain,
    'git config core.splitIndex true; git update-index --split-index; git worktree add -q in; for n in 1 2 3 4; do echo $n >$n; done',
    ['uncommitted 1,2,3,4'],
  ],
  ["the host's file with a quoted name", `${plain}; echo a >'shop/"a"'`, 'echo b >b', ['uncommitted b']],
];

describe.each(byTier({ quick: ['dash'], release: ['dash', 'busybox sh'] }))('under %s', (shell) => {
  test.each(firstRows(2, tasks))('the printed command fetches the work in %s', async (_name, script, task, work) => {
    const node = await openNode(shell, script);
    expect(await node.lacking()).toEqual([]);
    node.sh(node.copy, task);
    const [inNode, onHost] = [filesOf(join(node.root, 'node')), filesOf(node.shop)];
    expect((await node.lacking()).sort()).toEqual(work.toSorted());
    for (const { fetchCommand } of await node.findWork()) node.sh(node.root, fetchCommand);
    expect(await node.lacking()).toEqual([]);
    expect(filesOf(join(node.root, 'node'))).toEqual(inNode);
    const changed = Object.entries(filesOf(node.shop)).filter(([name, file]) => onHost[name] !== file);
    const fetched = /^\.git\/(?:modules\/lib\/)?(?:objects\/|(?:logs\/)?refs\/(?:remotes|tags)\/|FETCH_HEAD)/u;
    expect(changed.filter(([name]) => !fetched.test(name))).toEqual([]);
    node.sh(node.shop, 'git fsck');
  });

  test('work counts as fetched only while a reference or a file of the host has it', async () => {
    const { sh, copy, shop, lacking } = await openNode(shell);
    sh(copy, 'echo ignored >build; git add -A; commit a');
    sh(shop, 'git fetch -q paddock::lab main');
    expect(await lacking()).toEqual(['heads/main 1']);
    sh(shop, 'git fetch -q paddock::lab main:result');
    expect(await lacking()).toEqual([]);
    sh(shop, 'git branch -qD result');
    expect(await lacking()).toEqual(['heads/main 1']);
    sh(copy, 'git reset -q HEAD~; rm a');
    expect(await lacking()).toEqual([]);
    sh(shop, 'git checkout -q README');
    expect(await lacking()).toEqual(['uncommitted README']);
  });

  test('after a worktree was removed, the repository in the working directory counts', async () => {
    const script = 'repository main; git -C main branch other; git -C main worktree add -q ../shop';
    const { sh, home, copy, lacking, findWork } = await openNode(shell, script);
    sh(copy, 'commit a');
    sh(home, 'git -C main worktree remove ../shop');
    expect(await lacking()).toEqual(['heads/shop 1']);
    sh(join(home, 'main'), (await findWork())[0].fetchCommand);
    expect(await lacking()).toEqual([]);
  });

  test('the survey before a shutdown has the file that a program saves when it ends', async () => {
    const { root, copy, lacking } = await openNode(shell, plain);
    const program = 'trap "sleep 0.3; echo a >saved; exit" TERM; echo; while :; do sleep 0.1; done';
    const [inside, outside] = [copy, root].map((cwd) => spawn('sh', ['-c', program], { cwd, detached: true }));
    onTestFinished(() => [inside, outside].forEach((each) => each.kill('SIGKILL')));
    await once(inside.stdout, 'data');
    expect([await lacking(), await lacking('checkout-last-survey')]).toEqual([[], ['uncommitted saved']]);
    expect(existsSync(`/proc/${outside.pid}/cwd`)).toBe(true);
  });

  test('work that cannot be read is unknown, and an emptied checkout has none', async () => {
    const { sh, root, copy, lacking } = await openNode(shell, plain);
    sh(root, 'mv tools/git .');
    expect(await lacking()).toEqual([]);
    sh(copy, 'echo a >a');
    expect(await lacking()).toEqual(['unknown']);
    sh(root, 'mv git tools/');
    sh(copy, 'echo damaged >.git/index');
    expect(await lacking()).toEqual(['unknown']);
    sh(copy, 'rm -r .git');
    expect(await lacking()).toEqual(['unknown']);
    sh(copy, 'rm -r ./*');
    expect(await lacking()).toEqual([]);
  });

  test('a push updates a clean working tree, and refuses a changed one', async () => {
    const { sh, run, copy, shop, lacking } = await openNode(shell, plain);
    sh(shop, 'commit a; git push -q paddock::lab main; commit b');
    expect([sh(copy, 'cat a; git status --porcelain'), await lacking()]).toEqual(['a\n', []]);
    sh(copy, 'echo mine >>a');
    expect(run(shop, 'git push -q paddock::lab main').status).toBe(1);
    expect(sh(copy, 'cat a; git log -1 --format=%s')).toBe('a\nmine\na\n');
  });
});

test.each(['repository ../up', 'repository .\ncommits heads/a --all', 'repository .\nfile 0 a/../../b', 'branch a'])(
  'the answer %j makes the work unknown',
  (output) => expect(parseSurvey(output)).toMatchObject([{ path: '.', unknown: expect.any(String), refs: [] }]),
);

test('the command that serves +work has room for a long path', () => {
  const command = ['sh', '-c', scriptOf('checkout-serve-work'), 'paddock', 'work', '/a'.repeat(250)];
  expect(() => assertShortCommand(command)).not.toThrow();
});
