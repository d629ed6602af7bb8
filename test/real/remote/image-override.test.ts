/** @module-tag root */
import { expect, onTestFinished, test } from 'vitest';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts } from '../../lab/remote/remote-hosts.ts';
import { oneNode } from '../../lab/two-nodes.ts';

test("a remote lab gets the client's --image, and names it later", async () => {
  const hosts = await openRemoteHosts();
  onTestFinished(() => hosts.close());
  const { check, json } = remoteCli(() => hosts);
  hosts.write('paddock.yml', oneNode.replace('local-mini', 'local-absent'));
  await check('up --remote server --no-wait --image local-mini');
  expect(hosts.vms()).toHaveLength(1);
  expect((await json('plan --image local-mini')).blocked).toEqual([]);
  const refusal = (await json('plan')).blocked.find(({ reason }) => reason === 'recreate_required');
  expect(refusal.next[0]).toBe('paddock up --image local-mini');
});
