import { expect, it, vi } from 'vitest';
import { ok } from '../../../src/core/errors/result.ts';
import { twinTag } from '../../../src/engine/shares/inspect.ts';
import { twoNodes } from '../engine/lab.ts';
import { runningLab, succeed } from './snapshot-lab.ts';

const recordOf = (cli) => cli.state().nodes['node-1'];
const tags = (cli) => [...cli.host.vms.values()].flatMap(({ config }) => config.shares.map(({ tag }) => tag));
const sockets = (cli) => [...cli.host.files.keys()].filter((file) => /\.fs\d+$/u.test(file));

async function share(cli, keys, host = '/srv/a') {
  cli.host.files.set(host, 'folder');
  cli.manifests.set(
    'paddock.yml',
    twoNodes.replace('node-1,', `node-1, vm_shares: [{ host: ${host}, guest: /src, ${keys} }],`),
  );
  await succeed(cli, 'reload --shares');
}

/** `launched` returns the settings of the servers that have started since its last call. */
async function sharingLab(keys = 'cache: true', host = '/srv/a', features = {}) {
  const cli = await runningLab();
  const { value } = await cli.ports.shareServers.find();
  cli.ports.shareServers.find = async () => ok({ ...value, supportsMigration: true, ...features });
  const launch = vi.spyOn(cli.ports.shareServers, 'launch');
  await share(cli, keys, host);
  return { cli, launched: () => launch.mock.calls.splice(0).map(([, settings]) => settings) };
}

it.each([{}, { supportsUncachedMmap: false }])('caches no share by default with %j', async (features) => {
  const { cli, launched } = await sharingLab('readonly: false', '/srv/a', features);
  expect([launched(), tags(cli)]).toMatchObject([[{ cache: false }], ['paddock-share-0']]);
  expect(twinTag(recordOf(cli), 0)).toBeNull();
});

it.each([true, false])('gives a cached share an uncached twin with the same IDs and readonly: %s', async (readonly) => {
  const { cli, launched } = await sharingLab(`cache: true, readonly: ${readonly}`);
  const [twin, cached] = launched();
  expect(cached).toMatchObject({ cache: true, readonly, source: '/srv/a' });
  expect(twin).toEqual({ ...cached, cache: false, socket: cached.socket.replace(/0$/u, '8') });
  expect(tags(cli)).toEqual(['paddock-share-0', 'paddock-git-0']);
  expect(twinTag(recordOf(cli), 0)).toBe('paddock-git-0');
  await succeed(cli, 'stop');
  expect(sockets(cli)).toEqual([]);
});

it('serves a Git directory uncached, without a twin', async () => {
  const { cli, launched } = await sharingLab('cache: true', '/srv/a/.git');
  expect([launched(), tags(cli)]).toMatchObject([[{ cache: false }], ['paddock-share-0']]);
});

it('drops the twin with the cache, and never reuses its tag', async () => {
  const { cli } = await sharingLab();
  await share(cli, 'cache: false');
  expect([tags(cli), sockets(cli).length]).toEqual([['paddock-share-1'], 1]);
  await share(cli, 'cache: true');
  expect(tags(cli)).toEqual(['paddock-share-2', 'paddock-git-2']);
});

it.each([[[1]], [[0, 1]]])('reports the share once if its servers %j have exited', async (exited) => {
  const { cli } = await sharingLab();
  const all = sockets(cli).toSorted();
  for (const index of exited) cli.host.files.delete(all[index]);
  const { nodes } = (await cli.run('status node-1')).answer;
  expect(nodes[0].warningDetails).toMatchObject([{ reason: 'share_server_exited' }]);
});

it('loads memory with its twin, and wakes both servers', async () => {
  const { cli } = await sharingLab();
  await succeed(cli, 'suspend');
  // The devices of the memory decide, and not the directory as it is now.
  cli.ports.shareServers.isInGitDirectory = () => true;
  const capture = vi.spyOn(cli.ports.guest, 'capture');
  await succeed(cli, 'resume');
  expect(tags(cli)).toEqual(['paddock-share-0', 'paddock-git-0']);
  const [, { command }] = capture.mock.calls.find(([, request]) => request.command.includes('stat'));
  expect(command.slice(-2)).toEqual(['/src', '/run/paddock-git/paddock-git-0']);
});

it('serves memory that has no twin uncached, until the next boot', async () => {
  const { cli, launched } = await sharingLab();
  const gitDirectory = vi.spyOn(cli.ports.shareServers, 'isInGitDirectory').mockReturnValue(true);
  await succeed(cli, 'restart');
  gitDirectory.mockRestore();
  launched();
  for (const line of ['suspend', 'resume']) await succeed(cli, line);
  expect([launched(), tags(cli)]).toMatchObject([[{ cache: false }], ['paddock-share-0']]);
  await succeed(cli, 'restart');
  expect(tags(cli)).toEqual(['paddock-share-0', 'paddock-git-0']);
});
