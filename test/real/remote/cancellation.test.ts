/** @module-tag root */
// Signals reach a user's command in a lab on a server.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { interruptTwice } from '../../lab/jobs/guarantees.ts';
import { interruptRecorded, recording, watchRecords } from '../../lab/jobs/records.ts';
import { withPipes } from '../../lab/jobs/session.ts';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts, type RemoteHosts } from '../../lab/remote/remote-hosts.ts';
import { twoNodes } from '../../lab/two-nodes.ts';

const nodes = ['meta', 'node-1'];
let hosts: RemoteHosts;
const cli = remoteCli(() => hosts);
const placeOf = (run) => ({
  enter: [...hosts.asClient, 'env', '-C', hosts.project],
  cwd: '/',
  env: hosts.env,
  run,
  probe: (script) => cli.guest('meta', script),
});

beforeAll(async () => {
  hosts = await openRemoteHosts();
  hosts.write('paddock.yml', twoNodes);
  await cli.check('up --remote server');
}, 900_000);
afterAll(() => hosts.close());

describe.each([false, true])('vm_login_shell: %s', (isLogin) => {
  beforeAll(async () => {
    hosts.write('paddock.yml', twoNodes.replace('vars: {', `$& vm_login_shell: ${isLogin},`));
    await cli.check('up');
  });

  for (const [run, members] of [
    ['paddock exec meta --', ['meta']],
    ['paddock exec lab --', nodes],
  ])
    interruptRecorded(run, () => ({ cli, place: placeOf(run), members }));

  test('a second Ctrl-C on a terminal ends a command that ignores signals', async () => {
    expect(await interruptTwice(placeOf('paddock exec --'))).toMatch(/\[status 137\]$/u);
  });

  test.each([
    ['meta', ['meta']],
    ['lab', nodes],
  ])('a command on %s survives the loss of the connection to the server', async (target, members) => {
    const records = await watchRecords(cli, members);
    const session = withPipes(placeOf(`paddock exec ${target} --`), { script: recording(false) });
    await records.show('ready');
    hosts.cut();
    expect(await session.result()).not.toMatch(/\[status 0\]$/u);
    await expect.poll(() => hosts.workers()).toEqual([]);
    expect(await records.read()).toEqual(members.map(() => ({ log: 'ready', state: 'running' })));
  });
});
