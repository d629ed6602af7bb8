import { createServer, type Server } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import type { NodeName, Uuid } from '../../../../src/core/base/primitives.ts';
import { ok } from '../../../../src/core/errors/result.ts';
import { createGuest } from '../../../../src/host/ssh/guest.ts';
import type { GuestDependencies } from '../../../../src/host/ssh/exec.ts';
import { shippedScripts } from '../../guest-scripts/script-fixture.ts';

const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

/** Creates a guest whose server sends the given banner, and counts the probes and ssh runs. */
async function guestWithBanner(introduction: string) {
  const seen = { asked: 0, started: 0 };
  const server = createServer((socket) => {
    seen.asked += 1;
    socket.on('error', () => undefined).end(introduction);
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = server.address();
  if (address === null || typeof address === 'string') throw new Error('no port');
  const start = () => {
    seen.started += 1;
    return Promise.resolve(ok(0));
  };
  const terminal = { stdin: false, stdout: false };
  const world = {
    programs: { attach: start, relay: start },
    keysDirectory: '/',
    scriptsDirectory: shippedScripts,
    terminal,
  } as unknown as GuestDependencies;
  const target = { name: 'meta' as NodeName, uuid: 'a-uuid' as Uuid, user: 'dba', port: address.port };
  const guest = createGuest(world);
  const signal = new AbortController().signal;
  const onOutput = () => Promise.resolve();
  return {
    seen,
    enter: async (bytes: number) => {
      // Allow for the two enclosing quotes.
      const command = ['a'.repeat(bytes - 2)];
      const ended = await guest.run(target, command, { terminal: 'never', signal });
      expect(await guest.capture(target, { command, isJob: true, signal, onOutput })).toEqual(ended);
      return ended;
    },
  };
}

test.each([
  ['SSH-2.0-dropbear_2022.83\r\n', 9_000],
  ['SSH-2.0-OpenSSH_9.2p1 Debian-2\r\n', 131_071],
  ['', 131_071],
])('with banner %j, accepts a command of %d bytes and reports the limit for one byte more', async (args, limit) => {
  const { seen, enter } = await guestWithBanner(args);
  expect(await enter(limit)).toEqual(ok(0));
  expect(seen.started).toBe(2);
  expect(await enter(limit + 1)).toEqual({
    ok: false,
    failures: [{ reason: 'command_too_long', node: 'meta', bytes: limit + 1, limit }],
  });
  expect(seen.started).toBe(2);
});

test('does not probe the server for a short command', async () => {
  const { seen, enter } = await guestWithBanner('SSH-2.0-dropbear\r\n');
  // The shell text that makes it a job counts too.
  await enter(8_000);
  expect(seen.asked).toBe(0);
});
