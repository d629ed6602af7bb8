import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';
import { program } from '../../../lab/checkout.ts';
import { inTerminal } from '../../../lab/in-terminal.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';
import { spawnCommand } from '../../../lab/run-command.ts';

withRealQemu(() => {
  let lab: Lab;

  beforeAll(async () => {
    lab = openLab({ manifest: oneNode });
    await lab.check('up --no-wait');
  });
  afterAll(() => lab.close());

  /** Asserts that the same VM is still running and that the state agrees. */
  async function expectStillRunning(pid: number | undefined): Promise<void> {
    expect(lab.vms().map((vm) => vm.pid)).toEqual([pid]);
    const status = await lab.run(['status', '--json']);
    expect(JSON.parse(status.stdout)).toMatchObject({ nodes: [{ name: 'meta', observed: 'running', pid }] });
  }

  /** Starts the node without waiting for its guest. */
  async function startWithoutWaiting(): Promise<number | undefined> {
    expect((await lab.run(['stop', '--force'])).exit).toBe(0);
    expect((await lab.run(['up', '--no-wait'])).exit).toBe(0);
    return lab.vms()[0]?.pid;
  }

  test.each(['SIGTERM', 'SIGHUP', 'SIGINT'] as const)(
    '%s during up reports cancellation and leaves the VM running',
    async (signal) => {
      const pid = await startWithoutWaiting();
      const up = lab.start(['up', '--json']);
      while (!up.stderr().includes('waiting for ssh')) await sleep(20);
      process.kill(-(up.child.pid ?? 0), signal);
      const ended = await up.finished;
      expect(ended.exit).toBe(130);
      expect(JSON.parse(ended.stdout)).toMatchObject({ error: 'cancelled' });
      await expectStillRunning(pid);
    },
  );

  test('a terminal hangup leaves the VM running, and the next up finishes', async () => {
    const pid = await startWithoutWaiting();
    const terminal = inTerminal(lab, 'exec 2>&1; paddock up');
    await terminal.shows(/guest/u);
    terminal.close();
    await terminal.ended;
    await expectStillRunning(pid);
    const up = await lab.run(['up', '--json']);
    expect(up.exit, up.stderr).toBe(0);
    expect(JSON.parse(up.stdout)).toMatchObject({ status: 'complete', nodes: [{ ready: true }] });
    expect(lab.vms().map((vm) => vm.pid)).toEqual([pid]);
  });

  test.each([
    ['status | head -1', /^subnet .*\n$/u],
    ['logs meta | head -1', /^.*\n$/u],
  ])('%s exits without a stack trace', async (line, shown) => {
    const ended = await shell(line);
    expect(ended.stdout).toMatch(shown);
    expect(ended.stderr).not.toMatch(/EPIPE|^ {4}at /mu);
  });

  test('a closed or full stdout causes no stack trace and does not interrupt a change', async () => {
    for (const line of ['stop --force >&-', 'up --no-wait >/dev/full', 'status >&-', 'up --json >&- 2>&-']) {
      const ended = await shell(line);
      expect(ended.stderr, line).not.toMatch(/EPIPE|EBADF|^ {4}at /mu);
      // Output lost to a full device is reported in one line. The command's changes remain.
      const lost = /^error: cannot write to stdout \(ENOSPC\)/mu.test(ended.stderr);
      expect(lost, line).toBe(line.endsWith('/dev/full'));
      expect(lab.state().operation, line).toBeNull();
      expect(lab.state().fence.owner, line).toBeNull();
    }
    expect(lab.vms()).toHaveLength(1);
  });

  function shell(line: string) {
    const argv = ['bash', '-c', `'${process.execPath}' '${program}' ${line}`];
    return spawnCommand(argv, { cwd: lab.folder, env: lab.env }).finished;
  }
});
