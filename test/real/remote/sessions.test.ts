/** @module-tag root */
// The client's variables, agent, SSH configuration and checkout, with a lab on a server.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts, type RemoteHosts } from '../../lab/remote/remote-hosts.ts';
import { oneNode } from '../../lab/two-nodes.ts';

const manifest = (agent) => oneNode.replace('vars: {', `$& vm_forward_agent: ${agent},`);
let hosts: RemoteHosts;
const { check, output, shell, inTerminal } = remoteCli(() => hosts);

beforeAll(async () => {
  hosts = await openRemoteHosts();
  hosts.write('paddock.yml', manifest(true));
  await check('up --remote server');
}, 900_000);
afterAll(() => hosts.close());

test("the client's variables reach one node and all nodes", async () => {
  hosts.write('.env', 'A="a é"\n');
  for (const command of ['exec', 'ssh', 'exec --all']) {
    const { stdout } = await shell(`B=b paddock ${command} --dotenv .env -e B -- sh -c 'echo "<$A|$B>"'`);
    expect(stdout).toContain('<a é|b>');
  }
});

test("the agent is forwarded only while the client's manifest agrees with the server", async () => {
  const probe = async () => (await shell(`ssh-agent paddock exec -- sh -c 'test -S "$SSH_AUTH_SOCK"'`)).exit;
  expect([await probe(), await output('ssh-config')]).toEqual([0, expect.stringContaining('ForwardAgent yes')]);
  hosts.write('paddock.yml', manifest(false));
  expect([await probe(), await output('ssh-config')]).toEqual([1, expect.stringContaining('ForwardAgent no')]);
});

test("the installed SSH configuration leaves out the user's own host, also after an update", async () => {
  const hostNames = async () =>
    (await shell('for h in meta meta.my-project; do ssh -TG $h | grep ^hostname; done')).stdout;
  await shell("printf '\\nHost meta\\n  HostName server.example\\n' >>~/.ssh/config");
  for (const command of ['ssh-config --install', 'up']) {
    await check(command);
    expect(await hostNames()).toBe('hostname server.example\nhostname 127.0.0.1\n');
  }
});

test('up --remote in a new checkout writes a manifest without a share', async () => {
  const terminal = inTerminal(
    'mkdir -p ../second/.git && cd ../second && paddock up --remote server --image local-mini',
  );
  await terminal.shows(/\[Y\/n(?:\/p)?\]/u);
  terminal.type('y\n');
  expect(await terminal.ended, terminal.screen()).toBe(0);
  expect((await shell('cd ../second && paddock exec -- hostname')).stdout).toBe('dev\n');
});
