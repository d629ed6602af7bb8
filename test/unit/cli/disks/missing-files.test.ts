import { expect, test } from 'vitest';
import { oneNode } from '../../engine/lab.ts';
import { cliAfter, modelCli } from '../model-cli.ts';
import { modelLabHome } from '../../../fakes/model-paths.ts';

const old = 'paddock-reset-20251231T000000Z';

const stoppedLab = () => cliAfter(oneNode, 'up', 'stop');

const fileOf = ({ host }, part) => [...host.files.keys()].find((file) => file.includes(part)) ?? '';

test.each([
  [
    'a missing root disk',
    'node_file_missing',
    async (cli) => Promise.resolve(cli.host.files.delete(fileOf(cli, '/root.qcow2'))),
  ],
  [
    'a half restored disk',
    'restore_unfinished',
    async (cli) => {
      const file = fileOf(cli, '/disks/');
      const facts = JSON.parse(cli.host.files.get(file) ?? '');
      const snapshots = [{ name: old, takenAt: '2025-12-31T00:00:00.000Z' }];
      cli.host.files.set(file, JSON.stringify({ ...facts, snapshots }));
      expect(
        await cli.killedAt(`disk restore meta /data ${old} --yes`, 'before hypervisor.restoreSnapshot'),
      ).not.toBeNull();
      // The next command closes the operation and is then refused.
      expect((await cli.run('start')).answer.reason).toBe('restore_unfinished');
    },
  ],
])('for %s, plan reports the blocker and status suggests a fix', async (_, reason, damage) => {
  const cli = await stoppedLab();
  expect((await cli.run('plan')).answer.blocked).toEqual([]);
  await damage(cli);
  const { answer } = await cli.run('plan');
  const refused = await cli.run('up');
  expect(refused.answer.reason).toBe(reason);
  expect(answer.blocked).toMatchObject([{ reason, nodes: ['meta'], message: refused.answer.message }]);
  const [node] = (await cli.run('status')).answer.nodes ?? [];
  expect(node).toMatchObject({ warnings: [expect.stringMatching(/Restore the file|disk restore meta/u)] });
});

test('the suggestion from up rebuilds a node that never ran and lost its root disk', async () => {
  const cli = await cliAfter(oneNode);
  expect(await cli.killedAt('up', 'before hypervisor.launch')).not.toBeNull();
  cli.host.files.delete(fileOf(cli, '/root.qcow2'));
  const refused = (await cli.run('up')).answer;
  expect([refused.reason, refused.next]).toEqual(['node_file_missing', ['paddock destroy meta']]);
  for (const line of ['destroy meta --yes', 'up']) expect(await cli.run(line), line).toMatchObject({ exit: 0 });
});

test('plan reports shares that block up before anything is created', async () => {
  const cli = modelCli();
  const shares = `vm_shares: [{ host: /nowhere, guest: /a }, { host: ${modelLabHome}/keys, guest: /b }]`;
  cli.manifests.set('paddock.yml', oneNode.replace('nodename: meta', `nodename: meta\n      ${shares}`));
  cli.host.files.set(`${modelLabHome}/keys`, 'folder 1');
  const { blocked } = (await cli.run('plan')).answer;
  expect(blocked).toMatchObject([{ reason: 'share_overlap' }, { reason: 'share_source' }]);
  expect(await cli.run('up')).toMatchObject({ exit: 4, answer: { reason: 'share_overlap' } });
});
