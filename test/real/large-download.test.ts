import { execFileSync } from 'node:child_process';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { openFixture } from '../contract/host/images/fixture.ts';

it('downloads 2 GiB in less than 150 MiB of memory, with the progress bar on a terminal', async () => {
  const f = await openFixture();
  const file = join(f.folder, 'large.qcow2');
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', '-o', 'preallocation=metadata', file, '2G']);
  await f.mirror.publish('u24', { file });
  writeFileSync(
    join(f.folder, 'peak.cjs'),
    "process.on('exit', () => require('fs').writeFileSync('peak', String(process.resourceUsage().maxRSS)));",
  );
  const command = 'stty rows 24 cols 100; "$NODE" -r ./peak.cjs "$PROGRAM" image pull u24 --arch amd64';
  const pulled = await f.run([], {
    under: ['sh', '-c', `TERM=xterm NODE=$0 PROGRAM=$1 script -qec '${command}' /dev/null </dev/null`],
  });

  expect(pulled.exitCode, pulled.stdout).toBe(0);
  expect(pulled.stdout).toMatch(/█+░+ \d+% of 2.0GiB, \S+\/s, \d+ \w+ left/);
  expect(statSync((await f.store.resolve('u24', 'amd64')).value.file).size).toBeGreaterThan(2 ** 31);
  const peakMiB = Number(readFileSync(join(f.folder, 'peak'), 'utf8')) / 1024;
  process.stdout.write(`peak memory: ${peakMiB.toFixed(0)} MiB\n`);
  expect(peakMiB).toBeLessThan(150);
});
