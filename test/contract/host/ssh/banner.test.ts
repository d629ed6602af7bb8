import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { waitForBanner } from '../../../../src/host/ssh/banner.ts';
import { createClock } from '../../../../src/host/system/clock-ids.ts';
import { releaseTest } from '../../../setup/tiers.ts';

const clock = createClock();
/** A test that waits for this timeout fails, because its own timeout is shorter. */
const neverMs = 3_600_000;

let server: Server;

/** A server on a free loopback port. `onConnection` simulates the guest. */
async function listen(onConnection: (socket: Socket) => void): Promise<number> {
  const sockets = new Set<Socket>();
  server = createServer((socket) => {
    sockets.add(socket.on('error', () => undefined));
    onConnection(socket);
  });
  const own = server;
  onTestFinished(() => {
    own.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return server.address().port;
}

const signal = new AbortController().signal;

describe('awaitBanner', () => {
  it('finds a guest without waiting for earlier connections that hang', async () => {
    let closed = 0;
    let closedBeforeBanner = null;
    let connections = 0;
    const port = await listen((socket) => {
      connections += 1;
      socket.on('close', () => (closed += 1));
      if (connections <= 2) return;
      closedBeforeBanner = closed;
      socket.write('SSH-2.0-OpenSSH_9\r\n');
    });
    expect(await waitForBanner(port, { clock, timeoutMs: neverMs, signal, until: 'greeting' })).toBe('greeted');
    expect({ connections, closedBeforeBanner }).toEqual({ connections: 3, closedBeforeBanner: 0 });
  });

  it('finds a guest that serves every connection more slowly than the probe interval', async () => {
    let busyUntil = 0;
    let connections = 0;
    const port = await listen((socket) => {
      connections += 1;
      // Serve connections in order even if the client has left, like a server behind QEMU user networking.
      busyUntil = Math.max(busyUntil, clock.monotonicMs()) + 1200;
      setTimeout(() => socket.writable && socket.write('SSH-2.0-dropbear\r\n'), busyUntil - clock.monotonicMs());
    });
    expect(await waitForBanner(port, { clock, timeoutMs: 10_000, signal, until: 'greeting' })).toBe('greeted');
    expect(connections).toBeLessThanOrEqual(4);
  });

  releaseTest('leaves few connections behind for a guest that comes up late', async () => {
    let connections = 0;
    const port = await listen(() => (connections += 1));
    expect(await waitForBanner(port, { clock, timeoutMs: 4500, signal, until: 'greeting' })).toBe('silent');
    expect(connections).toBeLessThanOrEqual(5);
  });

  it.each([
    [true, 1000],
    [false, 5000],
  ])('with isAccelerated %s, pauses for %i ms after 20 s', async (isAccelerated, expectedMs) => {
    const port = await listen(() => undefined);
    const stop = new AbortController();
    const pauses = [];
    const sleep = async (ms) => {
      if (pauses.push(ms) === 2) stop.abort();
    };
    const options = { clock: { monotonicMs: () => pauses.length * 20_000, sleep }, signal: stop.signal, isAccelerated };
    await waitForBanner(port, { ...options, timeoutMs: neverMs, until: 'answer' });
    expect(pauses).toEqual([1000, expectedMs]);
  });

  it('resets the connections that it abandons', async () => {
    const errors = [];
    const port = await listen((socket) => socket.on('error', ({ code }) => errors.push(code)));
    await waitForBanner(port, { clock, timeoutMs: 900, signal, until: 'greeting' });
    await expect.poll(() => errors).toEqual(['ECONNRESET']);
  });

  it('accepts a fragmented banner and rejects other protocols', async () => {
    const pieces = await listen((socket) => {
      socket.setNoDelay(true);
      socket.write('SS');
      setTimeout(() => socket.write('H-2.0-x\r\n'), 50);
    });
    expect(await waitForBanner(pieces, { clock, timeoutMs: 5000, signal, until: 'greeting' })).toBe('greeted');
    const web = await listen((socket) => socket.write('HTTP/1.1 400 Bad Request\r\n'));
    expect(await waitForBanner(web, { clock, timeoutMs: 600, signal, until: 'greeting' })).toBe('silent');
  });

  it('returns on a closed connection if any response is sufficient', async () => {
    const port = await listen((socket) => socket.destroy());
    expect(await waitForBanner(port, { clock, timeoutMs: 5000, signal, until: 'answer' })).toBe('closed');
    // Only the sleeps between probes advance this clock.
    let nowMs = 0;
    const sleep = (ms, stop) => clock.sleep(ms, stop).then(() => void (nowMs += 1000));
    const stepped = { ...clock, sleep, monotonicMs: () => nowMs };
    expect(await waitForBanner(port, { clock: stepped, timeoutMs: 5000, signal, until: 'greeting' })).toBe('closed');
    expect(nowMs).toBeGreaterThanOrEqual(5000);
  });

  it('probes faster after the guest closes a connection, which shows that its network is up', async () => {
    let connections = 0;
    const port = await listen((socket) => {
      connections += 1;
      if (connections <= 6) socket.destroy();
      else socket.write('SSH-2.0-dropbear\r\n');
    });
    const delays = [];
    const sleep = (ms, stop) => {
      if (connections > 1) delays.push(ms);
      return clock.sleep(ms, stop);
    };
    const options = { clock: { ...clock, sleep }, timeoutMs: 20_000, signal, until: 'greeting' } as const;
    expect(await waitForBanner(port, options)).toBe('greeted');
    expect(new Set(delays)).toEqual(new Set([100]));
  });

  it('keeps only one probe open to a slow guest that has closed a connection before', async () => {
    let connections = 0;
    let most = 0;
    let openNow = 0;
    const port = await listen((socket) => {
      connections += 1;
      if (connections === 1) return void socket.destroy();
      openNow += 1;
      most = Math.max(most, openNow);
      socket.on('close', () => (openNow -= 1));
      setTimeout(() => {
        if (connections < 3) socket.destroy();
        else socket.write('SSH-2.0-OpenSSH_9\r\n');
      }, 1500);
    });
    expect(await waitForBanner(port, { clock, timeoutMs: 20_000, signal, until: 'greeting' })).toBe('greeted');
    expect({ most, connections }).toEqual({ most: 1, connections: 3 });
  });

  it('gives up well before the timeout if connections are always refused', async () => {
    const port = await listen(() => undefined);
    await once(server.close(), 'close');
    expect(await waitForBanner(port, { clock, timeoutMs: neverMs, signal, until: 'greeting' })).toBe('refused');
  });

  it('returns immediately when aborted', async () => {
    const port = await listen(() => undefined);
    const options = { clock, timeoutMs: neverMs, signal: AbortSignal.timeout(100), until: 'greeting' } as const;
    expect(await waitForBanner(port, options)).toBe('silent');
  });
});
