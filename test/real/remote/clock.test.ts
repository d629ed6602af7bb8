/** @module-tag root */
import { afterAll, beforeAll, test } from 'vitest';
import { clockCommands, clockProject, expectClockOffset } from '../../lab/guest/lagging-clock.ts';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts, type RemoteHosts } from '../../lab/remote/remote-hosts.ts';

let hosts: RemoteHosts;
const lab = remoteCli(() => hosts);

beforeAll(async () => {
  hosts = await openRemoteHosts();
  for (const [name, text] of Object.entries(clockProject)) hosts.write(name, text);
  await lab.check('up --remote server', { timeoutMs: 400_000 });
});
afterAll(() => hosts.close());

test.each(clockCommands)('%s advances a clock that is behind in a remote lab', (command) =>
  expectClockOffset(lab, [command], { before: -8, after: 0 }),
);
