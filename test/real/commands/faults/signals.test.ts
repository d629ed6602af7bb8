import { spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { parse } from 'yaml';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';
import { program } from '../../../lab/checkout.ts';
import { inTerminal } from '../../../lab/in-terminal.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';

withRealQemu(() => {
  let lab: Lab;

  beforeAll(async () => {
    lab = openLab({ manifest: oneNode });
    const up = await lab.run(['up', '--no-wait']);
    expect(up.exit, up.stderr).toBe(0);
  });

  afterAll(async () => {
    await lab.close();
  });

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

  test('Ctrl-C during up leaves the VM running', async () => {
    const pid = await startWithoutWaiting();
    const terminal = inTerminal(lab, 'paddock up; echo "status=$?"');
    await terminal.shows(/ssh in the guest|waiting|guest/u);
    await sleep(300);
    terminal.type('\u0003');
    await terminal.shows(/interrupted|cancelled/u, 20_000);
    await terminal.ended;
    await expectStillRunning(pid);
  });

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
    ['plan | head -1', /^.+\n$/u],
    ['--help | head -1', /^.+\n$/u],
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

  const documents = [
    ['success', ['status'], 0],
    ['an unknown option', ['up', '--frobnicate'], 2],
    ['an unknown command', ['frobnicate'], 2],
    ['a missing file', ['up', '-f', 'absent.yml'], 2],
    ['a refusal', ['destroy', 'nobody', '--yes'], 2],
    ['a missing confirmation', ['destroy'], 2],
    ['a command group without a subcommand', ['network'], 2],
    ['the version', ['--version'], 0],
    ['help', ['--help'], 0],
    ['an image that is not a regular file', ['image', 'import', '/dev/null'], 2],
  ] as const;

  test.each(documents)('%s prints exactly one JSON or YAML document', async (_name, words, exit) => {
    const json = await lab.run([...words, '--json']);
    const yaml = await lab.run([...words, '--yaml']);
    expect([json.exit, yaml.exit]).toEqual([exit, exit]);
    const document = JSON.parse(json.stdout) as object;
    expect(Object.keys(parse(yaml.stdout) as object)).toEqual(Object.keys(document));
    if (exit !== 0) expect(document).toMatchObject({ error: 'usage', left: 'nothing' });
  });

  async function shell(line: string): Promise<{ readonly stdout: string; readonly stderr: string }> {
    const words = ['-c', `'${process.execPath}' '${program}' ${line}`];
    const child = spawn('bash', words, { cwd: lab.folder, env: lab.env, stdio: ['ignore', 'pipe', 'pipe'] });
    const written = { stdout: '', stderr: '' };
    child.stdout.setEncoding('utf8').on('data', (text: string) => (written.stdout += text));
    child.stderr.setEncoding('utf8').on('data', (text: string) => (written.stderr += text));
    await new Promise((resolve) => child.once('close', resolve));
    return written;
  }
});
