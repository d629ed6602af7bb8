import { expect, it } from 'vitest';
import { describeMissingMmap } from '../../../src/core/shares/semantics.ts';
import { openFileWarnings } from '../../../src/engine/shares/inspect.ts';
import { fakeIdentity } from '../../fakes/fake-processes.ts';
import { modelCli } from './model-cli.ts';

function sharingLab(nodes, image = 'local-mini') {
  const cli = modelCli();
  for (const source of ['/srv/a', '/srv/b']) cli.host.files.set(source, 'folder');
  const hosts = nodes.map((share, index) => `    10.10.10.1${index}: { vm_shares: [{ guest: /src, ${share} }] }\n`);
  const vars = `{ vm_image: ${image}, vm_mem: 256MiB, vm_disks: [] }`;
  cli.manifests.set('paddock.yml', `all:\n  vars: ${vars}\n  hosts:\n${hosts.join('')}`);
  return cli;
}

const writes = (host) => `host: ${host}, readonly: false`;

it.each([
  ['two nodes write to one directory', [writes('/srv/a'), writes('/srv/a')], 'local-mini', ['share_locks_local']],
  ['only one node writes to a directory', [writes('/srv/a'), 'host: /srv/a'], 'local-mini', []],
  ['two nodes write to their own directories', [writes('/srv/a'), writes('/srv/b')], 'local-mini', []],
])('the notes of plan if %s', async (_, nodes, image, reasons) => {
  const { answer } = await sharingLab(nodes, image).run('plan');
  const noted = (answer.notices ?? []).map(({ reason }) => reason).filter((reason) => reason.startsWith('share_'));
  expect(noted).toEqual(reasons);
});

it.each([
  ['d12', {}, false],
  ['debian:12', {}, false],
  ['u24', {}, true],
  ['local-own', {}, true],
  ['d12', { kernel: '6.12' }, true],
  ['local-own', { kernel: '6.6' }, true],
  ['local-own', { kernel: '7.0' }, true],
  ['u24', { kernel: '6.5' }, false],
  ['local-own', { kernel: '5.15' }, false],
])('%s with the guest outputs %j can map uncached files: %s', (image, outputs, expected) => {
  const node = { spec: { name: 'meta', image, shares: [{ readonly: false }] }, record: { guestSetup: { outputs } } };
  expect(describeMissingMmap([node], { supportsUncachedMmap: true }) === null).toBe(expected);
});

async function runningNode() {
  const cli = sharingLab([writes('/srv/a')]);
  expect(await cli.run('up')).toMatchObject({ exit: 0 });
  return Object.values(cli.state().nodes)[0];
}

it.each([
  [4090, 4096, true],
  [3490, 4096, true],
  [2000, 4096, false],
  [20, 256, false],
])('a sandboxed server with %i of %i open files causes a warning: %s', async (open, limit, warns) => {
  const [parent, child] = [1, 2].map((pid) => ({ kind: 'present', argv: ['virtiofsd'], identity: fakeIdentity(pid) }));
  const processes = {
    checkLiveness: () => 'alive',
    inspect: () => parent,
    findByArguments: () => [parent, child],
    descriptorUsage: (pid) => ({ open: pid === 2 ? open : 5, limit }),
  };
  expect(openFileWarnings({ processes }, await runningNode())).toMatchObject(
    warns ? [{ reason: 'share_open_file_limit', guest: '/src', open, limit }] : [],
  );
});
