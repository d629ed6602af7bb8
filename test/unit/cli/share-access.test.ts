import { expect, it } from 'vitest';
import { fail, failure, ok } from '../../../src/core/errors/result.ts';
import { modelCli } from './model-cli.ts';

const denied = { kind: 'none', failures: [failure('share_needs_root', { server: 'virtiofsd', problem: 'denied' })] };
const current = { asRoot: false, user: { uid: 501, gid: 20 }, sandbox: { kind: 'none' }, supportsReadonly: true };
const older = { ...current, mapping: denied, supportsReadonly: false };
const writable = 'vm_shares: [{ host: /srv, guest: /src, readonly: false }]';
const readOnly = 'vm_shares: [{ host: /srv, guest: /src }]';
const persistent = 'vm_disks: [{ path: /data, size: 1GiB, persistent: true }]';

/** The model's host user has uid 501. A null server is not installed. */
async function sharingLab(server, variables: readonly string[], { nineP = true } = {}) {
  const cli = modelCli();
  cli.host.files.set('/srv', 'folder');
  const node = ['nodename: meta', ...variables].join(', ');
  cli.manifests.set('paddock.yml', `all: { vars: { vm_image: local-mini }, hosts: { 10.10.10.10: { ${node} } } }`);
  const { hypervisor } = cli.ports;
  const [{ value: base }, { value: features }] = [await hypervisor.shareServer(), await hypervisor.features('amd64')];
  const missing = fail(failure('tool_missing', { tool: 'virtiofsd', packages: 'virtiofsd' }));
  const install = (changes) => {
    hypervisor.shareServer = async () => (changes === null ? missing : ok({ ...base, ...changes }));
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
])('a server with %s', async (_, server, shares, notices, transport) => {
  const lab = await sharingLab(server, [shares]);
  expect(await lab.notices()).toEqual(notices);
  expect(await lab.run('up')).toMatchObject({ exit: 0 });
  expect(lab.transport()).toBe(transport);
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
  [older, [], [88, undefined]],
  [current, [writable], [88, undefined]],
  [current, [writable, 'node_admin_uid: host'], [501, undefined]],
])("the login user takes the host user's IDs only if it needs them (%#)", async (server, variables, ids) => {
  const lab = await sharingLab(server, variables);
  expect(await lab.run('up')).toMatchObject({ exit: 0 });
  const { loginUid, loginGid } = lab.record().seed.outputs;
  expect([loginUid, loginGid]).toEqual(ids);
  expect((await lab.run('status')).answer.nodes[0].warnings).toEqual([]);
  expect(await lab.run('plan --exit-code')).toMatchObject({ exit: 0 });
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
