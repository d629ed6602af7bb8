/** @module-tag root */
import { spawn } from 'node:child_process';
import { mkdirSync, readFileSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import type { RecoverReport } from '../../../src/core/report/reports.ts';
import type { ProcessIdentity } from '../../../src/core/state/process-identity.ts';
import { buildCrashCli } from '../../crash/crash-build.ts';
import { interrupt, type Interruption } from '../../lab/processes/interrupt.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { startUnrelatedProcess, type UnrelatedProcess } from '../../lab/processes/unrelated-process.ts';
import { oneNode } from '../../lab/two-nodes.ts';
import { until } from '../../lab/until.ts';

const otherUuid = '99999999-0000-4000-8000-000000000001';
/** A QEMU with no guest and a different UUID. */
const otherQemu = ['qemu-system-x86_64', '-M', 'none', '-display', 'none', '-nodefaults', '-S', '-uuid', otherUuid];

let lab: Lab;
/** The lab's killed QEMU process. */
let gone: Pick<ProcessIdentity, 'pid' | 'startTime'> = { pid: 0, startTime: null };
let strangers: UnrelatedProcess[] = [];
const trace = (): string => join(lab.folder, 'trace');
const pidOf = (): number => lab.vms()[0]?.pid ?? 0;
const startsVm: Interruption = { step: 'start_vm', state: 'running' };

/** Runs a command and asserts that it sent no signals, except signal 0 to check for a process. */
async function run(words: readonly string[], env: NodeJS.ProcessEnv = {}, before: readonly string[] = []) {
  rmSync(trace(), { force: true });
  const calls = 'trace=kill,tkill,tgkill,pidfd_send_signal,connect,execve';
  const under = [...before, 'strace', '-f', '--seccomp-bpf', '-qq', '-e', calls, '-o', trace()];
  const finished = await lab.run([...words, '--json'], { under, env });
  const told = readFileSync(trace(), 'utf8').split('\n');
  expect(
    told.filter((line) => /\b(?:kill|tkill|tgkill|pidfd_send_signal)\(.*SIG/u.test(line) && !line.includes('+++')),
  ).toEqual([]);
  return { ...finished, answer: JSON.parse(finished.stdout) as unknown, trace: told };
}

/** The recovery verdict and evidence for the only open step. */
async function recovered(interruption: Interruption, env: NodeJS.ProcessEnv = {}, before: readonly string[] = []) {
  interrupt(lab, interruption);
  const { exit, answer } = await run(['recover', '--dry-run'], env, before);
  expect(exit).toBe(0);
  const [step] = (answer as RecoverReport).operations[0]?.steps ?? [];
  return { verdict: step?.verdict, seen: step?.evidence.seen };
}

/** The recorded identity of the dead QEMU, with its pid reused by this program. */
const takenBy = (words: readonly string[]): Partial<ProcessIdentity> => {
  const stranger = startUnrelatedProcess(words);
  strangers.push(stranger);
  return { ...gone, pid: stranger.pid };
};

beforeAll(() => {
  lab = openLab({ manifest: oneNode });
});

afterEach(() => {
  expect(strangers.map((each) => each.isAlive())).toEqual(strangers.map(() => true));
  for (const each of strangers) each.end();
  strangers = [];
});

afterAll(async () => {
  await lab.close();
});

test('up adopts a VM that was launched but never resumed, and keeps its process', async () => {
  const crash = { script: (await buildCrashCli()).path, env: { PADDOCK_CRASH_AT: 'before hypervisor.cont' } };
  expect((await lab.run('up', crash)).signal).toBe('SIGKILL');
  const pid = pidOf();
  expect((await lab.run(['status'])).stdout.replaceAll(/\n +/gu, ' ')).toContain(
    'was launched but has not booted. To continue, run up',
  );
  const { exit, answer } = await run(['recover']);
  expect(exit).toBe(0);
  const [step] = (answer as RecoverReport).operations[0]?.steps ?? [];
  expect(step).toMatchObject({ kind: 'start_vm', verdict: 'adopt', evidence: { seen: { paused: true, pid } } });
  const up = await lab.run(['up', '--json']);
  expect(up.exit, up.stderr).toBe(0);
  expect(pidOf()).toBe(pid);
  expect(await lab.run(['exec', 'meta', '--', 'hostname'])).toMatchObject({ exit: 0, stdout: 'meta\n' });
});

test('a step that was only claimed is marked lost without probing', async () => {
  interrupt(lab, { ...startsVm, state: 'claimed' });
  const { answer, trace: calls } = await run(['recover']);
  expect((answer as RecoverReport).operations[0]?.steps[0]).toMatchObject({ verdict: 'lost' });
  expect(calls.filter((line) => /connect\(.*\.(?:qmp|probe)|execve\(.*qemu/u.test(line))).toEqual([]);
});

test('a VM with unreachable monitors is inconclusive from another pid namespace, and nothing changes', async () => {
  const elsewhere = join(lab.folder, 'elsewhere');
  mkdirSync(elsewhere, { mode: 0o700 });
  const inside = ['unshare', '-p', '-f', '--mount-proc'];
  const env = { XDG_RUNTIME_DIR: elsewhere };
  const seen = await recovered(startsVm, env, inside);
  expect(seen).toMatchObject({ verdict: 'manual', seen: { why: 'identity_unverifiable' } });
  const pid = pidOf();
  for (const words of [['recover'], ['up'], ['stop', '--force'], ['destroy', '--yes']]) {
    const refused = await run(words, env, inside);
    expect([refused.exit, words]).toEqual([7, words]);
  }
  expect(pidOf()).toBe(pid);
  // Without state, the VM must not be adopted as stopped, and the suggested commands must not form a loop.
  const state = join(lab.home, 'state');
  renameSync(state, join(lab.folder, 'state'));
  for (const words of [['up'], ['recover', '--adopt', '--yes'], ['stop', 'meta'], ['purge', '--yes']]) {
    const refused = await run(words, env, inside);
    expect([refused.exit, words], refused.stderr).toEqual([7, words]);
    expect(refused.stdout, words[0]).toContain('the root disk is locked');
    expect(refused.stdout, words[0]).not.toContain('paddock recover');
  }
  rmSync(state, { recursive: true, force: true });
  renameSync(join(lab.folder, 'state'), state);
  // Reachable monitors show that the VM is running, but its process still cannot be identified.
  const answered = await recovered(startsVm, {}, inside);
  expect(answered).toMatchObject({ verdict: 'manual', seen: { kind: 'running', qmp: 'ours' } });
});

test('a VM with an unresponsive monitor is signaled only on request', async () => {
  const pid = pidOf();
  process.kill(pid, 'SIGSTOP');
  const seen = await recovered(startsVm);
  expect(seen).toMatchObject({ verdict: 'adopt', seen: { kind: 'running', qmp: 'silent', process: 'ours', pid } });
  expect((await run(['recover'])).exit).toBe(0);
  const refused = await run(['stop']);
  expect(refused).toMatchObject({ exit: 7, answer: { reason: 'stop_unconfirmed' } });
  expect(refused.stdout).toContain('paddock stop --force meta');
  expect(pidOf()).toBe(pid);
  process.kill(pid, 'SIGCONT');
  // Only `stop` can finish an interrupted stop.
  expect(await recovered({ step: 'stop_vm', state: 'running' })).toMatchObject({ verdict: 'retry' });
  expect(await run(['start'])).toMatchObject({ exit: 4, answer: { reason: 'operation_interrupted' } });
  gone = { pid, startTime: lab.vms()[0]?.startTime ?? null };
  process.kill(pid, 'SIGKILL');
  await until('QEMU to end', () => lab.vms().length === 0);
  // `stop` would signal a service that has not yet noticed the exit.
  const runtimeFiles = () => readdirSync(join(lab.folder, 'run'), { recursive: true, encoding: 'utf8' });
  await until('the service to exit', () => !runtimeFiles().some((name) => name.endsWith('service.ctl')));
});

test('an exited QEMU is marked lost', async () => {
  expect(await recovered(startsVm)).toMatchObject({ verdict: 'lost', seen: { kind: 'not_running' } });
});

test('a zombie counts as exited', async () => {
  // The parent execs a program that never reaps its child.
  const parent = spawn('sh', ['-c', 'sleep 0 & exec sleep 1000'], { stdio: 'ignore' });
  const children = `/proc/${parent.pid}/task/${parent.pid}/children`;
  await until('a zombie', () => isZombie(Number(readFileSync(children, 'utf8'))));
  const pid = Number(readFileSync(children, 'utf8'));
  const startTime = statOf(pid)[19] ?? '';
  const seen = await recovered({ ...startsVm, process: { pid, startTime } });
  parent.kill('SIGKILL');
  expect(seen).toMatchObject({ verdict: 'lost', seen: { kind: 'not_running', process: 'zombie' } });
});

test.each([
  ['a sleep that leads a process group', ['sleep', '1000']],
  ['the same program, which runs the VM of another home', otherQemu],
])('the pid was reused by %s', async (_, words) => {
  const process = takenBy(words);
  expect(await recovered({ ...startsVm, process })).toMatchObject({
    verdict: 'lost',
    seen: { process: 'reused' },
  });
  expect((await run(['stop', '--force'])).exit).toBe(0);
});

test('the recorded pid is 1', async () => {
  expect(await recovered({ ...startsVm, process: { pid: 1 } })).toMatchObject({
    verdict: 'lost',
    seen: { process: 'reused' },
  });
  expect((await run(['stop', '--force'])).exit).toBe(0);
  // Pid 1 is not the lab's VM even if the start time matches, so the result is inconclusive.
  interrupt(lab, { ...startsVm, process: { pid: 1, startTime: statOf(1)[19] ?? '' } });
  expect((await run(['stop', '--force'])).exit).toBe(7);
  expect((await run(['destroy', '--yes'])).exit).toBe(7);
});

test('a VM with another UUID on the same sockets is left running', async () => {
  const sockets = socketsOf();
  const listening = sockets.flatMap((path, index) => [
    ...['-chardev', `socket,id=m${index},path=${path},server=on,wait=off`, '-mon', `chardev=m${index},mode=control`],
  ]);
  const process = takenBy([...otherQemu, ...listening]);
  await until('its sockets', () => sockets.every(isListening));
  expect(await recovered({ ...startsVm, process })).toMatchObject({
    verdict: 'manual',
    seen: { why: 'conflicting_evidence', qmp: 'other_uuid' },
  });
  for (const words of [['recover'], ['up'], ['stop', '--force'], ['destroy', '--yes']]) {
    const refused = await run(words);
    expect([refused.exit, words]).toEqual([7, words]);
  }
});

test('the lab comes up again after the user resolves the operation', async () => {
  for (const path of socketsOf()) rmSync(path, { force: true });
  expect((await run(['recover', '--accept', 'metta'])).exit).toBe(2);
  expect((await run(['recover', '--accept', 'meta'])).exit).toBe(0);
  const up = await lab.run(['up', '--json']);
  expect(up.exit, up.stderr).toBe(0);
  expect(lab.vms()).toHaveLength(1);
});

function socketsOf(): readonly string[] {
  const folder = join(lab.folder, 'run', 'paddock');
  const [name = ''] = readdirSync(folder);
  const uuid = lab.state().nodes['meta']?.uuid ?? '';
  return ['qmp', 'probe'].map((kind) => join(folder, name, `${uuid.slice(0, 8)}.${kind}`));
}

/** A socket file outlives its process, so check the listening flag in the fourth field. See unix(7). */
function isListening(path: string): boolean {
  const lines = readFileSync('/proc/net/unix', 'utf8').split('\n');
  return lines.some((line) => line.endsWith(` ${path}`) && line.split(' ')[3] === '00010000');
}

function isZombie(pid: number): boolean {
  return pid > 0 && statOf(pid)[0] === 'Z';
}

/** Fields after the name of the program, from the state on. */
function statOf(pid: number): readonly string[] {
  return readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)?.split(' ') ?? [];
}
