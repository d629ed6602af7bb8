import { expect, it } from 'vitest';
import { failure } from '../../src/core/errors/result.ts';
import { type ModelCli, modelCli } from '../unit/cli/model-cli.ts';
import { plainNodes } from '../unit/engine/lab.ts';
import { killedClis } from './model/killed-clis.ts';

const manifest = (host: string): string =>
  plainNodes(1).replace('nodename: meta', `nodename: meta, vm_shares: [{ host: ${host}, guest: /src }]`);

/** A running node whose replacement has another share and fails to launch. */
async function failingRecreate(): Promise<ModelCli> {
  const cli = modelCli();
  for (const source of ['/srv/old', '/srv/new']) cli.host.files.set(source, 'folder');
  cli.manifests.set('paddock.yml', manifest('/srv/old'));
  expect(await cli.run('up')).toMatchObject({ exit: 0 });
  cli.manifests.set('paddock.yml', manifest('/srv/new'));
  const command = { name: 'qemu', argv: [], exitStatus: 1, signal: null, timedOut: false, stderr: 'no' };
  cli.host.failing.set('launch meta', [failure('qemu_exited', { node: 'meta', command })]);
  return cli;
}

const served = ({ host }: ModelCli) =>
  [...host.files].filter(([file]) => /\.fs\d$/u.test(file)).map(([, source]) => source);
const running = ({ host }: ModelCli) => [...host.vms].filter(([, vm]) => vm.state === 'running').map(([uuid]) => uuid);

it.each(['', ' --no-wait'])('a failed recreate%s restarts the old node with its share', async (option) => {
  const cli = await failingRecreate();
  const old = running(cli);
  expect((await cli.run(`recreate meta --yes${option}`)).answer).toMatchObject({ reason: 'qemu_exited' });
  expect([running(cli), served(cli)]).toEqual([old, ['/srv/old']]);
  expect(cli.state()?.replacements).toEqual({});
});

it('a failing recreate that is killed at any point can be repeated', async () => {
  const begun = await failingRecreate();
  for await (const { cli, point } of killedClis(begun, 'recreate meta --yes', { stride: 7, minPoints: 40 })) {
    cli.host.failing.clear();
    expect(await cli.run('recreate meta --yes'), point).toMatchObject({ exit: 0 });
    expect([running(cli), served(cli)], point).toEqual([[cli.state()?.nodes['meta']?.uuid], ['/srv/new']]);
  }
});
