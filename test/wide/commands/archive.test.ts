import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { appendFileSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';

const timeoutMs = 20 * 60_000;
const MiB = 2 ** 20;

test('1 GiB is exported and imported in less than 150 MiB of memory', { timeout: 2 * timeoutMs }, async () => {
  const lab = openLab({
    manifest: oneNode.replace('vm_disks: []', 'vm_disks: [{ path: /data, size: 1GiB, fs: ext4 }]'),
  }).with({ timeoutMs });
  onTestFinished(() => lab.close());
  const path = (name: string) => join(lab.folder, name);
  await lab.check('up');
  await lab.check('stop');
  // Each MiB is half random and half text.
  const block = Buffer.alloc(MiB, 'a line of a log file\n');
  for (let count = 0; count < 1024; count += 1) {
    randomBytes(MiB / 2).copy(block);
    appendFileSync(path('data.raw'), block);
  }
  const dataDisk = () => join(lab.home, lab.state().nodes.meta.disks[0].file);
  execFileSync('qemu-img', ['convert', '-n', '-f', 'raw', '-O', 'qcow2', path('data.raw'), dataDisk()]);

  writeFileSync(
    path('peak.cjs'),
    "process.on('exit', () => require('fs').writeFileSync('peak', String(process.resourceUsage().maxRSS)));",
  );
  /** Runs on a terminal, because the progress bar needs memory too. */
  const measure = async (words: string) => {
    const command = `stty rows 24 cols 100; "$NODE" -r ./peak.cjs "$PROGRAM" ${words}`;
    const under = ['sh', '-c', `TERM=xterm NODE=$0 PROGRAM=$1 script -qec '${command}' /dev/null </dev/null`];
    const { exit, stdout, elapsedMs } = await lab.run([], { under });
    expect(exit, stdout.slice(-2000)).toBe(0);
    expect(stdout).toMatch(/█+░+ \d+% of 1\.\dGiB/u);
    const peakMiB = Number(readFileSync(path('peak'), 'utf8')) / 1024;
    process.stdout.write(`${words}: ${(elapsedMs / 1000).toFixed(0)} s, peak memory ${peakMiB.toFixed(0)} MiB\n`);
    return peakMiB;
  };
  const exportMiB = await measure('export lab.tar.gz');
  expect(statSync(path('lab.tar.gz')).size).toBeLessThan(664 * MiB);
  await lab.check('purge --yes');
  const importMiB = await measure('import lab.tar.gz --no-start');
  rmSync(path('lab.tar.gz'));
  execFileSync('qemu-img', ['compare', '-q', '-f', 'raw', '-F', 'qcow2', path('data.raw'), dataDisk()]);
  expect(Math.max(exportMiB, importMiB)).toBeLessThan(150);
});
