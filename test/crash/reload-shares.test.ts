import { describe, expect, it } from 'vitest';
import { failure } from '../../src/core/errors/result.ts';
import { type ModelCli, modelCli } from '../unit/cli/model-cli.ts';
import { plainNodes } from '../unit/engine/lab.ts';
import { endState } from './model/end-state.ts';
import { killedClis } from './model/killed-clis.ts';

function manifest(sources: readonly string[], more = ''): string {
  const shares = sources.map((host, index) => ({ host, guest: `/mnt/${index}` }));
  return plainNodes(1).replace('nodename: meta', `nodename: meta, vm_shares: ${JSON.stringify(shares)}, ${more}`);
}

async function editedLab(before: string, after: string): Promise<ModelCli> {
  const cli = modelCli();
  for (const source of ['/srv/a', '/srv/b']) cli.host.files.set(source, 'folder');
  cli.manifests.set('paddock.yml', before);
  expect(await cli.run('up')).toMatchObject({ exit: 0 });
  cli.manifests.set('paddock.yml', after);
  return cli;
}

const served = ({ host }: ModelCli) =>
  [...host.files].flatMap(([file, source]) => (/\.fs\d$/u.test(file) ? [source] : []));
const tags = ({ host }: ModelCli) =>
  [...host.vms.values()].flatMap(({ config }) => config.shares.map(({ tag }) => tag));

describe.each([
  ['added', [], ['/srv/a']],
  ['changed', ['/srv/a', '/srv/b'], ['/srv/b']],
  ['removed', ['/srv/a'], []],
])('%s shares', (_name, before, after) => {
  it('are applied to the same instance by the suggested command', async () => {
    const cli = await editedLab(manifest(before), manifest(after));
    const [uuids, oldTags] = [[...cli.host.vms.keys()], tags(cli)];
    const next = 'paddock reload --shares meta';
    expect((await cli.run('plan')).answer.nodes).toMatchObject([{ outcome: 'unchanged', next }]);
    for (const command of ['up', 'reload'])
      expect((await cli.run(command)).answer).toMatchObject({ reason: 'reload_required', next: [next] });
    expect(await cli.run(next)).toMatchObject({ exit: 0 });
    expect([[...cli.host.vms.keys()], served(cli)]).toEqual([uuids, after]);
    expect(tags(cli).filter((tag) => oldTags.includes(tag))).toEqual([]);
    expect(await cli.run('plan --exit-code')).toMatchObject({ exit: 0 });
    expect((await cli.run('up')).answer).toMatchObject({ status: 'complete', operationId: null });
  });

  it('are applied by a rerun after a kill at any point', async () => {
    const whole = await editedLab(manifest(before), manifest(after));
    await whole.run('reload --shares');
    const begun = await editedLab(manifest(before), manifest(after));
    for await (const { cli, point } of killedClis(begun, 'reload --shares', { stride: 7, minPoints: 20 })) {
      expect(await cli.run('reload --shares'), point).toMatchObject({ exit: 0 });
      expect(endState(cli.host, cli.state()), point).toEqual(endState(whole.host, whole.state()));
      expect([served(cli), tags(cli)], point).toEqual([after, tags(whole)]);
    }
  });
});

it.each([
  ['share_source', manifest(['/srv/missing'])],
  ['recreate_required', manifest(['/srv/b'], 'vm_disk: 512MiB')],
])('refuses with %s before the VM stops', async (reason, after) => {
  const cli = await editedLab(manifest(['/srv/a']), after);
  expect((await cli.run('reload --shares')).answer).toMatchObject({ reason, left: 'nothing' });
  expect(served(cli)).toEqual(['/srv/a']);
});

it('leaves the change pending if the VM does not stop', async () => {
  const cli = await editedLab(manifest([]), manifest(['/srv/a']));
  cli.host.failing.set('stop meta', [failure('vm_unreachable', { node: 'meta', detail: 'timeout' })]);
  expect((await cli.run('reload --shares')).answer.reason).toBe('vm_unreachable');
  expect((await cli.run('plan')).answer.nodes).toMatchObject([{ action: 'reload' }]);
});

it('works on a protected node, and applies a size change with the same restart', async () => {
  const cli = await editedLab(manifest([], 'vm_protect: true'), manifest(['/srv/a'], 'vm_protect: true, vm_cpu: 2'));
  expect(await cli.run('reload --shares')).toMatchObject({ exit: 0 });
  expect((await cli.run('plan')).answer.nodes).toMatchObject([{ outcome: 'unchanged' }]);
  expect([...cli.host.vms.values()]).toMatchObject([{ cpus: 2 }]);
  for (const command of ['resize meta', 'plan --exit-code', 'up'])
    expect(await cli.run(command)).toMatchObject({ exit: 0 });
});
