import { execFileSync } from 'node:child_process';
import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { describe, expect, test } from 'vitest';
import { loadManifest } from '../../../../src/lab/manifest.ts';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { shareOverlaps } from '../../../../src/core/shares/model.ts';
import { createManifestFiles } from '../../../../src/host/project/manifest-files.ts';
import { firstRows, sampleRows } from '../../../setup/tiers.ts';
import { checkoutWithWorktree, createRepository, git, writeFiles } from './checkouts.ts';
import { deploymentIn, directoryWith } from './read-directory.ts';

const source = (host: string, fields = {}) => ({ host, guest: '/src', readonly: false, same_path: true, ...fields });

function manifestOf(...nodes: object[][]) {
  const hosts = nodes.map((shares, index) => [`10.10.10.1${index}`, { nodename: `n${index}`, vm_shares: shares }]);
  return JSON.stringify({ all: { hosts: Object.fromEntries(hosts) } });
}

async function load(...nodes: object[][]) {
  const lab = await deploymentIn(directoryWith({ 'paddock.yml': manifestOf(...nodes) }));
  const all = lab.nodes.map(({ spec }) => ({ node: spec.name, shares: spec.shares }));
  const { shares } = all[0];
  return {
    lab,
    shares,
    derived: shares.filter(({ gitDirectoryOf }) => gitDirectoryOf !== undefined),
    reasons: lab.notices.map(({ reason }) => reason),
    message: lab.notices[0]?.message,
    overlaps: shareOverlaps(all, []),
  };
}

describe('same_path', () => {
  test('is the real path of the directory, however the manifest was reached', async () => {
    const { root, main } = checkoutWithWorktree();
    writeFiles(main, { 'paddock.yml': manifestOf([source('.')]) });
    symlinkSync(main, join(root, 'link'));
    const { nodes, notices } = await deploymentIn(join(root, 'link'));
    expect(nodes[0].spec.shares).toEqual([{ host: main, guest: '/src', readonly: false, samePath: main }]);
    expect(notices).toEqual([]);
  });

  test('is absent if it equals the guest path, and still brings the Git directory', async () => {
    const { feature, gitDirectory } = checkoutWithWorktree();
    expect((await load([source(feature, { guest: feature })])).shares).toEqual([
      { host: feature, guest: feature, readonly: false },
      { host: gitDirectory, guest: gitDirectory, readonly: false, gitDirectoryOf: feature },
    ]);
  });

  test('is settled by the server of a remote lab, and not by its client', async () => {
    const { feature, gitDirectory } = checkoutWithWorktree();
    const location = { file: null, cwd: directoryWith({ 'paddock.yml': manifestOf([source('~/feature')]) }) };
    const manifests = createManifestFiles(Readable.from([]));
    const onClient = { ...manifests, inspectShare: () => expect.unreachable() };
    const server = { name: 'big', home: join(feature, '..') };
    const client = { loadManifest: () => loadManifest({ manifests: onClient }, location, server) };
    expect((await loadManifest({ manifests, client }, location)).value.desired.nodes[0].spec.shares).toMatchObject([
      { host: feature, samePath: feature },
      { host: gitDirectory, gitDirectoryOf: '/src' },
    ]);
  });
});

describe('the Git directory of a linked worktree', () => {
  test('is shared with the access, the cache and the transport of the worktree', async () => {
    const { feature, gitDirectory } = checkoutWithWorktree();
    const options = { readonly: true, cache: true, transport: 'virtiofs' };
    const { derived, reasons } = await load([source(feature, { ...options, watch: true, guest_dirs: 'out' })]);
    expect(derived).toEqual([{ host: gitDirectory, guest: gitDirectory, ...options, gitDirectoryOf: '/src' }]);
    expect(gitDirectory).toBe(git(feature, 'rev-parse', '--git-common-dir'));
    expect(reasons).toEqual([]);
  });

  test('is found through relative paths', async () => {
    const { feature, gitDirectory } = checkoutWithWorktree();
    writeFileSync(join(feature, '.git'), 'gitdir: ../main/.git/worktrees/feature\n');
    writeFileSync(join(gitDirectory, 'worktrees/feature/gitdir'), '../../../../feature/.git\n');
    expect((await load([source(feature)])).derived).toMatchObject([{ host: gitDirectory }]);
  });

  test.each(['beside', 'bare.git/inside'])('can be a bare repository, with the worktree at %s', async (path) => {
    const { root } = checkoutWithWorktree();
    git(root, 'clone', '-q', '--bare', 'main', 'bare.git');
    git(join(root, 'bare.git'), 'worktree', 'add', '-q', join(root, path));
    expect(await load([source(join(root, path))])).toMatchObject({
      shares: [{ samePath: join(root, path) }, { host: join(root, 'bare.git') }],
      reasons: [],
      overlaps: [],
    });
  });

  test('overlaps nothing, wherever the checkouts are and whichever nodes have them', async () => {
    const { main, feature, gitDirectory } = checkoutWithWorktree();
    git(main, 'worktree', 'add', '-q', 'trees/inner');
    const inner = await load([source(join(main, 'trees/inner'))], [source(feature)], [source(feature)]);
    expect(inner).toMatchObject({ derived: [{ host: gitDirectory }], reasons: [], overlaps: [] });
    expect(await load([source(feature)], [source(main)])).toMatchObject({ reasons: [], overlaps: [] });
    expect(shareOverlaps([{ node: 'n0', shares: inner.derived }], [join(gitDirectory, 'lab')])).toHaveLength(1);
  });

  test('is shared once for two worktrees, and is writable if either is', async () => {
    const { root, main, feature } = checkoutWithWorktree();
    git(main, 'worktree', 'add', '-q', '../other');
    const { derived } = await load([source(feature, { guest: '/a', readonly: true }), source(join(root, 'other'))]);
    expect(derived).toMatchObject([{ readonly: false, gitDirectoryOf: '/src' }]);
  });

  test('is not needed if another share shows it at that path', async () => {
    const { main, feature, gitDirectory } = checkoutWithWorktree();
    for (const other of [
      source(main, { guest: '/main' }),
      { host: gitDirectory, guest: gitDirectory, readonly: false },
    ])
      expect(await load([source(feature), other])).toMatchObject({ derived: [], reasons: [] });
    expect((await load([source(feature), { host: main, guest: '/main' }])).derived).toHaveLength(1);
  });

  test('is writable although a read-only share shows it, and is mounted after that share', async () => {
    const { main, feature, gitDirectory } = checkoutWithWorktree();
    for (const guest of ['/a', '/z', main]) {
      const { shares, reasons, overlaps } = await load([source(feature), source(main, { guest, readonly: true })]);
      const inMain = shares.filter(({ host }) => host !== feature).map(({ host, readonly }) => [host, readonly]);
      expect([inMain.flat(), reasons, overlaps]).toEqual([[main, true, gitDirectory, false], [], []]);
    }
    const readers = [source(feature, { readonly: true }), source(main, { guest: '/main', readonly: true })];
    expect(await load(readers)).toMatchObject({ derived: [], reasons: [] });
  });

  test('counts toward the limit of shares', async () => {
    const { root, feature } = checkoutWithWorktree();
    const others = Array.from({ length: 7 }, (_, index) => ({ host: join(root, `d${index}`), guest: `/d${index}` }));
    expect((await load([source(feature), ...others.slice(1)])).shares).toHaveLength(8);
    expect(await load([source(feature), ...others])).toMatchObject({ derived: [], reasons: ['share_git_unusable'] });
  });

  test.each(['/src', 'its host path'])('is derived again from the saved manifest of a share at %s', async (place) => {
    const { feature, gitDirectory } = checkoutWithWorktree();
    const guest = place === '/src' ? place : feature;
    const { lab, shares } = await load([source(feature, { guest, watch: true, guest_dirs: ['b', 'a'] })]);
    const saved = renderSavedManifest(lab);
    expect(saved).not.toContain(gitDirectory);
    expect((await deploymentIn(directoryWith({ 'paddock.yml': saved }))).nodes[0].spec.shares).toEqual(shares);
  });
});

describe('a .git file gives no other directory of the host', () => {
  const refused = { derived: [], reasons: ['share_git_unusable'] };

  test('if it names the record of another worktree, a main Git directory or any directory', async () => {
    const { root, gitDirectory } = checkoutWithWorktree();
    for (const target of [join(gitDirectory, 'worktrees/feature'), gitDirectory, root]) {
      writeFiles(root, { 'project/.git': `gitdir: ${target}\n` });
      expect(await load([source(join(root, 'project'))])).toMatchObject(refused);
    }
  });

  test('if commondir names another repository', async () => {
    const { root, feature, gitDirectory } = checkoutWithWorktree();
    const other = createRepository(join(root, 'other'));
    writeFileSync(join(gitDirectory, 'worktrees/feature/commondir'), `${other}/.git\n`);
    expect(await load([source(feature)])).toMatchObject(refused);
  });

  test('if the record is a link to files in the share', async () => {
    const { root, feature } = checkoutWithWorktree();
    const other = createRepository(join(root, 'other'));
    writeFiles(feature, { 'record/gitdir': `${feature}/.git\n`, 'record/commondir': '../..\n' });
    mkdirSync(join(other, '.git/worktrees'));
    symlinkSync(join(feature, 'record'), join(other, '.git/worktrees/link'));
    writeFileSync(join(feature, '.git'), `gitdir: ${other}/.git/worktrees/link\n`);
    expect(await load([source(feature)])).toMatchObject(refused);
  });

  test('if the share is itself the worktrees directory of a repository', async () => {
    const { gitDirectory } = checkoutWithWorktree();
    const share = join(gitDirectory, 'worktrees');
    writeFiles(share, { '.git': 'gitdir: own\n', 'own/gitdir': `${share}/.git\n`, 'own/commondir': '../..\n' });
    expect((await load([source(share)])).derived).toEqual([]);
  });

  test('if the record points back only through a link', async () => {
    const { root, feature } = checkoutWithWorktree();
    renameSync(feature, join(root, 'moved'));
    symlinkSync('moved', feature);
    expect(await load([source(join(root, 'moved'))])).toMatchObject(refused);
  });
});

describe('where Git cannot work in the guest, a warning names the remedy', () => {
  test('for a worktree without same_path, once for all nodes', async () => {
    const { feature } = checkoutWithWorktree();
    const share = { host: feature, guest: '/src', readonly: false };
    const { shares, reasons, message } = await load([share], [share]);
    expect([shares, reasons]).toEqual([[share], ['share_git_unusable']]);
    expect(message).toContain('same_path: true');
  });

  test('for a moved worktree, until it is repaired', async () => {
    const { root, feature } = checkoutWithWorktree();
    const moved = join(root, 'moved');
    renameSync(feature, moved);
    expect((await load([source(moved)])).message).toContain('git worktree repair');
    git(moved, 'worktree', 'repair');
    expect(await load([source(moved)])).toMatchObject({ shares: [{ samePath: moved }, {}], reasons: [] });
  });

  test('for a writable worktree whose Git directory is itself a read-only share', async () => {
    const { feature, gitDirectory } = checkoutWithWorktree();
    const { reasons, message } = await load([source(feature), { host: gitDirectory, guest: gitDirectory }]);
    expect([reasons, message]).toEqual([['share_git_unusable'], expect.stringContaining('readonly: false')]);
  });

  test.each(
    sampleRows(3, [
      ['refStorage', 'u24', true],
      ['refStorage', 'd13', false],
      ['relativeWorktrees', 'debian:13', true],
      ['relativeWorktrees', 'u26', false],
      ['relativeWorktrees', 'local-mini', false],
      ['worktreeConfig', 'u24', false],
    ]),
  )('for the extension %s in the image %s: %s', async (extension, image, warns) => {
    const { main, feature, gitDirectory } = checkoutWithWorktree();
    git(main, 'config', 'other.relativeWorktrees', 'true');
    git(main, 'config', '-f', join(gitDirectory, 'config'), `extensions.${extension}`, 'true');
    for (const checkout of [main, feature]) {
      const hosts = { '10.10.10.10': { vm_image: image, vm_shares: [source(checkout)] } };
      const { notices } = await deploymentIn(directoryWith({ 'paddock.yml': JSON.stringify({ all: { hosts } }) }));
      const warning = { reason: 'share_git_unusable', message: expect.stringContaining('vm_image: u26') };
      expect(notices).toMatchObject(warns ? [warning] : []);
    }
  });

  test.each([
    ['submodulePathConfig', 'u26'],
    ['objectStorage', 'u24'],
  ])('for the extension %s in the image %s, where no other image helps', async (extension, image) => {
    const { main, gitDirectory } = checkoutWithWorktree();
    git(main, 'config', '-f', join(gitDirectory, 'config'), `extensions.${extension}`, 'true');
    const hosts = { '10.10.10.10': { vm_image: image, vm_shares: [source(main)] } };
    const { notices } = await deploymentIn(directoryWith({ 'paddock.yml': JSON.stringify({ all: { hosts } }) }));
    expect(notices).toMatchObject([{ reason: 'share_git_unusable', message: expect.not.stringContaining('vm_image') }]);
  });

  test.each(
    firstRows(1, [
      ['a clone', "it's a copy", "it's a copy"],
      ['the worktree of a clone', 'tree', 'tree'],
      ['a nested clone', 'outer', 'outer/nested'],
    ]),
  )('for %s that borrows objects, until the remedy is pasted', async (_, shared, checkout) => {
    const { root, main } = checkoutWithWorktree();
    for (const name of ["it's a copy", 'outer/nested']) git(root, 'clone', '-q', '--shared', main, name);
    git(join(root, "it's a copy"), 'worktree', 'add', '-q', '../tree');
    const { reasons, message, shares } = await load([source(join(root, shared))]);
    expect(reasons).toEqual(['share_git_unusable']);
    expect(JSON.stringify(shares) + message).not.toContain(main);
    execFileSync('sh', ['-c', message.split('on the host: ')[1]], { cwd: '/', stdio: 'pipe' });
    renameSync(main, `${main}.away`);
    git(join(root, checkout), 'fsck');
    expect((await load([source(join(root, shared))])).reasons).toEqual([]);
  });

  test('for borrowed objects only if the node lacks them at that path', async () => {
    const { root, main } = checkoutWithWorktree();
    git(root, 'clone', '-q', '--shared', main, 'copy');
    const reasonsWith = async (fields) =>
      (await load([source(join(root, 'copy'), fields), { host: main, guest: '/main', ...fields }])).reasons;
    expect(await reasonsWith({ same_path: true })).toEqual([]);
    expect(await reasonsWith({ same_path: false })).toEqual(['share_git_unusable']);
    writeFiles(root, { 'copy/.git/objects/info/alternates': '# relative\n../../../main/.git/objects\n' });
    expect(await reasonsWith({ same_path: false })).toEqual([]);
  });

  test('for a submodule without its superproject', async () => {
    const { root, main } = checkoutWithWorktree();
    git(main, 'submodule', 'add', '-q', createRepository(join(root, 'library')), 'vendor/library');
    const { derived, reasons, message } = await load([source(join(main, 'vendor/library'))]);
    expect([derived, reasons]).toEqual([[], ['share_git_unusable']]);
    expect(message).toContain(`superproject ${main} `);
    expect((await load([source(main)])).reasons).toEqual([]);
  });
});

test('an entry of guest_dirs that is a file or a symlink on the host gets a warning', async () => {
  const { main } = checkoutWithWorktree();
  mkdirSync(join(main, 'real'));
  symlinkSync('real', join(main, 'link'));
  const { lab } = await load([source(main, { guest_dirs: ['README.md', 'link/out', 'real', 'absent/out'] })]);
  expect(lab.notices).toMatchObject([
    { reason: 'share_guest_dir_skipped', message: expect.stringContaining(`${main}/README.md is a file`) },
    { reason: 'share_guest_dir_skipped', message: expect.stringContaining(`${main}/link is a symlink`) },
  ]);
});
