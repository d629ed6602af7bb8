import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { diskFacts } from '../../lab/disks/disk-facts.ts';
import { addsThirdHost, type Edit, edits, unedited } from '../../lab/lifecycle/edits.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { snapshotTree } from '../../lab/state/snapshot-tree.ts';
import { sendToAllVms } from '../../lab/qemu/pause-resume.ts';
import { until } from '../../lab/until.ts';

/** The fields of the plan JSON that these tests read. */
interface PlanAnswer {
  readonly control: string;
  readonly envelope: { readonly drift: readonly { readonly path: string }[] };
  readonly nodes: readonly PlannedNode[];
  readonly blocked: readonly { readonly reason: string }[];
}

interface PlannedNode {
  readonly name: string;
  readonly outcome: string;
  readonly specHash: string | null;
  readonly changes: readonly { readonly path: string }[];
}

function write(lab: Lab, edit: Edit): string {
  const file = join(lab.folder, `${edit.name.replaceAll(' ', '-')}.yml`);
  writeFileSync(file, unedited.replace(edit.replace, edit.by));
  return file;
}

async function planOf(lab: Lab, file: string): Promise<PlanAnswer> {
  const plan = await lab.run(['plan', '-f', file, '--json']);
  expect(plan).toMatchObject({ exit: 0, stderr: '' });
  return JSON.parse(plan.stdout) as PlanAnswer;
}

withRealQemu(() => {
  let lab: Lab;
  let settled: PlanAnswer;

  beforeAll(async () => {
    lab = openLab({ manifest: unedited });
    expect(await lab.run(['up', '--json'])).toMatchObject({ exit: 0 });
    // No file may change from here until the last test.
    await sendToAllVms(lab, 'stop');
    settled = await planOf(lab, lab.manifest);
  });

  afterAll(async () => {
    await lab.close();
  });

  test('the unedited manifest has no changes', () => {
    expect(settled.nodes.map(({ name, outcome }) => [name, outcome])).toEqual([
      ['meta', 'unchanged'],
      ['node-1', 'unchanged'],
    ]);
    expect(settled).toMatchObject({ control: 'meta', blocked: [], envelope: { drift: [] } });
  });

  test.each(edits)('plan reports an edit without writing: $name', async (edit) => {
    const file = write(lab, edit);
    const before = snapshotTree(lab.home);
    const plan = await planOf(lab, file);
    expect(snapshotTree(lab.home)).toEqual(before);
    expect(Object.fromEntries(plan.nodes.map(({ name, outcome }) => [name, outcome]))).toEqual(edit.outcomes);
    const changed = [...plan.envelope.drift, ...plan.nodes.flatMap(({ changes }) => changes)].map(({ path }) => path);
    expect([...new Set(changed)]).toEqual(edit.changes);
    expect(plan.blocked.map(({ reason }) => reason)).toEqual(edit.refusal === null ? [] : [edit.refusal.reason]);
    if (edit.refusal !== null) return;
    expect(plan.control).toBe('meta');
    expect(plan.nodes).toEqual(expect.arrayContaining([...settled.nodes]));
  });

  test('plan works with QEMU off PATH on a read-only home and cache', async () => {
    const empty = join(lab.folder, 'empty');
    mkdirSync(empty);
    const readOnly = 'mount --bind "$0" "$0" && mount -o remount,ro,bind "$0" && ! touch "$0/probe" 2>/dev/null';
    const under = ['unshare', process.getuid?.() === 0 ? '-m' : '-rm', 'sh', '-c'];
    const script = `(set -- '${lab.home}' '${lab.cache}'; for f; do sh -c '${readOnly}' "$f" || exit 90; done) && PATH='${empty}' exec "$0" "$@"`;
    const plan = await lab.run(['plan', '--json'], { under: [...under, script] });
    expect(plan).toMatchObject({ exit: 0, stderr: '' });
    expect(JSON.parse(plan.stdout)).toEqual(settled);
  });

  describe('up refuses disallowed edits without changes', () => {
    let before: { readonly vms: unknown; readonly disks: ReturnType<typeof diskFacts> };

    beforeAll(() => {
      before = { vms: lab.vms(), disks: diskFacts(lab) };
      // Three disks and the base image.
      expect(Object.keys(before.disks)).toHaveLength(4);
    });

    const refused = edits.flatMap((edit) => (edit.refusal === null ? [] : [{ ...edit, refusal: edit.refusal }]));
    test.each(refused)('$name: $refusal.reason', async (edit) => {
      const { reason, nodes, next } = edit.refusal;
      const file = write(lab, edit);
      const up = await lab.run(['up', '-f', file, '--json']);
      expect(up.exit).toBe(4);
      const [, verb, ...rest] = next.split(' ');
      const command = verb === 'destroy' ? next : ['paddock', verb, '-f', file, ...rest].join(' ');
      expect(JSON.parse(up.stdout)).toMatchObject({
        error: 'conflict',
        reason,
        nodes,
        left: 'nothing',
        next: [command],
      });
      expect({ vms: lab.vms(), disks: diskFacts(lab) }).toEqual(before);
    });
  });

  test('up starts only the added host, and a concurrent plan does not block', async () => {
    await sendToAllVms(lab, 'cont');
    const before = lab.vms();
    const file = write(lab, addsThirdHost);
    const up = lab.start(['up', '-f', file, '--json']);
    await until('the third node to start', () => up.stderr().includes('node-2: starting QEMU'));
    const meanwhile = await lab.run(['plan', '-f', file, '--json'], { timeoutMs: 20_000 });
    expect(meanwhile.exit).toBe(0);
    expect(up.child.exitCode).toBeNull();
    expect(await up.finished).toMatchObject({ exit: 0 });
    const [third, ...others] = [...lab.vms()].reverse();
    expect(others.reverse()).toEqual(before);
    expect(third?.name).toBe('node-2');
    const answer = JSON.parse(up.stdout()) as {
      readonly steps: readonly { readonly node: string; readonly kind: string }[];
    };
    // The other nodes only receive the new host name.
    const worked = answer.steps.filter(({ kind }) => kind !== 'set_up_guest');
    expect([...new Set(worked.map(({ node }) => node))]).toEqual(['node-2']);
  });
});
