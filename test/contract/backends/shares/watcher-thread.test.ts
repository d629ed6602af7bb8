// The service's requests to a watcher's thread, with stand-ins for that thread.
import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, onTestFinished, test, vi } from 'vitest';
import { WatcherThread } from '../../../../src/backends/service/watcher/thread.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

const config = { shares: [], autoPorts: { node: 'dev' } };

function openThread(onRequest: string) {
  const script = join(temporaryDirectory('paddock-thread-'), 'thread.mjs');
  writeFileSync(
    script,
    `import { parentPort } from 'node:worker_threads';
    import { createBirpc } from '${pathToFileURL(createRequire(import.meta.url).resolve('birpc')).href}';
    const service = createBirpc({}, {
      resolver: () => () => { ${onRequest} },
      post: (message) => parentPort.postMessage(message),
      on: (receive) => parentPort.on('message', receive),
    });`,
  );
  return new WatcherThread(script, config, () => undefined);
}

test('each request to a silent thread fails after a limited time', async () => {
  const thread = openThread('return new Promise(() => undefined)');
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const requests = [thread.start(config), thread.ask('hold', 1), thread.declare({ own: [], taken: [] }), thread.stop()];
  const outcomes = Promise.allSettled(requests);
  await vi.advanceTimersByTimeAsync(60_000);
  expect((await outcomes).map(({ status }) => status)).toEqual(requests.map(() => 'rejected'));
});

test("a request fails with the thread's error", async () => {
  const thread = openThread(`throw new Error('broken')`);
  await expect(thread.ask('hold', 1)).rejects.toThrow('broken');
  await expect(thread.stop()).rejects.toThrow('broken');
});

test.each([`return new Promise(() => setImmediate(() => { throw new Error('broken') }))`, 'process.exit()'])(
  'a thread that ends with %s has not started',
  async (end) => {
    await expect(openThread(end).start(config)).rejects.toThrow(/broken|ended/u);
  },
);

test('a thread that has ended holds no ports, even if it has just published some', async () => {
  const thread = openThread(`service.publish.asEvent({ ports: [{ hostPort: 3000 }] }); process.exit()`);
  expect(await thread.ask('hold', 1)).toBeNull();
  expect(thread.hostPorts).toEqual([]);
});
