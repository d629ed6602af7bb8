import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Operation, LabState } from '../../../src/core/state/model.ts';
import { type FailingQemu, installFailingQemu, failureLines } from '../../lab/qemu/failing-qemu.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { archivedOperations } from '../../lab/state/archived-operations.ts';
import type { Finished } from '../../lab/run-command.ts';
import { twoNodes } from '../../lab/two-nodes.ts';

const nodes = ['meta', 'node-1'] as const;

function stepsOf(operation: Operation | null, node: string): readonly string[] {
  const steps = operation?.steps ?? [];
  return steps.filter(({ action }) => action.node === node).map(({ action, state }) => `${action.kind} ${state}`);
}

let lab: Lab;
let qemu: FailingQemu;
let up: Finished;
let failed: LabState;
let closed: Operation;

beforeAll(async () => {
  lab = openLab({ manifest: twoNodes });
  qemu = installFailingQemu(lab);
  up = await lab.run(['up', '--json'], { env: { PATH: qemu.path } });
  failed = lab.state();
  const [only] = archivedOperations(lab.home);
  if (only === undefined) throw new Error('no operation was archived');
  closed = only;
});

afterAll(async () => {
  await lab.close();
});

test('when QEMU exits immediately, the command fails with its last output and starts nothing else', () => {
  expect(up.exit).toBe(1);
  const answer = JSON.parse(up.stdout) as { readonly failures: readonly object[] };
  expect(answer).toMatchObject({ error: 'runtime', reason: 'qemu_exited' });
  expect(answer.failures).toHaveLength(2);
  for (const line of failureLines) expect(up.stdout).toContain(line);
  expect(lab.vms()).toEqual([]);
});

test('the step was recorded as running before QEMU launched', () => {
  for (const node of nodes) {
    expect(stepsOf(qemu.documentAtLaunch(node).operation, node)).toContain('start_vm running');
  }
});

test('the step records the failed command, and later steps stay pending', () => {
  for (const node of nodes) {
    expect(stepsOf(closed, node).slice(-2)).toEqual(['start_vm error', 'set_up_guest pending']);
    const step = closed.steps.find(({ action }) => action.node === node && action.kind === 'start_vm');
    expect(step?.error?.command).toMatchObject({ name: 'qemu-system-x86_64', exitStatus: 3, timedOut: false });
    expect(step?.error?.command?.stderr.split('\n')).toEqual([...failureLines]);
  }
});

test('the results of earlier steps stay in the state', () => {
  for (const node of nodes) {
    const { rootDisk, hostKey, vm } = failed.nodes[node];
    expect(rootDisk).toMatchObject({ state: 'complete', outputs: { virtualSizeBytes: 2 ** 30 } });
    expect(hostKey.outputs['publicKey']).toMatch(/^ssh-ed25519 /u);
    expect(vm).toMatchObject({ state: 'error', error: { reason: 'qemu_exited' } });
    expect(failed.nodes[node]?.sshPort).toBeGreaterThan(1_023);
  }
});

test('destroy removes the partly created nodes', async () => {
  const destroy = await lab.run(['destroy', '--yes', '--json']);
  expect(destroy).toMatchObject({ exit: 0 });
  expect(Object.values(lab.state().nodes).map(({ phase }) => phase)).toEqual(['destroyed', 'destroyed']);
  expect(readdirSync(join(lab.home, 'nodes'))).toEqual([]);
  expect(readdirSync(join(lab.home, 'disks'))).toEqual([]);
  expect(readdirSync(join(lab.home, 'keys')).filter((name) => name.startsWith('host-'))).toEqual([]);
});

test('a second instance gets a new UUID and fails the same way', async () => {
  const first = failed.nodes['meta']?.uuid;
  expect(await lab.run(['up', '--json'], { env: { PATH: qemu.path } })).toMatchObject({ exit: 1 });
  const launched = qemu.documentAtLaunch('meta');
  expect(launched.nodes['meta']).toMatchObject({ phase: 'creating' });
  expect(launched.nodes['meta']?.uuid).not.toBe(first);
  expect(stepsOf(launched.operation, 'meta')).toContain('start_vm running');
  expect(launched.nodes['meta']?.vm).toMatchObject({ state: 'running' });
  const { rootDisk, vm } = lab.state().nodes['meta'];
  expect(vm).toMatchObject({
    state: 'error',
    error: { command: { name: 'qemu-system-x86_64', exitStatus: 3 } },
  });
  expect(rootDisk).toMatchObject({ state: 'complete', outputs: { virtualSizeBytes: 2 ** 30 } });
  expect(await lab.run(['destroy', '--yes', '--json'])).toMatchObject({ exit: 0 });
  expect(lab.state().nodes['meta']?.phase).toBe('destroyed');
  expect(readdirSync(join(lab.home, 'nodes'))).toEqual([]);
});
