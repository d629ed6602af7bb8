import { spawn } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { waitForProcessExit } from '../../../../src/backends/process/signals.ts';
import { createProcesses } from '../../../../src/host/system/linux.ts';
import { until } from '../../../lab/until.ts';

/** The main thread ends at once, and the other thread at the end of its input. */
const program = `
import ctypes, os, threading
threading.Thread(target=lambda: (os.read(0, 1), os._exit(0))).start()
ctypes.CDLL(None).pthread_exit(None)
`;

test('a process has not exited while a thread outlives its main thread', async () => {
  const child = spawn('python3', ['-c', program], { stdio: ['pipe', 'ignore', 'inherit'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  const processes = createProcesses();
  const identity = { ...processes.self(), pid: Number(child.pid) };
  await until('the main thread to end', () => processes.inspect(identity.pid).kind === 'zombie');
  expect(await waitForProcessExit(identity, processes, 200)).toBe(false);
  child.stdin.end();
  expect(await waitForProcessExit(identity, processes, 30_000)).toBe(true);
});
