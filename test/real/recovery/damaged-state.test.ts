import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { StatusReport } from '../../../src/core/report/reports.ts';
import type { LabState } from '../../../src/core/state/model.ts';
import { diskStats } from '../../lab/disks/disk-stats.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { expectSentinels, writeSentinels } from '../../lab/disks/sentinels.ts';
import { writeState } from '../../lab/state/write-state.ts';

const names = ['meta', 'node-1'];
const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta, vm_protect: true, vm_disks: [{ path: /data, size: 64MiB, persistent: true }] }
    10.10.10.11: { nodename: node-1 }
`;
const marked = { node: 'meta', paths: ['/data'] };

let lab: Lab;

const state = (): string => join(lab.home, 'state');
const stateFiles = () =>
  readdirSync(state())
    .sort()
    .map((name) => [join(state(), name), readFileSync(join(state(), name), 'utf8')] as const);
const damageNewest = (damage: (text: string) => string): void => {
  const [file, text] = stateFiles().at(-1) ?? ['', ''];
  writeFileSync(file, damage(text));
};
const damageAll = (text: string): void => {
  for (const [file] of stateFiles()) writeFileSync(file, text);
};
const status = async () => (await lab.json('status')) as StatusReport;

/** Asserts that mutations fail with the cause, and that the VMs are unchanged and reachable. */
async function expectHarmless(named: string): Promise<void> {
  const [vms, disks, before] = [lab.vms(), diskStats(lab), stateFiles()];
  for (const line of ['up', 'destroy --yes', 'recreate node-1 --yes', 'start']) {
    const refused = await lab.runJson(line);
    expect([refused.exit, line], refused.stderr).toEqual([7, line]);
    expect(refused.json).toMatchObject({ error: 'integrity', left: 'nothing' });
    expect(refused.stderr, line).toContain(named);
  }
  const { nodes } = await status();
  expect(nodes.map(({ name, observed }) => [name, observed])).toEqual(names.map((name) => [name, 'running']));
  await expectEntered();
  expect((await lab.runJson('recover --adopt --dry-run')).exit).toBe(0);
  const unasked = await lab.runJson('recover --adopt');
  expect(unasked).toMatchObject({ exit: 2, json: { reason: 'confirmation_required' } });
  expect(unasked.stderr).toContain('changes only the state');
  expect([lab.vms(), [...diskStats(lab).keys()], stateFiles()]).toEqual([vms, [...disks.keys()], before]);
}

async function expectEntered(): Promise<void> {
  expect(await lab.run('exec node-1 -- hostname')).toMatchObject({ exit: 0, stdout: 'node-1\n' });
}

/** Asserts that the state is restored with each node's applied spec, and that `up` has no work. */
async function expectRecovered(before: LabState): Promise<void> {
  const vms = lab.vms();
  await lab.json('recover --adopt --yes');
  const { lab: labRecord, nodes } = lab.state();
  expect(labRecord?.applied).toEqual(before.lab?.applied);
  expect(labRecord?.id).toBe(before.lab?.id);
  expect(labRecord?.controlKey).toBe(before.lab?.controlKey);
  expect(nodes['meta']).toMatchObject({ uuid: before.nodes['meta']?.uuid, process: before.nodes['meta']?.process });
  expect(await lab.runJson('destroy meta --yes')).toMatchObject({ exit: 4, json: { reason: 'node_protected' } });
  await lab.json('up');
  expect(lab.vms()).toEqual(vms);
  await expectSentinels(lab, marked);
}

beforeAll(async () => {
  lab = openLab({ manifest });
  await lab.json('up');
  await writeSentinels(lab, marked);
});

afterAll(async () => {
  await lab.close();
});

test('a truncated latest state is reported and preserved, and the lab can be recovered', async () => {
  const before = lab.state();
  damageNewest((text) => text.slice(0, text.length / 2));
  await expectHarmless(stateFiles().at(-1)?.[0] ?? '');
  await expectRecovered(before);
});

test('recovers when every state version is {} and one node directory is missing', async () => {
  const before = lab.state();
  damageAll('{}');
  await expectHarmless(stateFiles().at(-1)?.[0] ?? '');
  const folder = join(lab.home, before.nodes['node-1']?.folder ?? '');
  renameSync(folder, join(lab.folder, 'away'));
  for (const [file] of stateFiles()) rmSync(file);
  const pid = lab.vms().find(({ name }) => name === 'node-1')?.pid;
  expect((await status()).unregistered).toMatchObject([
    { made: { name: 'meta' } },
    { folder: null, made: { name: 'node-1', uuid: before.nodes['node-1']?.uuid }, pids: [pid] },
  ]);
  for (const line of ['up', 'destroy --yes', 'purge --yes']) {
    expect(await lab.runJson(line)).toMatchObject({ exit: 7, json: { reason: 'unregistered_nodes' } });
  }
  renameSync(join(lab.folder, 'away'), folder);
  await expectRecovered(before);
});

test('state from another lab is reported, and this lab can be stopped and recovered', async () => {
  const before = lab.state();
  const others = [before.lab?.id, ...Object.values(before.nodes).map(({ uuid }) => uuid)];
  writeState(lab, (labState) => {
    const text = others.reduce(
      (all, uuid, index) => all.replaceAll((uuid ?? '').slice(0, 8), `eeeeeee${index}`),
      JSON.stringify(labState),
    );
    return JSON.parse(text) as LabState;
  });
  await expectHarmless(`nodes/${before.nodes['meta']?.folder.slice('nodes/'.length) ?? ''}`);
  const untouched = stateFiles();
  expect(await lab.json('stop node-1')).toMatchObject({ nodes: [{ name: 'node-1', state: 'stopped' }] });
  expect([lab.vms().map(({ name }) => name), stateFiles()]).toEqual([['meta'], untouched]);
  await lab.json('recover --adopt --yes');
  await lab.json('up');
  expect(lab.state().lab?.id).toBe(before.lab?.id);
  await expectSentinels(lab, marked);
});

test('state from a newer version is not modified, but the VMs can be accessed and stopped', async () => {
  const files = stateFiles();
  damageNewest((text) =>
    text.replace(/"schema":\d+/u, '"schema":999').replace(/"writtenBy":"[^"]*"/u, '"writtenBy":"9.9.9"'),
  );
  const before = stateFiles();
  for (const line of ['up', 'destroy --yes', 'recover --adopt --yes']) {
    const refused = await lab.runJson(line);
    expect(refused).toMatchObject({ exit: 7, json: { reason: 'state_newer_schema' } });
    expect(refused.stderr).toContain('9.9.9');
  }
  await expectEntered();
  await lab.json('stop node-1');
  expect([lab.vms().map(({ name }) => name), stateFiles()]).toEqual([['meta'], before]);
  for (const [file, text] of files) writeFileSync(file, text);
  await lab.json('up');
  await expectSentinels(lab, marked);
});
