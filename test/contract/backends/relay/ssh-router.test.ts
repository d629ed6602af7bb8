// Local servers stand for the ports of a guest, because the mini guest has no firewall.
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { scanHostKey } from '../../../../src/backends/relay/ssh-probes.ts';
import { SshRouter } from '../../../../src/backends/relay/ssh-router.ts';
import { createHostResources } from '../../../../src/host/system/resources.ts';

vi.mock('../../../../src/backends/relay/ssh-probes.ts', async (original) => ({
  ...(await original()),
  scanHostKey: vi.fn(),
}));

/** `guest` gives each port one of: node, other, http, closed, dropped. Returns a function that logs in. */
async function openRouter(guest) {
  scanHostKey.mockReset().mockImplementation(async (port) => `ssh-ed25519 ${btoa(guest[port])}`);
  const dialer = {
    async connect(candidate) {
      const port = candidate.forward.guestPort;
      const server = createServer((socket) => {
        server.close();
        socket.on('error', () => undefined);
        if (guest[port] === 'closed') socket.destroy();
        if (['node', 'other'].includes(guest[port])) socket.end(`SSH-2.0-same\r\n${guest[port]} ${port}`);
      });
      await once(server.listen(0, '127.0.0.1'), 'listening');
      const socket = connect(server.address().port, '127.0.0.1').on('error', () => undefined);
      await once(socket, 'connect');
      candidate.qemuPort = port;
      return { socket, descriptor: guest[port] === 'dropped' ? 1 : null };
    },
    awaitAnswer: async ({ descriptor }) => descriptor === null,
  };
  const hostPort = (await createHostResources().freeLoopbackPort([])).value;
  const router = new SshRouter(dialer, { hostPort, guestPorts: [2222, 22], hostKeys: [`ssh-ed25519 ${btoa('node')}`] });
  expect(await router.open()).toBe(true);
  onTestFinished(() => router.close());
  return async () => (await text(connect(hostPort, '127.0.0.1'))).split('\n')[1] ?? 'closed';
}

test.each(['closed', 'dropped', 'http'])(
  'follows a move and its reversal while the unused port is %s',
  async (unused) => {
    const guest = {};
    const logIn = await openRouter(guest);
    for (const port of [22, 2222, 22]) {
      Object.assign(guest, { 22: unused, 2222: unused, [port]: 'node' });
      expect(await logIn()).toBe(`node ${port}`);
    }
  },
);

test('notices another server with the same banner, and then checks no further keys', async () => {
  const guest = { 22: 'node', 2222: 'dropped' };
  const logIn = await openRouter(guest);
  expect(await logIn()).toBe('node 22');
  Object.assign(guest, { 22: 'other', 2222: 'node' });
  expect(await logIn()).toBe('node 2222');
  scanHostKey.mockClear();
  expect(await logIn()).toBe('node 2222');
  expect(scanHostKey).not.toHaveBeenCalledWith(2222);
});

test.each(['other', 'dropped'])(
  'closes the connection before the server has started, if port 22 is %s',
  async (kind) => {
    const logIn = await openRouter({ 22: kind, 2222: 'closed' });
    expect(await logIn()).toBe('closed');
  },
);

test('shows the client a changed host key', async () => {
  const guest = { 22: 'closed' };
  const logIn = await openRouter(guest);
  const answers = [];
  for (const kind of ['node', 'closed', 'other']) {
    guest[2222] = kind;
    answers.push(await logIn());
  }
  expect(answers).toEqual(['node 2222', 'closed', 'other 2222']);
});
