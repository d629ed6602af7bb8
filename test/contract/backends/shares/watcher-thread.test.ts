// The service's requests to a watcher's thread, with stand-ins for that thread.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { WatcherThread } from '../../../../src/backends/service/watcher/thread.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

const config = { shares: [], autoPorts: { node: 'dev' } };

function openThread(onRequest: string) {
  const script = join(temporaryDirectory('paddock-thread-'), 'thread.cjs');
  writeFileSync(script, `require('node:worker_threads').parentPort.on('message', ({ reply }) => { ${onRequest} });`);
  return new WatcherThread(script, config, () => undefined);
}

test('each request to a silent thread fails after a limited time', async () => {
  const thread = openThread('');
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const requests = [thread.start(config), thread.ask('hold', 1), thread.declare({ own: [], taken: [] }), thread.stop()];
  const outcomes = Promise.allSettled(requests);
  vi.advanceTimersByTime(60_000);
  expect((await outcomes).map(({ status }) => status)).toEqual(requests.map(() => 'rejected'));
});

test("a request fails with the thread's error", async () => {
  const thread = openThread(`reply.postMessage({ error: 'broken' })`);
  await expect(thread.ask('hold', 1)).rejects.toThrow('broken');
  await expect(thread.stop()).rejects.toThrow('broken');
});

test.each([`throw new Error('broken')`, 'process.exit()'])(
  'a thread that ends with %s has not started',
  async (end) => {
    await expect(openThread(end).start(config)).rejects.toThrow(/broken|ended/u);
  },
);
