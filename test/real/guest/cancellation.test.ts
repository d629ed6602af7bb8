// Signals end a user's command on every route to a node, and the loss of its connection does not.
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { paddock } from '../../contract/library/built-library.ts';
import { inNode, onTerminal, waiting, withPipes } from '../../lab/jobs/session.ts';
import { interruptRecorded, recording, watchRecords } from '../../lab/jobs/records.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { twoNodes } from '../../lab/two-nodes.ts';

const nodes = ['meta', 'node-1'];
let lab: Lab;

beforeAll(async () => {
  lab = openLab({ manifest: twoNodes });
  await lab.check('up');
});
afterAll(() => lab.close());

const group = 'paddock --json exec --all --';
interruptRecorded(group, () => ({ cli: lab, place: inNode(lab, group), members: nodes }));

test.each([false, true])("the library's abort ends a command (it ignores signals: %s)", async (ignores) => {
  const records = await watchRecords(lab, ['meta']);
  const library = await paddock.openLab({ cwd: lab.folder, env: lab.env });
  onTestFinished(() => library.dispose());
  const abort = new AbortController();
  const call = library.node('meta').exec(['bash', '-c', recording(ignores)], { signal: abort.signal });
  const failure = call.catch((error) => error);
  await records.show('ready');
  abort.abort();
  expect(await failure).toMatchObject({ reason: 'interrupted' });
  expect(await records.read()).toEqual([{ log: 'ready TERM', state: 'gone' }]);
});

test.each(['paddock ssh meta --', 'paddock exec lab --'])(
  'a paused VM cannot keep %s from exiting after TERM',
  async (run) => {
    const records = await watchRecords(lab, ['meta']);
    const session = withPipes(inNode(lab, run), { script: recording(true) });
    await records.show('ready');
    await pause();
    session.signal('SIGTERM');
    const result = await session.result();
    expect(result).toContain('may still be running');
    // A group reports `interrupted`, whatever the signal is.
    expect(result).toContain(`[status ${run.includes(' lab ') ? 130 : 143}]`);
  },
);

test('a command survives a pause', async () => {
  const session = await onTerminal(inNode(lab), { script: waiting });
  await session.ready();
  for (const line of ['fault pause meta', 'fault heal']) await lab.check(line);
  await session.release();
  expect(await session.result()).toBe('ready\nreleased\n[status 3]');
});

test('a command survives the loss of its connection', async () => {
  const session = withPipes(inNode(lab), { script: 'echo ready $$; exec sleep 1000' });
  const [pid] = await session.ready();
  const killServer = `pid=${pid}; until grep -q dropbear /proc/$pid/comm; do pid=$(cut -d ' ' -f 4 /proc/$pid/stat); done; kill -KILL $pid`;
  await lab.runGuest('meta', killServer, { sudo: true });
  expect(await session.result()).toMatch(/\[status 255\]$/u);
  expect(await session.states()).toEqual(['running']);
});

async function pause() {
  onTestFinished(async () => void (await lab.check('fault heal')));
  await lab.check('fault pause meta');
}
