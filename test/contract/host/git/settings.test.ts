import { execFileSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { gitEnvironment, readGitFiles } from '../../../../src/host/git/settings.ts';
import { findTrackedFiles, listTrackedFiles } from '../../../../src/host/git/tracked-files.ts';
import { gitDefaults } from '../../../../src/core/guest/job.ts';
import { prepareCondaPackage } from '../../../lab/packages/conda-package.ts';
import { releaseTest, sampleRows } from '../../../setup/tiers.ts';
import { createHost } from './host-and-guest.ts';

const files = `echo secret >.env; printf 'a\\r\\nb\\r\\n' >dos.txt; echo plain >plain.bin`;
const commit = `git add .; git commit -qm two; git log -1 --format='%H %an %ae %cn %ce'; git ls-tree -r HEAD`;

describe('a commit in the guest equals that of the host', () => {
  test.each(
    sampleRows(4, [
      ['the default ignore file', 'echo .env >~/.config/git/ignore'],
      ['core.excludesFile', `echo .env >~/rules; echo '*.bin' >~/.config/git/ignore; user core.excludesFile '~/rules'`],
      ['a relative core.excludesFile', 'echo .env >rules; user core.excludesFile rules'],
      ['a local relative core.excludesFile', 'echo .env >.git/rules; git config core.excludesFile .git/rules'],
      ['an ignore file that links into the share', 'echo .env >rules; ln -s ~/share/rules ~/.config/git/ignore'],
      [
        'a directory of settings in the share',
        'mkdir dot; echo .env >dot/ignore; rmdir ~/.config/git; ln -s ~/share/dot ~/.config/git',
      ],
      ['core.autocrlf', 'user core.autocrlf input'],
      ['the default attributes file', `echo '*.txt text' >~/.config/git/attributes`],
      ['core.attributesFile', `echo '*.txt text' >~/rules; user core.attributesFile ~/rules`],
      ['an include', `echo .env >~/rules; git config -f ~/more core.excludesFile ~/rules; user include.path more`],
      [
        'includeIf gitdir',
        `git config -f ~/work user.email w@example.invalid; user 'includeIf.gitdir:~/share/.path' work`,
      ],
      ['includeIf onbranch', `git config -f ~/work core.autocrlf true; user includeIf.onbranch:main.path work`],
      ['a local include', `git config -f ~/work user.email w@example.invalid; git config include.path '~/work'`],
      ['a local filter in one direction', `echo '*.bin filter=x' >.gitattributes; git config filter.x.clean rev`],
    ]),
  )('with %s', (_, script) => {
    const { host, guest } = createHost(`${script}; ${files}`);
    const plain = createHost(files).host(commit).stdout;
    const inGuest = guest(`${commit}; rm plain.bin; git checkout -q .`);
    expect(inGuest).toMatchObject({ status: 0, stdout: host(commit).stdout });
    expect(inGuest.stdout).not.toBe(plain);
  });

  test('with an identity from the environment', () => {
    const variables = { GIT_AUTHOR_NAME: 'Other', GIT_COMMITTER_EMAIL: 'c@example.invalid' };
    const { host, guest } = createHost(`git config user.name Local; ${files}`, { variables });
    expect(guest(commit)).toMatchObject({ status: 0, stdout: host(commit).stdout });
  });

  test('in nested repositories, submodules and worktrees, each with its own settings', () => {
    const { host, guest } = createHost(
      `repository nested; repository ~/library; git submodule add -q ~/library lib/x; git worktree add -q tree
for name in nested tree lib; do
  git config -f ~/$name.conf user.email $name@example.invalid; git config -f ~/$name.conf core.excludesFile ~/$name.rules
  echo $name.txt >~/$name.rules
done
user 'includeIf.gitdir:~/share/nested/.path' nested.conf; user includeIf.onbranch:tree.path tree.conf
user 'includeIf.hasconfig:remote.*.url:**/library.path' lib.conf
for at in . nested tree lib/x; do touch $at/nested.txt $at/tree.txt $at/lib.txt; done`,
      { samePath: true },
    );
    const look = 'for at in . nested tree lib/x; do git -C $at config user.email; git -C $at status --short; done';
    const { stdout } = host(look);
    expect(stdout.match(/\w+(?=@)/gu)).toEqual(['a', 'nested', 'tree', 'lib']);
    expect(guest(look)).toMatchObject({ status: 0, stdout });
  });

  test('in a repository that the guest has just created in the checkout, and not in one outside it', () => {
    const { guest } = createHost('echo .env >~/.config/git/ignore');
    const look = (path) => guest(`git init -q ${path}; cd ${path}; touch .env; git status --short`).stdout;
    expect([look('new'), look('../outside')]).toEqual(['', '?? .env\n']);
  });

  test('with an SSH signature from an agent', () => {
    const { home, host, guest, root, allText } = createHost(`ssh-keygen -q -t ed25519 -N '' -f ~/key; ${files}
user gpg.format ssh; user user.signingKey ~/key; user commit.gpgSign true`);
    execFileSync('cp', [join(home, 'key'), join(root, 'agent-key')]);
    expect(guest(commit).status).toBe(128);
    const signed = guest(`ssh-agent sh -ec 'ssh-add -q ~/agent-key; eval "$COMMIT"'`, { COMMIT: commit });
    expect(signed).toMatchObject({ status: 0, stdout: host(commit).stdout });
    expect(allText()).not.toContain('PRIVATE');
  });
});

describe('Git in the guest refuses, and the host keeps its secrets', () => {
  const filtered = `echo '*.bin filter=x' >.gitattributes`;
  const secret = 'echo PASSWORD >~/secret';
  test.each(
    sampleRows(4, [
      ['a filter of the user', `${filtered}; user filter.x.clean 'rev # PASSWORD'`, /clean filter 'x' failed/u],
      ['a local filter that fails', `${filtered}; git config filter.x.clean no-such-tool`, /clean filter 'x' failed/u],
      [
        'an optional filter',
        `${filtered}; git config filter.x.clean no; git config filter.x.required no`,
        /paddock: /u,
      ],
      ['signed commits', 'user commit.gpgSign true; user gpg.program PASSWORD', /sign/u],
      [
        'a local core.excludesFile',
        `${secret}; git config core.excludesFile '~/secret'`,
        /paddock: core.excludesfile/u,
      ],
      ['a local core.attributesFile', `${secret}; git config core.attributesFile ~/secret`, /paddock: core.attrib/u],
      ['a link as local rules', `${secret}; ln -s ~/secret r; git config core.excludesFile ~/share/r`, /paddock: /u],
      ['a local include of a secret', `echo 'PASSWORD !' >~/secret; git config include.path ~/secret`, /paddock: /u],
      [
        'rules that a local include names',
        `${secret}; git config -f more core.excludesFile ~/secret; git config include.path ../more`,
        /paddock: /u,
      ],
      [
        'rules that a shared file of the user names',
        `${secret}; git config -f more core.excludesFile ~/secret; user include.path share/more`,
        /paddock: /u,
      ],
      [
        'a link out of another share',
        `${secret}; mkdir ~/data; ln -s ~/secret ~/data/r; user core.excludesFile ~/data/r`,
        /paddock: /u,
      ],
      ['a link out of the share', `${secret}; ln -s ~/secret r; ln -s ~/share/r ~/.config/git/ignore`, /paddock: /u],
      [
        'a local include that overrides the repository',
        `git config user.name One; git config -f ~/more user.name Two; git config include.path ~/more`,
        /paddock: /u,
      ],
    ]),
  )('with %s', (_, script, message) => {
    const { guest, allText } = createHost(`${files}; ${script}`);
    expect(guest(commit)).toMatchObject({ status: 128, stdout: '', stderr: expect.stringMatching(message) });
    expect(allText()).not.toContain('PASSWORD');
  });

  test('with signed tags', () => {
    expect(createHost('user tag.gpgSign true').guest('git tag -m one v1').status).toBe(128);
  });

  test('with a merge driver of the user', () => {
    const { guest } = createHost(`echo 'f merge=x' >.gitattributes; seq 9 >f; git add .; git commit -qm two
git switch -qc side; echo last >>f; git commit -qam side; git switch -q main; sed -i 1d f; git commit -qam main
user merge.x.driver 'cp %B %A'`);
    expect(guest('git merge -q side')).toMatchObject({ status: 1, stdout: expect.stringContaining('CONFLICT') });
  });
});

test("the node of a worktree gets the user's rules from the main checkout, which it does not have", () => {
  const { home, share } = createHost('echo .env >rules; ln -s ~/share/rules ~/.config/git/ignore');
  const host = join(share, '.git');
  const repositories = [{ gitDirectory: host, guestPaths: [host] }];
  const { value } = readGitFiles(repositories, { HOME: home }, [{ host, guest: host, readonly: false }]);
  expect(value.find(({ name }) => name === 'common.ignore').contents.toString()).toBe('.env\n');
});

test('the settings do not depend on the working directory', () => {
  const { share, allText } = createHost('echo .env >~/.config/git/ignore');
  const [outside, before] = [allText(), process.cwd()];
  process.chdir(share);
  onTestFinished(() => process.chdir(before));
  expect(allText()).toBe(outside);
});

test('no credential is copied or passed on', () => {
  const variables = { GIT_CONFIG_COUNT: '2', GIT_CONFIG_KEY_0: 'http.extraHeader', GIT_CONFIG_VALUE_0: 'PASSWORD' };
  Object.assign(variables, { GIT_CONFIG_KEY_1: 'core.autoCRLF', GIT_CONFIG_VALUE_1: 'input', TOKEN: 'PASSWORD' });
  const script = 'user credential.helper PASSWORD; user url.https://PASSWORD@x/.insteadOf x; user user.token PASSWORD';
  const { allText, guest } = createHost(script, { variables });
  expect(allText() + JSON.stringify(gitEnvironment(variables))).not.toContain('PASSWORD');
  expect(guest('git config core.autocrlf').stdout).toBe('input\n');
});

test("a session's identity applies outside the shared repositories, and yields to theirs", () => {
  const { guest, root } = createHost('');
  const session = gitDefaults({ email: 'session@example.invalid' });
  writeFileSync(join(root, 'session'), session.replace('/etc/gitconfig', join(root, 'etc/config')));
  const { stdout } = guest('git config user.email; git -C / config user.email', {
    GIT_CONFIG_SYSTEM: join(root, 'session'),
  });
  expect(stdout).toBe('a@example.invalid\nsession@example.invalid\n');
});

test('the sources include the files that do not exist yet', () => {
  const { home, read } = createHost('user includeIf.onbranch:x.path missing');
  const names = ['.gitconfig', 'missing', 'share/.git/config', 'share/.git/HEAD', 'share/.git/worktrees'];
  names.push('.config/git/config', '.config/git/ignore', '.config/git/attributes');
  expect(read().sources).toEqual(expect.arrayContaining(names.map((name) => join(home, name))));
});

test('a host without Git still protects its worktrees', () => {
  const { read, share } = createHost('mkdir tmp; touch tmp/.keep; git add .');
  vi.stubEnv('PATH', '/nonexistent');
  const [{ value }, tracked] = [read(), [...findTrackedFiles(share, ['tmp']).keys()]];
  vi.unstubAllEnvs();
  expect(value.at(-1)).toMatchObject({ name: 'config' });
  expect(value.at(-1).contents.toString()).toContain('worktreePruneExpire = never');
  expect(value.map(({ contents }) => contents).join('')).not.toContain('paddock: ');
  expect(tracked).toEqual([]);
});

test("a checkout in the guest refuses to skip the host's filter", () => {
  const { guest } = createHost(`user filter.x.clean base64; user filter.x.smudge 'base64 -d'
echo '*.dat filter=x' >.gitattributes; echo hello >s.dat; git add .; git commit -qm two; rm s.dat`);
  expect(guest('git restore s.dat')).toMatchObject({
    status: 128,
    stderr: expect.stringContaining('paddock: the host has'),
  });
  const configured = `user filter.x.clean base64; user filter.x.smudge 'base64 -d'; git restore s.dat; cat s.dat`;
  expect(guest(configured)).toMatchObject({ status: 0, stdout: 'hello\n' });
});

test('the guest ignores its guest_dirs, and no directory of that name elsewhere', () => {
  const script = `printf .env >~/.config/git/ignore; repository nested; echo nested >.git/info/exclude
mkdir -p .venv 'a [b]/out' sub/.venv nested/.venv; touch .env .venv/x 'a [b]/out/x' sub/.venv/x nested/.venv/x`;
  const { guest } = createHost(script, { guestDirs: ['.venv', 'a [b]/out'] });
  expect(guest('git status -s -uall; git -C nested status -s').stdout).toBe('?? sub/.venv/x\n?? .venv/\n');
});

describe('findTrackedFiles', () => {
  test('finds the entries with a tracked file, also if the host lacks that file', () => {
    const { share } = createHost(`repository nested; repository ~/library
mkdir -p ~/library/log tmp/cache nested/out gone '[t]mp' tmp2; echo | tee ~/library/log/.keep tmp/.keep nested/out/a >gone/a
git -C ~/library add .; git -C ~/library commit -qm two; git submodule add -q ~/library lib/x
git -C nested add .; git add tmp gone; rm gone/a; touch gone/b tmp/cache/a '[t]mp/.keep' tmp2/a`);
    const tracked = ['tmp', 'nested/out', 'lib/x/log', 'lib/x', 'lib', 'gone'];
    const value = findTrackedFiles(share, [...tracked, 'tmp/cache', '[t]mp', 'tmp2', 'missing']);
    expect([...value.keys()].sort()).toEqual(tracked.sort());
    expect(value.get('nested/out')).toEqual(['nested/out/a']);
    const names = ['.git/index', 'nested/.git/index', '.git/modules/lib/x/index'];
    expect(listTrackedFiles(share, tracked).sources).toEqual(
      expect.arrayContaining(names.map((name) => join(share, name))),
    );
  });

  test('accepts only the tracked files that are empty, plain and not the entry itself', () => {
    const { share } = createHost(`mkdir storage mixed programs; touch storage/.keep mixed/.keep programs/run file
echo text >mixed/text; chmod +x programs/run; git add .`);
    expect(Object.fromEntries(findTrackedFiles(share, ['storage', 'mixed', 'programs', 'file']))).toEqual({
      mixed: ['mixed/text'],
      programs: ['programs/run'],
      file: ['file'],
    });
  });

  test.each([
    ['a file monitor', `git config core.fsmonitor "touch $HOME/ran #"`],
    [
      'the remote of a missing tree',
      `git sparse-checkout set --sparse-index other; mkdir tmp; touch tmp/new
rm -f .git/objects/$(git rev-parse HEAD:tmp | sed 's|..|&/|'); git config remote.origin.promisor true
git config remote.origin.url ~; git config remote.origin.uploadpack "touch $HOME/ran #"`,
    ],
  ])('runs no program that the repository names as %s', (_, script) => {
    const { share, home, host } = createHost(`mkdir tmp; touch tmp/.keep; git add .; git commit -qm two; ${script}`);
    findTrackedFiles(share, ['tmp']);
    expect(existsSync(join(home, 'ran'))).toBe(false);
    host('git ls-files tmp');
    expect(existsSync(join(home, 'ran'))).toBe(true);
  });
});

releaseTest('includeIf worktree applies to a checkout, a linked worktree and a submodule', () => {
  vi.stubEnv('PATH', `${prepareCondaPackage('git', '2.56')}:${process.env.PATH}`);
  onTestFinished(() => vi.unstubAllEnvs());
  const script = `repository ~/library; git submodule add -q ~/library lib; git worktree add -q tree
for at in share share/tree share/lib; do
  git config -f ~/$at.conf user.name $at; user "includeIf.worktree:~/$at.path" $at.conf
done`;
  const { guest } = createHost(script, { samePath: true });
  expect(guest('for at in . tree lib; do git -C $at config user.name; done').stdout).toBe(
    'share\nshare/tree\nshare/lib\n',
  );
});

test.each(
  sampleRows(3, [
    ['core.commentChar §', 'core.commentString', '§'],
    ['core.commentChar //', 'core.commentString', '//'],
    ['core.commentString %', 'core.commentChar', '%'],
    ['status.showUntrackedFiles true', 'status.showUntrackedFiles', 'normal'],
    ['status.showUntrackedFiles off', 'status.showUntrackedFiles', 'no'],
    ['pull.rebase i', 'pull.rebase', 'interactive'],
  ]),
)('%s gets a form that an older Git accepts', (setting, key, value) => {
  const { guest } = createHost(`user ${setting}`);
  expect(guest(`git status -s; git config ${key}`)).toMatchObject({ status: 0, stdout: `${value}\n` });
});

test('a Git that cannot expand %(prefix) does not get gpg.format = ssh, which it would reject', () => {
  const { guest } = createHost('user gpg.format ssh');
  const withoutPrefix = `sed -i.old 's/%(prefix)/%(unknown)/' ~/etc/common`;
  expect(guest(`git config gpg.format; ${withoutPrefix}; git config gpg.format || echo none`).stdout).toBe(
    'ssh\nnone\n',
  );
});
