import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { checkout } from '../../lab/checkout.ts';
import { until } from '../../lab/until.ts';
import { paddock } from './built-library.ts';

const open = (disposeOnExit, env = {}) =>
  `require(${JSON.stringify(checkout)}).openLab(${JSON.stringify({ temporary: true, disposeOnExit, env })})`;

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
  // The reaper has decided to wait when it asks for its parent a second time.
  const spy = join(temporaryDirectory('paddock-spy-'), 'spy.cjs');
  writeFileSync(
    spy,
    `const fs = require('fs');
    let reads = 0;
    if (process.argv.at(-1).includes('ownerPid')) Object.defineProperty(process, 'ppid', { get() {
      if (++reads === 2) fs.writeFileSync(__filename + '.waits', '');
      return Number(fs.readFileSync('/proc/self/status', 'utf8').match(/PPid:(.*)/)[1]);
    } });`,
  );
  const env = { NODE_OPTIONS: `--require ${spy}` };
  const thread = `${open(true, env)}.then((lab) => require('worker_threads').parentPort.postMessage(lab.home))`;
  const { owner, homes } = await startOwner(
    `
    const thread = new (require('worker_threads').Worker)(${JSON.stringify(thread)}, { eval: true });
    thread.on('message', (home) => thread.terminate().then(() => console.log(home)));
    setTimeout(() => {}, 100_000);`,
  );
  await until('the decision of the reaper', () => existsSync(`${spy}.waits`) || !existsSync(homes[0]));
  expect(existsSync(homes[0])).toBe(true);
  process.kill(-owner.pid, 'SIGKILL');
  await until('the purge', () => !existsSync(homes[0]));
});

test('a lab that is not temporary refuses the option', async () => {
  const opened = paddock.openLab({ home: temporaryDirectory('paddock-owner-'), disposeOnExit: true });
  await expect(opened).rejects.toMatchObject({ reason: 'usage_error' });
});
