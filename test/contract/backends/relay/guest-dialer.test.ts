// A scripted monitor stands for QEMU, because only a busy host makes QEMU run a command before it accepts a connection.
import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { GuestDialer } from '../../../../src/backends/service/relay/guest-dialer.ts';

const row = (state, descriptor) => `  TCP[${state}]  ${descriptor}  127.0.0.1 40000  10.0.2.15  22  0  0\n`;
const older = row('SYN_SENT', 11) + row('ESTABLISHED', 12);

/** Each `info usernet` takes the next of `listings`, and the last one repeats. */
async function dial(listings) {
  const qemu = createServer((socket) => socket.on('error', () => undefined).resume());
  await once(qemu.listen(0, '127.0.0.1'), 'listening');
  let count = 0;
  const execute = async () => ({ ok: true, value: listings[count++] ?? listings.at(-1) });
  const dialer = new GuestDialer({ execute });
  const attempt = await dialer.connect({ server: { listening: true }, qemuPort: qemu.address().port });
  onTestFinished(() => {
    attempt.socket.destroy();
    qemu.close();
  });
  return { listings: count, isAnswered: await dialer.awaitAnswer(attempt, 0) };
}

test.each([0, 1, 2])(
  'a dropped connection is unanswered if QEMU runs %i commands before it accepts it',
  async (count) => {
    const { isAnswered } = await dial([older, ...Array(count).fill(older), older + row('SYN_SENT', 13)]);
    expect(isAnswered).toBe(false);
  },
);

test('a dropped connection is unanswered if it reuses the descriptor of a closed connection', async () => {
  const { isAnswered } = await dial([older, row('SYN_SENT', 11) + row('SYN_SENT', 12)]);
  expect(isAnswered).toBe(false);
});

test('a connection that the guest accepts at once needs no further listing', async () => {
  expect(await dial([older, older + row('ESTABLISHED', 13)])).toEqual({ listings: 2, isAnswered: true });
});

test('a connection that the guest refuses at once is answered', async () => {
  expect(await dial([older])).toMatchObject({ isAnswered: true });
});
