import { describe, expect, test } from 'vitest';
import { publishedSchemas, validateDocumentSchema } from '../../../src/core/report/schemas.ts';
import { describeFieldChange } from '../../../src/core/errors/hints.ts';
import { withOutputs } from '../../../src/core/state/resources.ts';
import { planJson, planText, validateJson, validateText } from '../../../src/ui/plan.ts';
import { converged, planOf, sha256, buildLab, buildNode } from '../core/plan/model-lab.ts';

const lab = buildLab([buildNode('meta', 10), buildNode('node-1', 11)]);
const source = { kind: 'file', path: 'lab.yml', sha256: sha256('lab') };
const commandOptions = { file: 'my lab.yml', home: '/tmp/h' };
const plain = { note: null, probed: null, commandOptions: { file: null, home: null }, color: false };

describe('plan text', () => {
  test('repeats the given options in every suggested command', () => {
    const plan = planOf(lab, null, { source });
    expect(planText(plan, { ...plain, commandOptions })).toContain("next: paddock --home /tmp/h up -f 'my lab.yml'\n");
    expect(planJson(plan, { ...plain, commandOptions }).nodes[0]?.next).toBe(
      "paddock --home /tmp/h up -f 'my lab.yml' meta",
    );
  });

  test('shows the requested accelerator and the last probe result', () => {
    const probed = { accelerator: 'tcg', reason: '/dev/kvm opens but no guest ever finished' };
    const plan = planOf(lab, null);
    expect(planText(plan, plain)).toContain('accelerator: auto, not probed yet');
    expect(planText(plan, { ...plain, probed })).toContain(
      'auto, detected tcg (/dev/kvm opens but no guest ever finished)',
    );
    expect(planJson(plan, { ...plain, probed }).accelerator).toEqual({ asked: 'auto', probed });
  });

  test('lists the data disks of a new node, and says how a missing node gets them back', () => {
    const node = buildNode('db', 12);
    const disks = node.spec.disks.map((disk) => ({ ...disk, persistent: true }));
    const larger = buildLab([...lab.nodes, { ...node, spec: { ...node.spec, disks } }]);
    expect(planText(planOf(larger, null), plain)).toContain('data disk /data, 128GiB, persistent\n');
    expect(planText(planOf(lab, converged(larger)), plain)).toContain('only a node named db reattaches');
  });

  test('says that a suspended node is resumed', () => {
    const state = converged(lab);
    const vm = withOutputs(state.nodes.meta.vm, { power: 'stopped' });
    const meta = { ...state.nodes.meta, vm, process: null, suspended: { tag: 'paddock-suspend' } };
    const plan = planOf(lab, { ...state, nodes: { ...state.nodes, meta } });
    expect(planText(plan, plain)).toContain('resumes the suspended VM');
  });

  test('omits the probe when the manifest selects tcg', () => {
    const plan = planOf({ ...lab, runtime: { ...lab.runtime, accel: 'tcg' } }, null);
    expect(planText(plan, plain)).toContain('accelerator: tcg\n');
  });

  test('reports a running or interrupted operation and where to find details', () => {
    const note = 'recreate (operation o) has not finished, at meta/stop_vm';
    const plan = planOf(lab, converged(lab));
    expect(planText(plan, { ...plain, note })).toContain(`note: ${note}; for details, run paddock recover --dry-run\n`);
    expect(planJson(plan, { ...plain, note }).note).toBe(note);
  });

  test('shows the scope and reports an empty plan', () => {
    const text = planText(planOf(lab, converged(lab), { scope: ['node-1'] }), plain);
    expect(text).toContain('scope:       node-1');
    expect(text).not.toContain('10.10.10.10');
    expect(text.split('\n').slice(-3)).toEqual([
      'note: plan reads only the saved state; to check the VMs, run paddock status',
      '',
      'Plan: nothing to do',
    ]);
  });

  test('suggests one command that stays within the scope', () => {
    const text = planText(planOf(lab, null, { scope: ['meta', 'node-1'] }), plain);
    expect(text.match(/^next: .*/gmu)).toEqual(['next: paddock up meta node-1']);
  });

  test('uses color only on request, without changing the text', () => {
    const plan = planOf(buildLab([buildNode('meta', 10, { spec: { cpus: 9 } })]), converged(lab));
    const colored = planText(plan, { ...plain, color: true });
    expect(colored).toContain('\u001b[31m  - node-1  10.10.10.11  destroy (never by up)\u001b[0m');
    expect(planText(plan, plain)).not.toContain('\u001b');
    expect(colored.replaceAll(/\u001b\[\d+m/g, '')).toBe(planText(plan, plain));
  });

  test('shortens digests and shows a placeholder for absent values', () => {
    expect(describeFieldChange({ path: 'vm_user_data', from: null, to: `sha256:${'ab'.repeat(32)}` })).toBe(
      'vm_user_data none → sha256:abababababab',
    );
    expect(describeFieldChange({ path: 'vm_ports', from: [], to: ['a', 'b'] })).toBe('vm_ports none → a b');
  });
});

describe('a valid manifest', () => {
  const resolved = buildLab(
    [buildNode('meta', 10), buildNode('node-1', 11, { protect: true, spec: { image: 'u24:stable' } })],
    {
      skipped: [{ name: 'ext', address: '10.10.10.50' }],
    },
  );
  const valid = validateJson(resolved, source, [
    { image: 'u24:stable', nodes: ['node-1'], status: 'download', nearest: null },
  ]);

  test('produces a report that matches the schema', () => {
    expect(validateDocumentSchema.parse(valid)).toEqual(valid);
    expect(valid.nodes.map(({ name }) => name)).toEqual(['meta', 'node-1']);
  });

  test('is listed with its missing images', () => {
    expect(validateText(valid).split('\n')).toEqual([
      'lab.yml: valid, 2 nodes',
      '  meta    10.10.10.10      local-mini, 2 cpu, 4GiB memory, 64GiB disk',
      '                           data disk /data, 128GiB',
      '  node-1  10.10.10.11      u24:stable, 2 cpu, 4GiB memory, 64GiB disk, protected',
      '                           data disk /data, 128GiB',
      '  ext     10.10.10.50      skipped',
      'note: image u24:stable (node-1) is not cached; up or recreate will download it for a new node',
    ]);
  });
});

test('both documents have a JSON Schema that forbids extra properties', () => {
  for (const file of ['plan.schema.json', 'validate.schema.json']) {
    expect(publishedSchemas[file]()).toMatchObject({
      type: 'object',
      additionalProperties: false,
      title: expect.stringMatching(/^paddock /),
    });
  }
});
