import { randomBytes, createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { paddock } from '../../contract/library/built-library.ts';
import { openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';
import { until } from '../../lab/until.ts';

const cli = openLab({ manifest: oneNode });
let lab;
let node;
const shell = async (script, options) => (await node.exec(['sh', '-c', script], options)).stdout.trim();
const children = () => readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').match(/\d+/gu) ?? [];

beforeAll(async () => {
  lab = await paddock.openLab({ cwd: cli.folder, env: cli.env });
  node = lab.node('meta');
  await lab.up();
});
afterAll(() => cli.close());

test('repeated calls use one worker, and another after it was killed', async () => {
  const others = children();
  const workers = () => children().filter((pid) => !others.includes(pid));
  await shell(':');
  const [worker] = workers();
  expect(await node.exec(['exit', '3'])).toEqual({ exitCode: 3, stdout: '', stderr: '', truncated: false });
  expect(await node.logs({ lines: 1000 })).toContain('Not backgrounding');
  expect((await node.logs({ lines: 2 })).trimEnd().split('\n')).toHaveLength(2);
  await expect(node.logs({ source: 'provision' })).rejects.toMatchObject({ reason: 'log_absent' });
  expect(workers()).toEqual([worker]);
  process.kill(Number(worker), 'SIGKILL');
  await until('the exit of the worker', () => workers().length === 0);
  // The shell that stays as the parent must not match the pattern of `pkill -f`.
  const parent = await shell('cat /proc/$PPID/cmdline # a-pattern');
  expect([parent.includes('paddock-job'), parent.includes('a-pattern')]).toEqual([true, false]);
});

test('exec passes its options and its input', async () => {
  const options = { sudo: true, cwd: '/root', env: { A: "'$b" } };
  expect(await shell('echo "$(id -u) $PWD $A"', options)).toBe("0 /root '$b");
  expect(await node.exec(['pwd'], { cwd: '/root' })).toMatchObject({ exitCode: 125, stdout: '' });
  for (const input of ['', '\né\n', randomBytes(200_000), randomBytes(2 ** 20 + 1)])
    expect(await shell('md5sum', { input })).toContain(createHash('md5').update(input).digest('hex'));
});

test('the call after a change of groups has a new login, and runs once', async () => {
  await shell('echo "drill:x:4321:$SUDO_USER" >>/etc/group', { sudo: true });
  expect(await shell('id -Gn; cat >>once', { input: 'x' })).toContain('drill');
  expect(await shell('cat once')).toBe('x');
});

test('a call that hangs and is aborted disturbs no other', async () => {
  const stop = new AbortController();
  const hanging = shell('touch hangs; sleep 600', { signal: stop.signal }).catch((error) => error.reason);
  const waiting = shell('until [ -e go ]; do sleep 1; done; echo done');
  await shell('until [ -e hangs ]; do sleep 1; done');
  stop.abort();
  expect(await hanging).toBe('interrupted');
  await shell('touch go');
  expect(await waiting).toBe('done');
});

test('calls follow a restore and a stop by another process', async () => {
  await shell('echo saved >mark');
  await cli.check('snapshot save clean');
  for (const flag of ['', ' --no-wait']) {
    await shell('echo later >mark');
    await cli.check(`snapshot restore clean --yes${flag}`);
    expect(await shell('cat mark')).toBe('saved');
  }
  await shell(':');
  await cli.check('stop --force');
  await expect(shell(':')).rejects.toMatchObject({ reason: 'vm_not_running' });
});
