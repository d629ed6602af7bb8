// Local servers stand for the ports of a guest, because the mini guest has no firewall.
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { scanHostKey } from '../../../../src/backends/service/relay/ssh-probes.ts';
import { SshRouter } from '../../../../src/backends/service/relay/ssh-router.ts';
import { createHostResources } from '../../../../src/host/system/resources.ts';
import { firstRows, releaseTest } from '../../../setup/tiers.ts';

vi.mock('../../../../src/backends/service/relay/ssh-probes.ts', async (original) => ({
  ...(await original()),
  scanHostKey: vi.fn(),
}));

/**
 * `guest` gives each PORT or ADDRESS:PORT one of: node, slow, other, http, closed, dropped. Returns a function that logs in.
 */
async function openRouter(guest, route = {}, onDial = () => undefined) {
  scanHostKey.mockReset().mockImplementation(async (port) => `ssh-ed25519 ${btoa(guest[port])}`);
  const dialer = {
    async connect(candidate) {
      const { guestAddress, guestPort } = candidate.forward;
      const port = guestAddress === undefined ? guestPort : `${guestAddress}:${guestPort}`;
      if (onDial(port) === 'no link') return null;
      const server = createServer((socket) => {
        server.close();
        socket.on('error', () => undefined);
        if (guest[port] === 'closed') socket.destroy();
        if (guest[port] === 'slow') setTimeout(() => socket.end('SSH-2.0-same\r\nslow'), 1300);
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
  const router = new SshRouter(
    { management: dialer, inventory: dialer },
    { hostPort, guestPorts: [2222, 22], hostKeys: [`ssh-ed25519 ${btoa('node')}`], ...route },
  );
  expect(await router.open()).toBe(true);
  onTestFinished(() => router.close());
  return async () => (await text(connect(hostPort, '127.0.0.1'))).split('\n')[1] ?? 'closed';
}

test.each(firstRows(1, ['closed', 'dropped', 'http']))(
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

releaseTest('notices another server with the same banner, and then checks no further keys', async () => {
  const guest = { 22: 'node', 2222: 'dropped' };
  const logIn = await openRouter(guest);
  expect(await logIn()).toBe('node 22');
  Object.assign(guest, { 22: 'other', 2222: 'node' });
  expect(await logIn()).toBe('node 2222');
  scanHostKey.mockClear();
  expect(await logIn()).toBe('node 2222');
  expect(scanHostKey).not.toHaveBeenCalledWith(2222);
});

test.each(firstRows(1, ['other', 'dropped']))(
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

describe('with a fallback', () => {
  const route = { guestPorts: [22], fallbackAddresses: ['lab'] };

  test.each(firstRows(1, ['node', 'slow']))(
    'a %s server on the management NIC gets one connection and no key check',
    async (kind) => {
      const dialed = [];
      const logIn = await openRouter({ 22: kind, 'lab:22': 'node' }, route, (port) => dialed.push(port));
      expect(await logIn()).toContain(kind);
      expect(dialed).toEqual([22]);
      expect(scanHostKey).not.toHaveBeenCalled();
    },
  );

  test.each(firstRows(1, ['closed', 'dropped']))('logins use it only while the management port is %s', async (kind) => {
    const guest = { 22: kind, 'lab:22': 'node' };
    const logIn = await openRouter(guest, route);
    expect([await logIn(), await logIn()]).toEqual(['node lab:22', 'node lab:22']);
    guest[22] = 'node';
    expect(await logIn()).toBe('node 22');
  });

  releaseTest('a server that starts during the search is reached through the management NIC', async () => {
    const guest = { 22: 'closed', 'lab:22': 'node' };
    const logIn = await openRouter(guest, route, (port) => port === 'lab:22' && (guest[22] = 'node'));
    expect(await logIn()).toBe('node 22');
  });

  releaseTest('a login survives a missed request for the link', async () => {
    const failures = ['no link'];
    const logIn = await openRouter({ 22: 'dropped', 'lab:22': 'node' }, route, (port) => port !== 22 && failures.pop());
    expect(await logIn()).toBe('node lab:22');
  });

  releaseTest('a dropped attempt that looks accepted does not hold up a login', async () => {
    const guest = { 22: 'closed', 'lab:22': 'node' };
    const logIn = await openRouter(guest, route);
    await logIn();
    guest[22] = 'http';
    expect(await logIn()).toBe('node lab:22');
  });

  test('a moved server is found on any address', async () => {
    const closed = { 22: 'closed', 2222: 'closed', 'server:22': 'closed', 'server:2222': 'closed' };
    const guest = { ...closed, 'lab:22': 'other', 'lab:2222': 'node' };
    const logIn = await openRouter(guest, { fallbackAddresses: ['server', 'lab'] });
    expect(await logIn()).toBe('node lab:2222');
  });

  test.each(
    firstRows(1, [
      ['closed', 'dropped'],
      ['dropped', 'closed'],
    ]),
  )('the connection closes if the ports are %s and %s', async (management, inventory) => {
    const logIn = await openRouter({ 22: management, 'lab:22': inventory }, route);
    expect(await logIn()).toBe('closed');
  });
});
