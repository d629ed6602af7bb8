/** @module-tag root */
import { expect, onTestFinished, test } from 'vitest';
import { openRemoteHosts } from '../../lab/remote/remote-hosts.ts';
import { until } from '../../lab/until.ts';

test('repeated library calls share a worker on the server, which ends with its client', async () => {
  const hosts = await openRemoteHosts();
  const workers = new Set();
  const watch = setInterval(() => {
    for (const { pid, name } of hosts.workers()) if (name !== 'sh' && name !== 'bash') workers.add(pid);
  }, 50);
  onTestFinished(() => hosts.close());
  const script = `require('${hosts.folder}/paddock').openLab({ remote: 'server', temporary: true }).then(async (lab) => {
    for (let call = 0; call < 30; call += 1) console.log((await lab.status()).server);
  })`;
  const result = await hosts.start(['node', '-e', script]).finished.finally(() => clearInterval(watch));
  expect(result).toMatchObject({ exit: 0, stdout: 'server\n'.repeat(30), stderr: '' });
  expect(workers.size).toBe(1);
  await until('the end of the worker', () => hosts.workers().length === 0);
});
