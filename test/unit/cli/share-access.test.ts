import { existsSync, realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, it, vi } from 'vitest';
import { fail, failure, ok } from '../../../src/core/errors/result.ts';
import { parseGuestCheck } from '../../../src/core/guest/check.ts';
import { labPaths } from '../../../src/core/state/paths.ts';
import { modelCli } from './model-cli.ts';

const denied = { kind: 'none', failures: [failure('share_needs_root', { server: 'virtiofsd', problem: 'denied' })] };
const current = { asRoot: false, user: { uid: 501, gid: 20 }, sandbox: { kind: 'none' }, supportsReadonly: true };
const older = { ...current, mapping: denied, supportsReadonly: false };
const subordinate = { ...older, sandbox: { kind: 'unshare' }, mapping: { kind: 'namespace' } };
const restricted = { ...subordinate, mapping: { kind: 'namespace', prefersOwnSandbox: true } };
const writable = 'vm_shares: [{ host: /srv, guest: /src, readonly: false }]';
const readOnly = 'vm_shares: [{ host: /srv, guest: /src }]';
const writableWith = (keys) => writable.replace(' }', `, ${keys} }`);
const nineP = writableWith('transport: 9p');
const persistent = 'vm_disks: [{ path: /data, size: 1GiB, persistent: true }]';

/** The model's host user has uid 501. A null server is not installed. */
async function sharingLab(server, variables, { nineP = true, image = 'local-mini' } = {}) {
  const cli = modelCli();
  cli.host.files.set('/srv', 'folder');
  const node = ['nodename: meta', ...variables].join(', ');
  cli.manifests.set('paddock.yml', `all: { vars: { vm_image: ${image} }, hosts: { 10.10.10.10: { ${node} } } }`);
  const { hypervisor, shareServers } = cli.ports;
  const [{ value: base }, { value: features }] = [await shareServers.find(), await hypervisor.features('amd64')];
  const missing = fail(failure('tool_missing', { tool: 'virtiofsd', packages: 'virtiofsd' }));
  const install = (changes) => {
    shareServers.find = async () => (changes === null ? missing : ok({ ...base, ...changes }));
  };
  install(server);
  hypervisor.features = async () => ok({ ...features, nineP });
  const record = () => cli.state().nodes.meta;
  const notices = async () => ((await cli.run('plan')).answer.notices ?? []).map(({ reason }) => reason);
  return { ...cli, install, record, notices, transport: () => record().shareServers.outputs.transport };
}

it.each([
  ['a sandbox', { ...current, sandbox: { kind: 'own' } }, writable, [], 'virtiofs'],
  ['translation', current, writable, ['share_no_sandbox'], 'virtiofs'],
  ['a read-only mode', current, readOnly, ['share_no_sandbox'], 'virtiofs'],
  ['no translation', older, writable, ['share_takes_host_uid', 'share_no_sandbox'], 'virtiofs'],
  ['no read-only mode', older, readOnly, [], '9p'],
  ['9p selected', current, nineP, ['share_takes_host_uid'], '9p'],
  [
    '9p selected on one share',
    current,
    readOnly.replace(']', ', { host: /srv, guest: /z, transport: Virtio-9P }]'),
    [],
    '9p',
  ],
  ['virtiofs selected', current, writableWith('transport: virtiofs, cache: yes'), ['share_no_sandbox'], 'virtiofs'],
  [
    'a cache on 9p',
    current,
    writableWith('transport: 9p, cache: true'),
    ['share_takes_host_uid', 'share_cache_ignored'],
    '9p',
  ],
  ['a cache on the fallback', null, writableWith('cache: true'), ['share_takes_host_uid'], '9p'],
])('a server with %s', async (_, server, shares, notices, transport) => {
  const lab = await sharingLab(server, [shares]);
  expect(await lab.notices()).toEqual(notices);
  expect(await lab.run('up')).toMatchObject({ exit: 0 });
  expect(lab.transport()).toBe(transport);
});

it.each([
  [[writable], '88 1000'],
  [[writable, 'node_admin_username: alice'], '1000 1000'],
  [['node_admin_uid: 1234'], '1234 1000'],
  [['node_admin_uid: host', persistent], '501 20'],
  [[writable, persistent], undefined],
  [[readOnly], undefined],
])('%j gives the login user of a committed image the IDs %s', async (variables, ids) => {
  const lab = await sharingLab(current, variables);
  const writeSeed = vi.spyOn(lab.ports.nodeFiles, 'writeSeed');
  expect(await lab.run('up')).toMatchObject({ exit: 0 });
  const seed = Buffer.from(writeSeed.mock.calls[0][2]).toString();
  expect(/^adopt_login_ids \S+ \w+ (.*)$/mu.exec(seed)?.[1]).toBe(ids);
});

it('refuses a read-only share that neither virtiofsd nor QEMU can enforce', async () => {
  const lab = await sharingLab(older, [readOnly], { nineP: false });
  expect(await lab.run('up')).toMatchObject({ exit: 3, answer: { reason: 'share_readonly_unsupported' } });
  expect(lab.host.effects).toEqual([]);
});

it.each([
  [older, [writable], [501, 20]],
  [older, [writable, 'node_admin_username: vagrant'], [501, 20]],
  [older, [writable, 'node_admin_uid: host', persistent], [501, 20]],
  [older, ['node_admin_uid: host'], [501, 20]],
  [{ ...older, user: { uid: 1000, gid: 100 } }, [writable, 'node_admin_uid: 1000'], [1000, 100]],
  [older, [readOnly], [88, undefined]],
  [current, [nineP], [501, undefined]],
  [older, [nineP], [501, 20]],
  [null, [writable], [501, undefined]],
  [null, [readOnly], [88, undefined]],
  [older, [], [88, undefined]],
  [current, [writable], [88, undefined]],
  [current, [writable, 'node_admin_uid: host'], [501, 20]],
  [current, [nineP, 'node_admin_uid: host'], [501, 20]],
  [subordinate, [writable, 'node_admin_uid: host', persistent], [501, 20]],
])("the login user takes the host user's IDs only if it needs them (%#)", async (server, variables, ids) => {
  const lab = await sharingLab(server, variables);
  expect(await lab.run('up')).toMatchObject({ exit: 0 });
  const { loginUid, loginGid } = lab.record().seed.outputs;
  expect([loginUid, loginGid]).toEqual(ids);
  expect((await lab.run('status')).answer.nodes[0].warnings).toEqual([]);
  expect(await lab.run('plan --exit-code')).toMatchObject({ exit: 0 });
});

/** The ID mapping and the sandbox of each server that the command starts. */
async function launchedBy(lab, line) {
  const launch = vi.spyOn(lab.ports.shareServers, 'launch');
  launch.mockClear();
  expect(await lab.run(line)).toMatchObject({ exit: 0 });
  return launch.mock.calls.map(([, { server }]) => `${server.mapping.kind} ${server.sandbox.kind}`);
}

it.each([
  [[writable], ['share_takes_host_uid'], 501, 'none own'],
  [[writable, 'node_admin_uid: host', persistent], [], 501, 'none own'],
  [[readOnly], [], 88, 'namespace unshare'],
  [[writable, persistent], [], 88, 'namespace unshare'],
  [[writable, 'node_admin_uid: 1000'], [], 1000, 'namespace unshare'],
])('under AppArmor, a new node with %j avoids subordinate IDs if it can', async (variables, notices, uid, server) => {
  const lab = await sharingLab(restricted, variables);
  expect(await lab.notices()).toEqual(notices);
  for (const line of ['up', 'restart']) expect(await launchedBy(lab, line)).toEqual([server]);
  expect(lab.record().seed.outputs.loginUid).toBe(uid);
  expect((await lab.run('status')).answer.nodes[0].warnings).toEqual([]);
});

it.each([
  [subordinate, 'namespace unshare'],
  [older, 'none own'],
])("under AppArmor, an existing node with the host user's IDs keeps its file owners (%#)", async (earlier, server) => {
  const user = { uid: 1000, gid: 1000 };
  const lab = await sharingLab({ ...earlier, user }, [writable, 'node_admin_uid: 1000']);
  await lab.run('up');
  lab.install({ ...restricted, user });
  for (const line of ['restart', 'reload --shares']) expect(await launchedBy(lab, line)).toEqual([server]);
  expect(await lab.run('plan --exit-code')).toMatchObject({ exit: 0 });
});

it.each([
  ['a cached share', { openFileLimit: 20_000 }, 'cache: true', true],
  ['an uncached share of an old server', { openFileLimit: 4096, supportsUncachedMmap: false }, 'cache: false', false],
  ['an uncached share', { openFileLimit: 20_000 }, 'cache: false', false],
  ['9p', { openFileLimit: 20_000 }, 'cache: true, transport: 9p', false],
  ['the limit of a desktop', { openFileLimit: 524_288 }, 'cache: true', false],
  ['file handles', { openFileLimit: 20_000, supportsFileHandles: true }, 'cache: true', false],
])('plan and up decide on a warning about open files for %s', async (_, server, keys, warns) => {
  const lab = await sharingLab(server, [writableWith(keys)]);
  expect((await lab.notices()).includes('share_open_file_limit')).toBe(warns);
  expect(await lab.run('up')).toMatchObject({ exit: 0 });
  expect(lab.ports.seen.some(({ warning }) => warning?.reason === 'share_open_file_limit')).toBe(warns);
  expect(await lab.notices()).not.toContain('share_open_file_limit');
});

it('plan warns about open files also if the cached share is read-only', async () => {
  const lab = await sharingLab({ openFileLimit: 20_000 }, [
    writableWith('cache: true').replace('readonly: false', 'readonly: true'),
  ]);
  expect(await lab.notices()).toContain('share_open_file_limit');
});

it.each(['node_admin_uid: 1000', persistent])('refuses to change the uid of a node with %s', async (variable) => {
  const lab = await sharingLab(older, [writable, variable]);
  expect((await lab.run('plan')).answer.blocked).toMatchObject([{ reason: 'share_uid_differs' }]);
  expect(await lab.run('up')).toMatchObject({ exit: 3, answer: { reason: 'share_uid_differs', left: 'nothing' } });
  expect(lab.host.effects).toEqual([]);
});

it.each([
  [current, 'virtiofs'],
  [older, '9p'],
])('a node with other IDs leaves a working 9p only for a server that maps them (%#)', async (server, transport) => {
  const lab = await sharingLab(null, [writable]);
  expect(await lab.run('up')).toMatchObject({ exit: 0 });
  lab.install(server);
  expect(await lab.run('restart')).toMatchObject({ exit: 0 });
  expect(lab.transport()).toBe(transport);
});

it.each([
  [current, nineP, { nineP: false }, 3, 'share_transport_unavailable'],
  [null, writableWith('transport: virtiofs'), {}, 3, 'tool_missing'],
  [current, writableWith('transport: nfs'), {}, 2, 'bad_choice'],
  [current, nineP.replace(']', ', { host: /opt, guest: /z, transport: virtiofs }]'), {}, 2, 'mixed_share_transports'],
])('refuses a transport that cannot be used (%#)', async (server, shares, options, exit, reason) => {
  const lab = await sharingLab(server, [shares], options);
  const result = await lab.run('up');
  expect(result).toMatchObject({ exit, answer: { reason } });
  expect(lab.host.effects).toEqual([]);
});

it.each([
  [current, ['node_admin_uid: 1000'], 501, 1000],
  [older, ['node_admin_uid: 1000'], 501, 1000],
  [current, [persistent], 501, 88],
  [current, [], 0, 88],
  [current, ['node_admin_uid: host'], 0, 88],
])('warns if a new node with 9p keeps another uid (%#)', async (server, variables, hostUid, uid) => {
  const lab = await sharingLab(server, [nineP, ...variables]);
  lab.ports.resources.uid = () => hostUid;
  expect(await lab.notices()).toEqual(['share_needs_host_uid']);
  expect(await lab.run('up')).toMatchObject({ exit: 0 });
  expect(lab.record().seed.outputs.loginUid).toBe(uid);
});

it.each([
  ['el9', '9p'],
  ['u18', 'virtiofs'],
])('plan knows that the kernel of %s lacks %s', async (image, transport) => {
  const lab = await sharingLab(current, [writableWith(`transport: ${transport}`)], { image });
  expect((await lab.run('plan')).answer.blocked.map(({ reason }) => reason)).toContain('share_transport_unavailable');
});

it('a node takes 9p once its guest has reported a kernel with it', async () => {
  const lab = await sharingLab(current, [writable]);
  const { guest, images } = lab.ports;
  const { resolve } = images;
  images.resolve = async (...args) => ok({ ...(await resolve(...args)).value, shareTransports: ['virtiofs'] });
  await lab.run('up');
  lab.manifests.set('paddock.yml', lab.manifests.get('paddock.yml').replace(writable, nineP));
  expect((await lab.run('reload --shares meta')).answer.reason).toBe('share_transport_unavailable');
  const { awaitReady } = guest;
  guest.awaitReady = async (...args) => {
    const { value } = await awaitReady(...args);
    return ok({ ...value, info: { ...value.info, has9p: parseGuestCheck('id\npaddock-9p\n1').has9p } });
  };
  for (const line of ['restart', 'reload --shares meta']) expect(await lab.run(line)).toMatchObject({ exit: 0 });
  expect(lab.transport()).toBe('9p');
});

it('an existing node changes to 9p with its disks and uid, and takes the host uid when it is recreated', async () => {
  const lab = await sharingLab(current, [writable]);
  await lab.run('up');
  const { uuid } = lab.record();
  const original = lab.manifests.get('paddock.yml');
  lab.manifests.set('paddock.yml', original.replace(writable, writableWith('cache: false')));
  expect(await lab.run('plan --exit-code')).toMatchObject({ exit: 0 });
  lab.manifests.set('paddock.yml', original.replace(writable, nineP));
  expect(await lab.notices()).toEqual(['share_needs_host_uid']);
  expect(await lab.run('reload --shares')).toMatchObject({ exit: 0 });
  expect([lab.transport(), lab.record().uuid, lab.record().seed.outputs.loginUid]).toEqual(['9p', uuid, 88]);
  expect(await lab.run('recreate meta --yes')).toMatchObject({ exit: 0 });
  expect(lab.record().seed.outputs.loginUid).toBe(501);
});

it('warns while the server cannot map the IDs of an existing node', async () => {
  const lab = await sharingLab(current, [writable]);
  expect(await lab.run('up')).toMatchObject({ exit: 0 });
  for (const [server, warnings] of [
    [older, [expect.stringContaining('88:1000')]],
    [current, []],
  ]) {
    lab.install(server);
    expect(await lab.run('restart')).toMatchObject({ exit: 0 });
    expect((await lab.run('status')).answer.nodes[0].warnings).toEqual(warnings);
  }
});

it.each([
  [current, nineP, ['up', 'recreate --yes', 'recreate --yes'], [501, undefined]],
  [current, nineP, ['recreate --yes'], [501, undefined]],
  [current, nineP, ['up', 'destroy --yes', 'up'], [501, undefined]],
  [older, writable, ['up', 'recreate --yes', 'destroy --yes', 'up'], [501, 20]],
])('a new instance keeps the IDs that own its persistent disk (%#)', async (server, share, lines, ids) => {
  const lab = await sharingLab(server, [share, persistent.replace('true', 'false')]);
  const edit = (from, to) => lab.manifests.set('paddock.yml', lab.manifests.get('paddock.yml').replace(from, to));
  const idsAfter = async (...commands) => {
    for (const line of commands) {
      expect(await lab.notices()).not.toContain('share_needs_host_uid');
      expect(await lab.run(line)).toMatchObject({ exit: 0 });
    }
    const { loginUid, loginGid } = lab.record().seed.outputs;
    return [loginUid, loginGid];
  };
  await lab.run('up');
  edit('persistent: false', 'persistent: true');
  expect(await idsAfter(...lines)).toEqual(ids);
  edit(share, 'vm_shares: []');
  expect(await idsAfter('recreate --yes')).toEqual(ids);
  edit('vm_shares: []', 'node_admin_uid: 1500');
  expect(await idsAfter('recreate --yes')).toEqual([1500, ids[1]]);
  edit('node_admin_uid: 1500', 'vm_shares: []');
  expect(await idsAfter('recreate --yes --delete-persistent')).toEqual([88, undefined]);
});

it("the model's record of accepted access is a real file below the temporary directory", async () => {
  const lab = await sharingLab(current, [writable]);
  expect(await lab.run('up')).toMatchObject({ exit: 0 });
  const record = lab.ports.layout.absolute(labPaths.acceptedAccess);
  expect([record.startsWith(`${realpathSync(tmpdir())}/`), existsSync(record)]).toEqual([true, true]);
});
