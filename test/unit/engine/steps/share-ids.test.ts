import { expect, it } from 'vitest';
import { failure, ok } from '../../../../src/core/errors/result.ts';
import { parseGuestCheck } from '../../../../src/core/guest/check.ts';
import { loginIds } from '../../../../src/core/shares/model.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { restart } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { staleMappingWarnings } from '../../../../src/engine/shares/inspect.ts';
import { warningTexts } from '../../../fakes/warning-text.ts';
import { bringUp, lab, oneNode, reasonsOf, stateRequest, upRequest, valueOf } from '../lab.ts';

const withVariable = (manifest, line) => manifest.replace('nodename: meta', `nodename: meta\n      ${line}`);
const sharing = withVariable(oneNode, 'vm_shares: [{ host: /srv, guest: /src, readonly: false }]');
const mapping = {
  executable: 'virtiofsd',
  kind: 'rust',
  supportsMigration: false,
  supportsReadonly: true,
  supportsUncachedMmap: false,
  asRoot: true,
  user: { uid: 0, gid: 0 },
  mapping: { kind: 'translate' },
};
const failures = [failure('share_needs_root', { server: 'virtiofsd', problem: 'restricted' })];
const unmapped = { ...mapping, mapping: { kind: 'none', failures } };

async function startLab(manifest, server = mapping) {
  const fixture = lab();
  fixture.host.files.set('/srv', 'folder');
  const host = { server };
  const logins = [];
  const shareServers = {
    ...fixture.ports.shareServers,
    find: () => Promise.resolve(ok(host.server)),
    launch(running, share) {
      logins.push(share.login);
      return fixture.ports.shareServers.launch(running, share);
    },
  };
  const ports = { ...fixture.ports, shareServers };
  await bringUp({ ...fixture, ports }, manifest);
  const record = fixture.store.history.at(-1)?.nodes['meta'];
  return { ports, host, logins, record };
}

it.each([
  ['node_admin_uid: 88', 88],
  ['node_admin_username: dev', 1000],
  ['node_admin_uid: host', 501],
])('%s maps uid %i at every start', async (line, uid) => {
  const { ports, logins } = await startLab(withVariable(sharing, line));
  valueOf(await restart(ports, stateRequest()));
  const gid = line.endsWith('host') ? 20 : 1000;
  expect(logins).toEqual([
    { uid, gid },
    { uid, gid },
  ]);
});

it('switching an existing lab to the host uid is drift', async () => {
  const { ports } = await startLab(sharing);
  expect(reasonsOf(await converge(ports, upRequest(withVariable(sharing, 'node_admin_uid: host'))))).toEqual([
    'envelope_changed',
  ]);
});

it('prefers the IDs that the guest reports, and asks for a restart if they differ', async () => {
  const { record } = await startLab(sharing);
  const outputs = { ...parseGuestCheck('id\npaddock-login 88 88\n1\n').login };
  const reported = { ...record, guestSetup: { ...record.guestSetup, outputs } };
  expect(loginIds(reported)).toEqual({ uid: 88, gid: 88 });
  expect(staleMappingWarnings(record)).toEqual([]);
  expect(warningTexts(staleMappingWarnings(reported))).toEqual([expect.stringContaining('paddock restart meta')]);
});

it("root's unmapped shares stay unmapped", async () => {
  const { ports, host, logins } = await startLab(sharing, unmapped);
  host.server = mapping;
  valueOf(await restart(ports, stateRequest()));
  expect(logins).toEqual([null, null]);
});
