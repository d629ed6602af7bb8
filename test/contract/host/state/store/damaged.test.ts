import stringify from 'fast-json-stable-stringify';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import type { StatusReport } from '../../../../../src/core/report/reports.ts';
import { stateFormat } from '../../../../../src/core/migrations/state.ts';
import type { LabState } from '../../../../../src/core/state/model.ts';
import { type StoredState, toStored } from '../../../../../src/core/state/stored-format.ts';
import { type FakeLab, openFakeLab } from '../../../../crash/fake-lab.ts';
import { parseState } from '../../../../lab/state/parse-state.ts';
import { releaseTest, sampleRows } from '../../../../setup/tiers.ts';

const manifest = `all:
  vars: { vm_image: local-empty, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10: { nodename: meta, vm_disks: [{ path: /data, size: 1GiB, persistent: true }] }
    10.10.10.11: { nodename: node-1, vm_disks: [] }
`;

/** Ways to corrupt the newest state file, each with its expected message. */
const damages: { readonly [name: string]: readonly [damage: (text: string) => string, problem: string] } = {
  '0 bytes': [() => '', 'is not a JSON object'],
  half: [(text) => text.slice(0, text.length / 2), 'is not a JSON object'],
  NULs: [(text) => '\0'.repeat(text.length), 'is not a JSON object'],
  'wrong types': [
    (text) => withChecksum(text.replace(/"epoch":\d+/u, '"epoch":"one"')),
    'state.fence.epoch: is not a whole number',
  ],
  'an unknown field': [
    (text) => withChecksum(text.replace('"events":', '"eventz":[],"events":')),
    'state: has the unknown field "eventz"',
  ],
  ['__proto__']: [
    (text) => withChecksum(text.replace('"events":', '"__proto__":{"version":1},"events":')),
    'state: has the unknown field "__proto__"',
  ],
  'empty object': [() => '{}', 'has no checksum'],
  'a wrong checksum': [
    (text) => text.replace(/"checksum":"(.)/u, (_, first) => `"checksum":"${first === '0' ? '1' : '0'}`),
    'the checksum does not match',
  ],
};

/** Recomputes the checksum so that a later check has to detect the corruption. */
function withChecksum(text: string): string {
  const json = `{${text.trimEnd().replace(/^\{(?:"checksum":"[0-9a-f]*",)?/u, '')}`;
  return `{"checksum":"${createHash('sha256').update(json).digest('hex')}",${json.slice(1)}\n`;
}

/** The file that 0.1.0 would have written. */
function inSchema1({ replacements: _, nodes, deployment, ...rest }: StoredState): string {
  const older = {
    ...rest,
    schema: 1,
    deployment: deployment === null ? null : without(deployment, 'controlKey'),
    nodes: Object.fromEntries(
      Object.entries(nodes).map(([name, node]) => [
        name,
        { ...without(node, 'madeFor'), guest: node.guest && without(without(node.guest, 'stages'), 'controlKey') },
      ]),
    ),
  };
  return withChecksum(stringify(without(older, 'checksum')));
}

function without(value: object, key: string): object {
  return Object.fromEntries(Object.entries(value).filter(([name]) => name !== key));
}

let fakeLab: FakeLab;

function stateFiles(): readonly string[] {
  const directory = join(fakeLab.lab.home, 'state');
  return readdirSync(directory)
    .filter((name) => /^\d+\.json$/u.test(name))
    .sort()
    .map((name) => join(directory, name));
}

function newestDocument(): LabState {
  return parseState(readFileSync(stateFiles().at(-1) ?? '', 'utf8'));
}

const run = (...args: string[]) => fakeLab.lab.run(args, fakeLab);

async function statusOf(): Promise<StatusReport> {
  const answer = await run('status', '--json');
  expect(answer.exit, answer.stderr).toBe(0);
  return JSON.parse(answer.stdout) as StatusReport;
}

beforeAll(async () => {
  fakeLab = await openFakeLab(manifest);
});

afterAll(() => fakeLab.close());

beforeEach(async () => {
  const up = await run('up');
  expect(up.exit, up.stderr).toBe(0);
});

test.each(sampleRows(8, Object.entries(damages)))(
  'state with %s is reported and blocks changes, and adoption resumes from the last good version',
  async (_, [damage, problem]) => {
    const before = await statusOf();
    const vms = fakeLab.lab.vms();
    const newest = stateFiles().at(-1) ?? '';
    writeFileSync(newest, damage(readFileSync(newest, 'utf8')));
    const bytes = stateFiles().map((file) => readFileSync(file, 'utf8'));
    const refused = await run('up', '--json');
    expect(refused.exit).toBe(7);
    expect(JSON.parse(refused.stdout)).toMatchObject({ reason: 'state_damaged', left: 'nothing' });
    expect(refused.stderr).toContain(newest);
    expect(refused.stderr).toContain(problem);
    const shown = await statusOf();
    expect(shown.note).toContain(newest);
    expect(shown.nodes.map(({ name, pid }) => [name, pid])).toEqual(before.nodes.map(({ name, pid }) => [name, pid]));
    expect(await run('exec', 'meta', '--', 'true')).toMatchObject({ exit: 0 });
    expect(stateFiles().map((file) => readFileSync(file, 'utf8'))).toEqual(bytes);
    // A non-interactive run without --yes counts as declined.
    expect((await run('recover', '--adopt')).exit).toBe(2);
    expect((await run('recover', '--adopt', '--yes')).exit).toBe(0);
    expect((await statusOf()).nodes.map(({ name, recorded, observed }) => [name, recorded, observed])).toEqual([
      ['meta', 'running', 'running'],
      ['node-1', 'running', 'running'],
    ]);
    expect(fakeLab.lab.vms()).toEqual(vms);
  },
);

releaseTest('recovers a lab and its disks without any state file and without stopping its VMs', async () => {
  const before = newestDocument();
  const vms = fakeLab.lab.vms();
  for (const file of stateFiles()) writeFileSync(file, '{}');
  expect((await run('up')).exit).toBe(7);
  expect((await statusOf()).note).toContain("using each node's node.json");
  expect(await run('exec', 'meta', '--', 'true')).toMatchObject({ exit: 0 });
  const adopted = await run('recover', '--adopt', '--yes', '--json');
  expect(adopted.exit, adopted.stderr).toBe(0);
  expect(JSON.parse(adopted.stdout)).toMatchObject({ adopted: [{ name: 'meta' }, { name: 'node-1' }] });
  const after = newestDocument();
  expect(after.lab?.id).toBe(before.lab?.id);
  expect(after.lab?.control).toBe(before.lab?.control);
  for (const name of ['meta', 'node-1']) {
    const { uuid, spec, sshPort, process, image, labSettings } = before.nodes[name] ?? {};
    expect(after.nodes[name]).toMatchObject({ uuid, spec, sshPort, process, image, labSettings, phase: 'committed' });
  }
  const up = await run('up', '--json');
  expect(up.exit, up.stderr).toBe(0);
  expect(fakeLab.lab.vms()).toEqual(vms);
});

test.each([
  ['damaged', () => '{}'],
  [
    'of a newer program',
    (text: string) =>
      text.replace(/"schema":\d+/u, '"schema":999').replace(/"writtenBy":"[^"]*"/u, '"writtenBy":"9.9.9"'),
  ],
])('with every state file %s, VMs can be stopped and the state is unchanged', async (what, damage) => {
  const whole = stateFiles().map((file) => [file, readFileSync(file, 'utf8')] as const);
  for (const [file, text] of whole) writeFileSync(file, damage(text));
  const bytes = stateFiles().map((file) => readFileSync(file, 'utf8'));
  const refused = await run('up');
  expect(refused.exit).toBe(7);
  if (what !== 'damaged') expect(refused.stderr).toContain('9.9.9');
  if (what !== 'damaged') expect((await statusOf()).note).toContain('cannot be used');
  if (what !== 'damaged') {
    const adopting = await run('recover', '--adopt', '--yes', '--json');
    expect(adopting.exit).toBe(7);
    expect(JSON.parse(adopting.stdout)).toMatchObject({ reason: 'state_newer_schema', next: ['paddock status'] });
    expect(adopting.stderr).toContain('Use paddock 9.9.9 or newer');
  }
  const stopped = await run('stop', '--json');
  expect(stopped.exit, stopped.stderr).toBe(0);
  expect(JSON.parse(stopped.stdout)).toMatchObject({
    status: 'complete',
    nodes: [{ state: 'stopped' }, { state: 'stopped' }],
  });
  expect(fakeLab.lab.vms()).toEqual([]);
  expect(stateFiles().map((file) => readFileSync(file, 'utf8'))).toEqual(bytes);
  for (const [file, text] of whole) writeFileSync(file, text);
});

test('reads an older state format unchanged, and upgrades it with a notice on the first write', async () => {
  const newest = stateFiles().at(-1) ?? '';
  writeFileSync(newest, inSchema1(toStored(newestDocument())));
  const bytes = readFileSync(newest, 'utf8');
  const vms = fakeLab.lab.vms();
  expect((await statusOf()).nodes.map(({ observed }) => observed)).toEqual(['running', 'running']);
  expect([stateFiles().at(-1), readFileSync(newest, 'utf8')]).toEqual([newest, bytes]);
  const up = await run('up');
  expect(up.exit, up.stderr).toBe(0);
  const kept = newest.replace('.json', '.schema-1.json');
  expect(up.stderr).toContain(`The original is saved in ${kept}`);
  expect(readFileSync(kept, 'utf8')).toBe(bytes);
  expect(newestDocument()).toMatchObject({ schema: stateFormat.current, operation: null });
  expect(newestDocument().events.filter(({ kind }) => kind === 'state.upgraded')).toHaveLength(1);
  expect(fakeLab.lab.vms()).toEqual(vms);
});

releaseTest('restoring older state creates no duplicates, and adoption recovers newer resources', async () => {
  const kept = newestDocument();
  const whole = stateFiles().map((file) => [file, readFileSync(file, 'utf8')] as const);
  expect((await run('destroy', '--yes')).exit).toBe(0);
  expect((await run('up')).exit).toBe(0);
  const vms = fakeLab.lab.vms();
  const uuids = vms.map(({ uuid }) => uuid);
  for (const file of stateFiles()) rmSync(file);
  for (const [file, text] of whole) writeFileSync(file, text);
  expect(uuids).not.toContain(kept.nodes['meta']?.uuid);
  expect((await statusOf()).unregistered.map(({ made }) => made?.uuid)).toEqual(uuids);
  const adopted = await run('recover', '--adopt', '--yes');
  expect(adopted.exit, adopted.stderr).toBe(0);
  expect((await statusOf()).unregistered).toEqual([]);
  const up = await run('up');
  expect(up.exit, up.stderr).toBe(0);
  expect(fakeLab.lab.vms()).toEqual(vms);
});
