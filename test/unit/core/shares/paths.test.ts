import { expect, test } from 'vitest';
import { withoutHost } from '../../../../src/core/archive/portable.ts';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { recoverNodeConfig } from '../../../../src/core/recovery/rebuild.ts';
import { withSharePaths } from '../../../../src/core/shares/paths.ts';
import { decodeNodeFile, encodeNodeFile } from '../../../../src/core/state/serialize.ts';
import { modelCli } from '../../cli/model-cli.ts';
import { readText } from '../manifest/resolve-text.ts';

function manifestOf(shares, vars = {}) {
  const hosts = { '10.10.10.10': { nodename: 'meta', vm_shares: shares, ...vars } };
  return JSON.stringify({ all: { vars: { vm_image: 'local-mini', node_admin_username: 'me' }, hosts } });
}

const source = (host, fields = {}) => ({ host, guest: '/src', same_path: true, ...fields });

function worktreeOf(commonDirectory) {
  const target = `${commonDirectory}/worktrees/app`;
  return { kind: 'worktree', written: target, target, commonDirectory };
}

function place(shares, { vars = {}, git = null } = {}) {
  const inspect = ({ host }) => ({ realPath: host, git, gitExtensions: [], borrowed: [], blocked: [] });
  const { nodes, notices } = withSharePaths(readText(manifestOf(shares, vars)).value, inspect);
  return { paths: nodes[0].spec.shares.map(({ samePath }) => samePath), reasons: notices.map(({ reason }) => reason) };
}

const refused = ['share_same_path_refused'];

test.each([
  ...['/home/me/app', '/home/other/app', '/Users/me', '/tmp/app', '/srv/app', '/opt/app', '/mnt/c/app', '/work'],
  ...['/var/home/me/app', '/var/tmp/app', '/var/www/app', '/private/var/folders/app', '/usr/local/src/app', '/srcs'],
])('%s can appear at its own path', (host) => {
  expect(place([source(host)])).toEqual({ paths: [host], reasons: [] });
});

test.each([
  ...['/', '/home', '/home/me', '/home/me/.ssh', '/root', '/root/app', '/tmp', '/var', '/var/tmp', '/var/lib/app'],
  ...['/usr/src/app', '/usr/local/bin', '/etc/app', '/run/media/me/app', '/proc/1', '/src/app'],
])('%s keeps only its guest path', (host) => {
  expect(place([source(host)])).toEqual({ paths: [undefined], reasons: refused });
});

test('a host path may lie on a data disk, but not cover it', () => {
  const vars = { vm_disks: [{ path: '/data/disk', size: 1 }] };
  expect(['/data', '/data/disk', '/data/disk/app'].map((host) => place([source(host)], { vars }).reasons)).toEqual([
    refused,
    refused,
    [],
  ]);
});

test.each(['/work', '/work/app', '/work/app/data'])('a host path gives way to another share at %s', (guest) => {
  expect(place([source('/work/app'), { host: '/srv/other', guest }]).reasons).toEqual(refused);
});

test('host paths may be nested, but not equal', () => {
  expect(place([source('/work/app', { guest: '/a' }), source('/work')]).paths).toEqual(['/work/app', '/work']);
  expect(place([source('/work', { guest: '/a' }), source('/work')]).paths).toEqual(['/work', undefined]);
});

test('a worktree gets no Git directory if either path is refused', () => {
  expect(place([source('/work/app')], { git: worktreeOf('/var/lib/app.git') })).toEqual({
    paths: ['/work/app'],
    reasons: ['share_git_unusable'],
  });
  expect(place([source('/var/lib/app')], { git: worktreeOf('/work/app.git') })).toEqual({
    paths: [undefined],
    reasons: [...refused, 'share_git_unusable'],
  });
});

const readGuestDirs = (value) => readText(manifestOf([{ host: '/work', guest: '/src', guest_dirs: value }]));

test.each([
  ['node_modules', ['node_modules']],
  [
    ['./web//node_modules/', '.venv', '.github'],
    ['.github', '.venv', 'web/node_modules'],
  ],
  [
    ['a', 'a-b', 'ab/c'],
    ['a', 'a-b', 'ab/c'],
  ],
  [[], undefined],
])('guest_dirs %j is %j', (value, expected) => {
  expect(readGuestDirs(value).value.nodes[0].spec.shares[0].guestDirs).toEqual(expected);
});

test.each([
  ...['', '.', './', '..', 'a/../b', '/a', '~/a', '.git', '.GIT/objects', 'lib/.git', 'a\nb', '*/out'].map((each) => [
    [each],
  ]),
  [['a', './a/']],
  [['a', 'a/b']],
  [['a/b', 'a']],
  [Array.from({ length: 65 }, (_, index) => `d${index}`)],
])('guest_dirs is refused (%#)', (value) => {
  expect(readGuestDirs(value).failures).toMatchObject([{ reason: 'bad_path' }]);
});

function sharingLab() {
  const cli = modelCli();
  for (const path of ['/srv/app', '/srv/moved']) cli.host.files.set(path, 'folder');
  const apply = async (command, fields = {}) => {
    cli.manifests.set('paddock.yml', manifestOf([{ host: '/srv/app', guest: '/src', ...fields }]));
    expect(await cli.run(command)).toMatchObject({ exit: 0 });
    expect(await cli.run('plan --exit-code')).toMatchObject({ exit: 0 });
    const state = cli.state();
    const { spec } = decodeNodeFile(encodeNodeFile(state.nodes.meta, state.lab.id));
    return { shares: spec.shares, uuid: state.nodes.meta.uuid };
  };
  return { apply };
}

test.each([{ same_path: true }, { watch: true }, { guest_dirs: ['out'] }])(
  'reload --shares adds and removes %j',
  async (fields) => {
    const { apply } = sharingLab();
    const { uuid, shares } = await apply('up');
    const changed = await apply('reload --shares', fields);
    expect(changed.uuid).toBe(uuid);
    expect(changed.shares).not.toEqual(shares);
    expect(await apply('reload --shares')).toEqual({ uuid, shares });
  },
);

test('a share that moves gets its new path', async () => {
  const { apply } = sharingLab();
  await apply('up', { same_path: true });
  const { shares } = await apply('reload --shares', { host: '/srv/moved', same_path: true });
  expect(shares).toMatchObject([{ samePath: '/srv/moved' }]);
});

function worktreeLab(vars = {}) {
  const inspect = ({ host }) => ({
    realPath: host,
    git: worktreeOf('/srv/main/.git'),
    gitExtensions: [],
    borrowed: [],
    blocked: [],
  });
  return withSharePaths(readText(manifestOf([source('/srv/app')], vars)).value, inspect);
}

test('an archive has no shares, and names only those of the manifest', () => {
  const { envelope, runtime, nodes } = worktreeLab();
  const frozen = { envelope, runtime, nodes: nodes.map((applied) => ({ applied, disks: [] })) };
  const { lab, omittedShares } = withoutHost(frozen, modelCli().ports.identifiers.sha256);
  expect([lab.nodes[0].applied.spec.shares, omittedShares]).toEqual([[], [{ node: 'meta', guest: '/src' }]]);
});

test("recovery keeps a worktree's Git directory, and a resize that only the history records", () => {
  const spec = { ...worktreeLab({ vm_cpu: 1 }).nodes[0].spec, control: true };
  const operation = { command: 'resize', scope: ['meta'], steps: [], startedAt: '2026-01-02T00:00:00Z' };
  const history = [{ operation, manifestText: renderSavedManifest(worktreeLab({ vm_cpu: 3 })) }];
  const file = { name: 'meta', uuid: 'one', createdAt: '2026-01-01T00:00:00Z', spec };
  expect(spec.shares).toHaveLength(2);
  expect(recoverNodeConfig(file, history).spec).toEqual({ ...spec, cpus: 3 });
});
