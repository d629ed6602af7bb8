// VMs outlive a test run that is killed. Each lab is recorded here, so that the next run can end them.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from './checkout.ts';
import { vmProcesses } from './vm-processes.ts';

const records = join(checkout, '.cache', 'test-labs');

/** Records that this process owns the directory and the VMs that use it. */
export function recordLab(folder: string) {
  mkdirSync(records, { recursive: true });
  writeFileSync(join(records, `${process.pid} ${encodeURIComponent(folder)}`), '');
}

export function removeAbandonedLabs() {
  if (process.platform !== 'linux' || !existsSync(records)) return;
  for (const record of readdirSync(records)) {
    const [owner, folder] = record.split(' ').map(decodeURIComponent);
    if (existsSync(`/proc/${owner}`)) continue;
    if (existsSync(folder)) {
      for (const { pid } of vmProcesses(folder)) spawnSync('kill', ['-KILL', String(pid)]);
      spawnSync('rm', ['-rf', '--one-file-system', folder]);
    }
    rmSync(join(records, record), { force: true });
  }
}
