// Signals end a user's command on every route to a node, and the loss of its connection does not.
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { paddock } from '../../contract/library/built-library.ts';
import { inBothModes } from '../../lab/jobs/compare.ts';
import { inNode, onTerminal, waiting, withPipes } from '../../lab/jobs/session.ts';
import { interruptRecorded, recording, watchRecords } from '../../lab/jobs/records.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { twoNodes } from '../../lab/two-nodes.ts';

const nodes = ['meta', 'node-1'];
let lab: Lab;

beforeAll(() => {
  lab = openLab({ manifest: twoNodes });
});
afterAll(() => lab.close());

const routes = [
  { run: 'paddock exec lab --', members: nodes },
  { run: 'paddock --json exec --all --', members: nodes },
  { run: 'paddock --json exec meta --', members: ['meta'] },
];

inBothModes(
  () => lab,
  (isLogin) => {
    for (const { run, members } of routes)
      interruptRecorded(run, () => ({ cli: lab, place: inNode(lab, run), members }));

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

    test.each(['paddock exec meta --', 'paddock ssh meta --', 'paddock exec lab --'])(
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

    test('a paused VM cannot keep exec from exiting after a second Ctrl-C', async () => {
      const session = await onTerminal(inNode(lab), { script: waiting });
      await session.ready();
      await pause();
      // Keys and signals that arrive together can merge, and a paused guest confirms neither.
      const keys = setInterval(() => session.type('\u0003'), 3000);
      onTestFinished(() => clearInterval(keys));
      expect(await session.result()).toContain('[status 130]');
    });

    test('a VM whose process is stopped cannot keep exec from exiting', async () => {
      const session = withPipes(inNode(lab), { script: waiting });
      await session.ready();
      const vms = lab.vms();
      for (const { pid } of vms) process.kill(pid, 'SIGSTOP');
      onTestFinished(() => {
        for (const { pid } of vms) process.kill(pid, 'SIGCONT');
      });
      session.signal('SIGINT');
      expect(await session.result()).toMatch(/\[status 130\]$/u);
    });

    test('exec ends when its node is stopped', async () => {
      const session = await onTerminal(inNode(lab), { script: 'echo started; exec sleep 1000' });
      await session.shows('started');
      onTestFinished(async () => void (await lab.check('up')));
      await lab.check('stop meta');
      expect(await session.result()).toMatch(/\[status [1-9]\d*\]$/u);
    });

    test('a command survives a pause', async () => {
      const session = await onTerminal(inNode(lab), { script: waiting });
      await session.ready();
      for (const line of ['fault pause meta', 'fault heal']) await lab.check(line);
      await session.release();
      expect(await session.result()).toBe('ready\nreleased\n[status 3]');
    });

    test.each(['pipes', 'terminal'])('a command survives the loss of its connection: %s', async (on) => {
      // A command on its own terminal gets HUP when that closes, as it does on the host.
      const script = `${on === 'terminal' && isLogin ? "trap '' HUP; " : ''}echo ready $$; exec sleep 1000`;
      const session = await (on === 'pipes' ? withPipes : onTerminal)(inNode(lab), { script });
      const [pid] = await session.ready();
      const killServer = `pid=${pid}; until grep -q dropbear /proc/$pid/comm; do pid=$(cut -d ' ' -f 4 /proc/$pid/stat); done; kill -KILL $pid`;
      await lab.runGuest('meta', killServer, { sudo: true });
      expect(await session.result()).toMatch(/\[status 255\]$/u);
      expect(await session.states()).toEqual(['running']);
    });

    test('a command keeps running in a clone, and after a restore', async () => {
      const name = `copy-${isLogin}`;
      const session = withPipes(inNode(lab), { script: 'echo ready $$; exec sleep 1000' });
      const [pid] = await session.ready();
      await lab.check(`snapshot save ${name}`);
      await lab.check(`clone ${name} --snapshot ${name}`);
      expect(await lab.named(name).guest('meta', `cat /proc/${pid}/comm`)).toBe('sleep\n');
      await lab.named(name).check('stop');
      await lab.check(`snapshot restore ${name} --yes`);
      expect(await session.result()).toMatch(/\[status 255\]$/u);
      expect(await session.states()).toEqual(['running']);
    });
  },
);

async function pause() {
  onTestFinished(async () => void (await lab.check('fault heal')));
  await lab.check('fault pause meta');
}
