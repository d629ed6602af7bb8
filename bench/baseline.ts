import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { closeSync, openSync, readFileSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fastKeyExchange, sshArgv } from '../src/core/guest/ssh.ts';
import { labPaths } from '../src/core/state/paths.ts';
import type { NodeRecord } from '../src/core/state/model.ts';
import type { Lab } from '../test/lab/open-lab.ts';
import type { VmProcess } from '../test/lab/processes/vm-processes.ts';

/** The benchmark baseline: runs a node with QEMU and ssh directly. */
export interface BaselineVm {
  /** Kills the VM and replaces its root disk with a new one. */
  readonly renew: () => Promise<void>;
  /** Starts QEMU with the arguments that Paddock used, and waits until the guest's SSH server listens. */
  readonly boot: () => Promise<void>;
  /** Retries until an SSH login succeeds. */
  readonly login: () => Promise<void>;
  /** Runs a command over a new login. */
  readonly run: (command: readonly string[]) => Promise<void>;
}

const loginLimitMs = 300_000;
const consolePollMs = 10;
/** Dropbear logs this to the console of the mini image once it listens. */
const listeningMessage = 'Not backgrounding';

export function baselineVm(lab: Lab, vm: VmProcess): BaselineVm {
  const record = lab.state().nodes[vm.name];
  if (record === undefined) throw new Error(`${vm.name} is not in the state`);
  const cwd = `/proc/${vm.pid}/cwd`;
  const words = readFileSync(`/proc/${vm.pid}/cmdline`, 'utf8').split('\0').slice(0, -1);
  const argv = words.filter((word) => word !== '-S');
  const folder = execFileSync('readlink', [cwd], { encoding: 'utf8' }).trim();
  const serialLog = join(lab.home, labPaths.serialLog(record.folder));
  let child: ChildProcess | null = null;
  return {
    async renew() {
      await end(child?.pid ?? vm.pid);
      for (const path of socketsOf(argv)) rmSync(path, { force: true });
      newRootDisk(lab, record);
      truncateSync(serialLog);
    },
    boot() {
      const log = openSync(join(lab.folder, 'by-hand.log'), 'a');
      child = spawn(argv[0] ?? '', argv.slice(1), { cwd: folder, stdio: ['ignore', log, log], detached: true });
      closeSync(log);
      return waitForSshServer(serialLog);
    },
    login: () => login(lab, record, ['true']),
    run: (command) => login(lab, record, command),
  };
}

/**
 * Watches the console instead of retrying ssh, so the baseline loses no time. QEMU holds an early connection for
 * seconds, and later delivers it to the guest, which slows the boot.
 */
async function waitForSshServer(serialLog: string): Promise<void> {
  const deadline = performance.now() + loginLimitMs;
  while (!readFileSync(serialLog, 'latin1').includes(listeningMessage)) {
    if (performance.now() > deadline) throw new Error(`${serialLog} does not show that the SSH server started`);
    await sleep(consolePollMs);
  }
}

async function end(pid: number): Promise<void> {
  process.kill(pid, 'SIGKILL');
  for (let round = 0; round < 200; round += 1) {
    try {
      // An exited child remains a zombie until Node.js reaps it.
      if (/^\d+ \(.*\) Z/u.test(readFileSync(`/proc/${pid}/stat`, 'utf8'))) return;
    } catch {
      return;
    }
    await sleep(50);
  }
  throw new Error(`process ${pid} did not exit`);
}

function socketsOf(argv: readonly string[]): readonly string[] {
  return argv.flatMap((word) => /path=([^,]+)/u.exec(word)?.[1] ?? []);
}

function newRootDisk(lab: Lab, record: NodeRecord): void {
  const disk = join(lab.home, labPaths.rootDisk(record.folder));
  rmSync(disk);
  const base = record.image?.path ?? '';
  const size = String(record.spec.rootDiskBytes);
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', '-F', 'qcow2', '-b', base, disk, size]);
}

async function login(lab: Lab, record: NodeRecord, command: readonly string[]): Promise<void> {
  const connection = {
    uuid: record.uuid,
    user: lab.state().lab?.envelope.user ?? '',
    port: record.sshPort ?? 0,
  };
  const files = { loginKey: 'login', knownHosts: 'known_hosts' };
  const argv = sshArgv(connection, files, { command, terminal: false, connectTimeoutSeconds: 5 });
  const [program, ...args] = [...lab.enterNetwork, 'ssh', ...fastKeyExchange, ...argv];
  const deadline = performance.now() + loginLimitMs;
  while ((await exitOf(program ?? 'ssh', args, join(lab.home, 'keys'))) !== 0) {
    if (performance.now() > deadline) throw new Error(`${record.name} does not answer`);
    await sleep(100);
  }
}

function exitOf(program: string, argv: readonly string[], cwd: string): Promise<number | null> {
  return new Promise((resolve) => {
    spawn(program, argv, { cwd, stdio: 'ignore' }).on('close', resolve);
  });
}
