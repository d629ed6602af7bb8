import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { checkout } from '../../lab/checkout.ts';
import { until } from '../../lab/until.ts';
import { paddock } from './built-library.ts';

const open = (disposeOnExit) =>
  `require(${JSON.stringify(checkout)}).openLab({ temporary: true, disposeOnExit: ${disposeOnExit} })`;

async function startOwner(script) {
  const cwd = temporaryDirectory('paddock-owner-');
  const options = { cwd, env: { HOME: cwd, TMPDIR: cwd }, detached: true, reject: false };
  const owner = execa(process.execPath, ['-e', script], options);
  onTestFinished(() => void owner.kill('SIGKILL'));
  return {
    owner,
    homes: String(await once(owner.stdout, 'data'))
      .trim()
      .split('\n'),
  };
}

test('an owner exits by itself, and only the lab with disposeOnExit is deleted', async () => {
  const { owner, homes } = await startOwner(
    `Promise.all([${open(true)}, ${open(false)}]).then((labs) => console.log(labs.map((lab) => lab.home).join('\\n')))`,
  );
  expect((await owner).exitCode).toBe(0);
  await until('the purge', () => !existsSync(homes[0]));
  expect(existsSync(homes[1])).toBe(true);
});

test('the lab of a finished thread stays until the process group is killed', async () => {
  const thread = `${open(true)}.then((lab) => require('worker_threads').parentPort.postMessage(lab.home))`;
  const { owner, homes } = await startOwner(`
    const thread = new (require('worker_threads').Worker)(${JSON.stringify(thread)}, { eval: true });
    thread.on('message', (home) => thread.terminate().then(() => console.log(home)));
    setTimeout(() => {}, 100_000);`);
  await sleep(1500);
  expect(existsSync(homes[0])).toBe(true);
  process.kill(-owner.pid, 'SIGKILL');
  await until('the purge', () => !existsSync(homes[0]));
});

test('a lab that is not temporary refuses the option', async () => {
  const opened = paddock.openLab({ home: temporaryDirectory('paddock-owner-'), disposeOnExit: true });
  await expect(opened).rejects.toMatchObject({ reason: 'usage_error' });
});
