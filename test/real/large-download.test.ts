import { execFileSync } from 'node:child_process';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { openFixture } from '../contract/host/images/fixture.ts';

/** Pulls an image of this size on a terminal. */
async function pull(sizeMiB: number) {
  const f = await openFixture();
  const file = join(f.folder, 'large.qcow2');
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', '-o', 'preallocation=metadata', file, `${sizeMiB}M`]);
  await f.mirror.publish('u24', { file });
  writeFileSync(
    join(f.folder, 'peak.cjs'),
    "process.on('exit', () => require('fs').writeFileSync('peak', String(process.resourceUsage().maxRSS)));",
  );
  const command = 'stty rows 24 cols 100; "$NODE" -r ./peak.cjs "$PROGRAM" image pull u24 --arch amd64';
  const { exitCode, stdout } = await f.run([], {
    under: ['sh', '-c', `TERM=xterm NODE=$0 PROGRAM=$1 script -qec '${command}' /dev/null </dev/null`],
  });
  expect(exitCode, stdout).toBe(0);
  expect(statSync((await f.store.resolve('u24', 'amd64')).value.file).size).toBeGreaterThan(sizeMiB * 2 ** 20);
  const peakMiB = Number(readFileSync(join(f.folder, 'peak'), 'utf8')) / 1024;
  process.stdout.write(`peak memory for ${sizeMiB} MiB: ${peakMiB.toFixed(0)} MiB\n`);
  return { stdout, peakMiB };
}

// The program's own size varies with the version of Node.js, so the limit is relative to a smaller download.
it('needs no more memory for 2 GiB than for 256 MiB, and shows a progress bar on a terminal', async () => {
  const small = await pull(256);
  const large = await pull(2048);
  expect(large.stdout).toMatch(/█+░+ \d+% of 2.0GiB, \S+\/s, \d+ \w+ left/);
  expect(large.peakMiB - small.peakMiB).toBeLessThan(32);
});
