import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { twoNodes } from '../../../lab/two-nodes.ts';

async function greetingServer() {
  const server = createServer((socket) => socket.on('error', () => undefined).end('from the host\n'));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { server, port: String((server.address() as AddressInfo).port) };
}

/** Returns the first reply on a loopback port. */
async function reply(port: string, request = ''): Promise<string> {
  const socket = connect(Number(port), '127.0.0.1');
  socket.write(request);
  return once(socket, 'data')
    .then(String, () => 'refused')
    .finally(() => socket.destroy());
}

withRealQemu(() => {
  let lab: Lab;

  beforeAll(async () => {
    lab = openLab({ manifest: twoNodes.replace('admin_ip: 10.10.10.10', 'admin_ip: 10.10.10.11') });
    await lab.check('up -y lab', { timeoutMs: 280_000 });
  });

  afterAll(() => lab.close());

  it('uses the control node for ssh and logs', async () => {
    expect(await lab.output('ssh', { stdin: 'hostname\n' })).toMatch(/^node-1$/m);
    expect(await lab.json('logs')).toMatchObject({ node: 'node-1' });
  });

  it('runs a command line in the shell, and a program with its arguments unchanged', async () => {
    const line = `printf '#!/bin/sh\\necho ran' > 'my tool'; chmod +x my*; hostname | tr a-z A-Z; exit 4`;
    expect(await lab.run(['ssh', 'meta', line])).toMatchObject({ exit: 4, stdout: 'META\n' });
    expect(await lab.output(['ssh', 'meta', './my tool'])).toBe('ran\n');
    expect(await lab.output(['ssh', 'meta', 'echo', 'a  b', '|', '$HOME'])).toBe('a  b | $HOME\n');
  });

  it('labels the output of exec --all and gives it no input', async () => {
    const words = ['exec', '--all', '--parallel', '1', 'sh', '-c', 'cat; hostname'];
    expect(await lab.output(words, { stdin: 'unread\n' })).toBe('meta | meta\nnode-1 | node-1\n');
  });

  it('runs a CRLF script from stdin on one node at a time', async () => {
    const stdin = 'mkdir app\r\necho app*\r\nsleep 1\r\necho done\r\n';
    expect(await lab.output('provision --script - --parallel 1', { stdin })).toContain(
      'meta | app\nmeta | done\nnode-1 | app\nnode-1 | done\n',
    );
  });

  it('forwards the agent only with -A', async () => {
    const env = { SSH_AUTH_SOCK: join(lab.folder, 'agent') };
    const agent = spawn('ssh-agent', ['-d', '-a', env.SSH_AUTH_SOCK]);
    onTestFinished(() => void agent.kill());
    await once(agent.stdout, 'data');
    const probe = ['meta', 'test -S "$SSH_AUTH_SOCK"'];
    await lab.check(['ssh', '-A', ...probe], { env });
    expect((await lab.run(['ssh', ...probe], { env })).exit).toBe(1);
  });

  it('keeps -L, -R and -D open until the session ends', async () => {
    const [service, local, socks] = await Promise.all([greetingServer(), greetingServer(), greetingServer()]);
    // The local forward leads to the remote forward, and so back to the host.
    const forwards = ['-L', `127.0.0.1:${local.port}:127.0.0.1:7000`, '-R', `7000:127.0.0.1:${service.port}`];
    expect((await lab.run(['ssh', ...forwards, 'meta', 'true'])).exit, 'the port is in use').toBe(255);
    local.server.close();
    socks.server.close();
    const session = lab.start(['ssh', '-N', ...forwards, '-D', socks.port]);
    await expect.poll(() => reply(local.port), { timeout: 60_000 }).toBe('from the host\n');
    expect(await reply(socks.port, '\x05\x01\x00')).toBe('\x05\x00');
    session.child.kill('SIGINT');
    await once(session.child, 'close');
    expect([await reply(local.port), await reply(socks.port)]).toEqual(['refused', 'refused']);
  });
});
