// A model lab in which node-1 has a writable 9p share.
import { twoNodes } from '../engine/lab.ts';
import { type ModelCli, modelCli } from './model-cli.ts';
import { succeed, write } from './snapshot-lab.ts';

export function manifestWithShare(options = 'transport: 9p') {
  return twoNodes.replace(
    'node-1,',
    `node-1, vm_shares: [{ host: /srv/a, guest: /src, readonly: false, ${options} }],`,
  );
}

export async function labWith9p(options?: string, arrange = (_cli: ModelCli) => {}) {
  const cli = modelCli();
  cli.host.files.set('/srv/a', 'folder');
  cli.manifests.set('paddock.yml', manifestWithShare(options));
  arrange(cli);
  await succeed(cli, 'up');
  write(cli, 'saved');
  return cli;
}

/** The share of the running guest, and the warnings of `status` about a pending mount. */
export async function shareCondition(cli: ModelCli) {
  const vm = [...cli.host.vms.values()].find(({ config }) => config.name === 'node-1');
  const { nodes } = await succeed(cli, 'status');
  return {
    transport: vm?.config.shares[0].transport,
    isMounted: vm?.state === 'running' && !vm.hasUnmountedShares,
    isPending: JSON.stringify(nodes).includes('remount_pending'),
  };
}

export const mounted = { transport: '9p', isMounted: true, isPending: false };
