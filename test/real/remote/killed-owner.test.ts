/** @module-tag root */
import { expect, onTestFinished, test } from 'vitest';
import { killedOwner, ownerOutput } from '../../lab/processes/lab-owner.ts';
import { openRemoteHosts } from '../../lab/remote/remote-hosts.ts';
import { until } from '../../lab/until.ts';

test('the labs of a killed client are purged on the server', async () => {
  const hosts = await openRemoteHosts();
  onTestFinished(() => hosts.close());
  const owner = killedOwner(`${hosts.folder}/paddock`, { remote: 'server' });
  const { stdout, stderr } = await hosts.start(owner, { timeoutMs: 300_000 }).finished;
  expect(stdout, stderr).toBe(ownerOutput);
  await until('the end of the VMs', () => hosts.vms().length === 0, 10_000);
  const clientFiles = async () => (await hosts.start(['ls', '/tmp']).finished).stdout;
  await expect.poll(clientFiles, { timeout: 60_000, interval: 500 }).not.toContain('paddock-temporary');
  await until('the end of the workers', () => hosts.workers().length === 0);
  expect([hosts.vms(), hosts.onServer('find . -path "*paddock-temporary*" -type f')]).toEqual([[], '']);
});
