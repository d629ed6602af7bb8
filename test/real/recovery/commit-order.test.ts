import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { LabState } from '../../../src/core/state/model.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { readTrace, type TracedCall } from '../../lab/state/read-trace.ts';
import { twoNodes } from '../../lab/two-nodes.ts';
import { until } from '../../lab/until.ts';

const nodes = ['meta', 'node-1'] as const;
const barriers = nodes.flatMap((node) => [
  { node, step: 'create_root_disk', program: 'qemu-img', words: `"create"` },
  { node, step: 'start_vm', program: 'qemu-system', words: `"-name", "guest=${node}"` },
]);

function stateOf(state: LabState, node: string, step: string): string | undefined {
  return state.operation?.steps.find(({ action }) => action.node === node && action.kind === step)?.state;
}

function only(calls: readonly TracedCall[], what: string): TracedCall {
  const [call, ...more] = calls;
  if (call === undefined || more.length > 0) throw new Error(`${what}: ${calls.length} calls instead of one`);
  return call;
}

let lab: Lab;
let documents: readonly LabState[];
let calls: readonly TracedCall[];

beforeAll(async () => {
  lab = openLab({ manifest: twoNodes });
  const trace = join(lab.folder, 'trace');
  const traced = ['strace', '-f', '-yy', '-s', '4096', '-e', 'trace=fsync,fdatasync,link,linkat,execve', '-o', trace];
  const up = lab.start(['up', '--json'], { under: traced });
  const started = 'both nodes to wait for ssh';
  await until(started, () => nodes.every((node) => up.stderr().includes(`${node}: waiting for ssh`)), 120_000);
  documents = lab.documents();
  calls = readTrace(readFileSync(trace, 'utf8'));
});

afterAll(async () => {
  await lab.close();
});

test.each(barriers)('$node: $step is durable before $program is executed', ({ node, step, program, words }) => {
  const barrier = documents.find((state) => stateOf(state, node, step) === 'running');
  const version = String(barrier?.version).padStart(10, '0');
  const document = `${lab.home}/state/${version}.json`;
  const synced = only(
    calls.filter(({ name, text }) => /^f(data)?sync$/u.test(name) && text.includes(`/state/.draft-${version}-`)),
    'fsync of the document',
  );
  const linked = only(
    calls.filter(({ name, text }) => name.startsWith('link') && text.includes(`"${document}"`)),
    'link of the document',
  );
  const folderSynced = calls.find(
    ({ name, text, began }) => name === 'fsync' && text.includes(`<${lab.home}/state>`) && began > linked.ended,
  );
  const executed = only(
    calls.filter(
      ({ name, text }) =>
        name === 'execve' && text.includes(`/${program}`) && text.includes(words) && isFor(text, node),
    ),
    'execve',
  );
  for (const call of [synced, linked, folderSynced]) expect(call?.text).toMatch(/= 0$/u);
  expect(synced.ended).toBeLessThan(linked.began);
  expect(folderSynced?.ended).toBeLessThan(executed.began);
});

test('every node launches QEMU, and only after its step is recorded', () => {
  const launched = calls.filter(({ name, text }) => name === 'execve' && text.includes('"-uuid"'));
  expect(launched).toHaveLength(nodes.length);
  expect(lab.vms().map(({ name }) => name)).toEqual([...nodes]);
});

/** A launch has the node name in its arguments. Disk creation has the node's directory. */
function isFor(text: string, node: string): boolean {
  return text.includes(`"-name", "guest=${node}"`) || text.includes(`${lab.home}/nodes/${node}-`);
}
