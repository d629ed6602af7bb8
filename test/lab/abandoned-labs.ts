// VMs outlive a test run that is killed. Each lab is recorded here, so that the next run can end them.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from './checkout.ts';
import { leftoverPids } from './processes/vm-processes.ts';

const records = join(checkout, '.cache', 'test-labs');

/** Records that this process owns the directory and the VMs that use it. */
export function recordLab(folder: string) {
  mkdirSync(records, { recursive: true });
  writeFileSync(join(records, `${process.pid} ${encodeURIComponent(folder)}`), '');
}

/** Keeps the labs of every process that still runs, such as another file of the queue. */
export function removeAbandonedLabs() {
  if (process.platform !== 'linux' || !existsSync(records)) return;
  for (const record of readdirSync(records)) {
    const [owner, folder] = record.split(' ').map(decodeURIComponent);
    if (isRunning(owner)) continue;
    if (existsSync(folder)) {
      // A command could start another VM, so the commands end first.
      for (const pid of readdirSync('/proc').filter((pid) => isCommandIn(folder, pid)))
        spawnSync('kill', ['-KILL', '--', `-${pid}`]);
      for (const pid of leftoverPids(folder)) spawnSync('kill', ['-KILL', String(pid)]);
      spawnSync('rm', ['-rf', '--one-file-system', folder]);
    }
    rmSync(join(records, record), { force: true });
  }
}

const readStat = (pid: string) => readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)!.split(' ');

function isRunning(pid: string): boolean {
  try {
    return readStat(pid)[0] !== 'Z';
  } catch {
    return existsSync(`/proc/${pid}`);
  }
}

/** A test's command leads a session without a terminal, unlike the shell of someone who inspects the lab. */
function isCommandIn(folder: string, pid: string): boolean {
  try {
    const [, , , session, terminal] = readStat(pid);
    return session === pid && terminal === '0' && `${readlinkSync(`/proc/${pid}/cwd`)}/`.startsWith(`${folder}/`);
  } catch {
    return false;
  }
}
