import { PassThrough, Transform } from 'node:stream';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openChannel } from '../../../../src/host/remote/channel.ts';

const functions = {
  echo: (value) => value,
  hang: () => new Promise(() => undefined),
  crash: () => {
    throw new Error('a bug');
  },
};

/** The request travels in pieces of `pieceBytes`. */
function connect({ pieceBytes = 65_536, heartbeatMs, silenceLimitMs } = {}) {
  const up = new Transform({
    transform(chunk, _encoding, done) {
      for (let offset = 0; offset < chunk.length; offset += pieceBytes)
        this.push(chunk.subarray(offset, offset + pieceBytes));
      done();
    },
  });
  const down = new PassThrough();
  const server = openChannel((name) => functions[name], { input: up, output: down, silenceLimitMs });
  const client = openChannel(() => undefined, { input: down, output: up, heartbeatMs });
  onTestFinished(() => client.close());
  return { client, server, up };
}

test.each([1, 3, 65_536])('maps, bytes and text survive in pieces of %i bytes', async (pieceBytes) => {
  const value = { steps: new Map([['é 😀', new Map([['bytes', Buffer.from([0, 255])]])]]), size: 2 ** 45, none: null };
  const { client } = connect({ pieceBytes });
  expect(await Promise.all([client.call('echo', value), client.call('echo', 1)])).toEqual([
    { answer: value },
    { answer: 1 },
  ]);
});

test("a peer's exception is thrown, and so is a call of a function that it does not offer", async () => {
  const { client } = connect();
  await expect(client.call('crash')).rejects.toThrow('a bug');
  await expect(client.call('absent')).rejects.toThrow('not found');
});

test.each([
  ['the end of the stream', (up) => up.end()],
  ['text in place of a frame', (up) => up.write('Welcome')],
])('%s closes both ends, and pending and later calls return null', async (_name, disturb) => {
  const { client, server, up } = connect();
  const pending = client.call('hang');
  await client.call('echo', 1);
  disturb(up);
  expect([await pending, await client.call('echo', 1), server.closed.aborted]).toEqual([null, null, true]);
});

test('silence closes the channel, unless the peer sends a heartbeat', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance'] });
  const [silent, beating] = [connect({ silenceLimitMs: 400 }), connect({ silenceLimitMs: 400, heartbeatMs: 20 })];
  await vi.advanceTimersByTimeAsync(2000);
  expect(silent.server.closed.aborted).toBe(true);
  expect(await beating.client.call('echo', 1)).toEqual({ answer: 1 });
});
