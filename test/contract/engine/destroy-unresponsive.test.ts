import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { NodeRecord } from '../../../src/core/state/model.ts';
import { allResources } from '../../../src/core/state/resources.ts';
import { type FakeLab, openFakeLab } from '../../crash/fake-lab.ts';
import { killAt } from '../../crash/kill-at.ts';
import { until } from '../../lab/until.ts';
import { isRelease } from '../../setup/sampling.ts';

const manifest = `all:
  vars: { vm_image: local-empty, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10: { nodename: meta, vm_disks: [] }
    10.10.10.11: { nodename: node-1, vm_disks: [{ path: /data, size: 1GiB }] }
`;

interface Answer {
  readonly error: string;
  readonly reason: string;
  readonly message: string;
  readonly next: readonly string[];
}

let it: FakeLab;
const usual = { banner: 'SSH-2.0-fake', kvm: 'refuses' };
const mute = { ...usual, nodes: { 'node-1': { silent: ['monitor', 'probe'] } } };

const run = async (...args: readonly string[]): Promise<{ readonly exit: number | null; readonly answer: Answer }> => {
  const ended = await it.lab.run([...args, '--json'], it);
  return { exit: ended.exit, answer: JSON.parse(ended.stdout) as Answer };
};

function record(): NodeRecord {
  const found = it.lab.state().nodes['node-1'];
  if (found === undefined) throw new Error('no record of node-1');
  return found;
}

/** The recorded files of the node that exist on disk. */
const existingFiles = (): readonly string[] =>
  allResources(record()).flatMap(({ file }) => (file !== null && existsSync(join(it.lab.home, file)) ? [file] : []));
const vmNames = (): readonly string[] => it.lab.vms().map(({ name }) => name);

beforeAll(async () => {
  it = await openFakeLab(manifest);
});

afterAll(async () => {
  await it.close();
});

// The built command waits for the real monitor timeouts. The quick tier covers an unresponsive VM on the model host.
if (isRelease) describe('destroying a node whose process may still be running', unresponsiveNode);

function unresponsiveNode() {
  let files: readonly string[];

  beforeEach(async () => {
    it.fake.tell(usual);
    expect((await run('up')).exit).toBe(0);
    files = existingFiles();
    expect(files.length).toBeGreaterThan(4);
    it.fake.tell(mute);
  });

  const expectNothingDeleted = (): void => {
    expect(existingFiles()).toEqual(files);
    expect(record().phase).toBe('committed');
    expect(allResources(record()).filter(({ state }) => state === 'destroyed')).toEqual([]);
  };

  test('deletes nothing and reports the evidence, then succeeds after stop --force', async () => {
    const refused = await run('destroy', 'node-1', '--yes');
    expect(refused).toMatchObject({ exit: 7, answer: { error: 'integrity', reason: 'stop_unconfirmed' } });
    expect(refused.answer.message).toMatch(
      /its monitor: greeting: no answer.*, and process \d+ with its UUID still exists/u,
    );
    expect(refused.answer.next).toEqual(['paddock stop --force node-1', 'paddock destroy node-1']);
    expectNothingDeleted();
    expect(vmNames()).toEqual(['meta', 'node-1']);
    expect((await run('stop', '--force', 'node-1')).exit).toBe(0);
    expect(vmNames()).toEqual(['meta']);
    expectNothingDeleted();
    expect((await run('destroy', 'node-1', '--yes')).exit).toBe(0);
    expect(existingFiles()).toEqual([]);
    expect(record().phase).toBe('destroyed');
  });

  test('partially destroys the lab and finishes after the process exits', async () => {
    const whole = await run('destroy', '--yes');
    expect(whole).toMatchObject({ exit: 5, answer: { error: 'partial' } });
    expect(whole.answer.next).toContain('paddock destroy node-1');
    expect(it.lab.state().nodes['meta']?.phase).toBe('destroyed');
    expectNothingDeleted();
    process.kill(it.lab.vms().find(({ name }) => name === 'node-1')?.pid ?? 0, 'SIGKILL');
    await until('the process to end', () => !vmNames().includes('node-1'));
    expect((await run('destroy', 'node-1', '--yes')).exit).toBe(0);
    expect(existingFiles()).toEqual([]);
    expect(it.lab.state().lab).toBeNull();
  });
}

test('failed resources are torn down', async () => {
  it.fake.tell({ ...usual, nodes: { 'node-1': { dieAtOnce: { status: 1, stderr: 'qemu: no\n' } } } });
  const up = await run('up');
  expect(up).toMatchObject({ exit: 5, answer: { reason: 'qemu_exited' } });
  expect(up.answer.next).toContain('paddock up node-1');
  expect(record().vm.state).toBe('error');
  it.fake.tell(usual);
  expect((await run('destroy', 'node-1', '--yes')).exit).toBe(0);
  expect(existingFiles()).toEqual([]);
  expect(allResources(record()).filter(({ state }) => state !== 'destroyed')).toEqual([]);
});

test('resources left by a killed command are torn down', async () => {
  const killed = it.lab.start(['up', 'node-1'], it);
  expect(await killAt(killed, { state: join(it.lab.home, 'state'), commits: 12, afterMs: 0 })).toBe(true);
  expect(record().phase).toBe('creating');
  expect((await run('destroy', 'node-1', '--yes')).exit).toBe(0);
  expect(existingFiles()).toEqual([]);
  expect(allResources(record()).filter(({ state }) => state !== 'destroyed')).toEqual([]);
  expect(vmNames()).toEqual(['meta']);
});
