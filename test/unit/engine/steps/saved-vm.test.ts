import { describe, expect, test } from 'vitest';
import { ok } from '../../../../src/core/errors/result.ts';
import { resume, suspend } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { restoreSnapshot } from '../../../../src/operations/snapshot/restore.ts';
import { saveSnapshot } from '../../../../src/operations/snapshot/save.ts';
import { bringUp, lab, oneNode, stateRequest, valueOf } from '../lab.ts';

describe.each([
  ['resume', suspend, resume],
  ['snapshot restore', saveSnapshot, restoreSnapshot],
])('%s', (_name, save, load) => {
  test.each([
    ['kvm', 'new', [{ reason: 'host_cpu_changed', node: 'meta', from: 'old', to: 'new' }]],
    ['kvm', 'old', []],
    ['tcg', 'new', []],
  ])('under %s on the %s CPU has the warnings %j', async (accelerator, cpu, expected) => {
    const { ports } = lab();
    const report = { accelerator, reason: 'test' };
    const on = (identity) => ({
      ...ports,
      hypervisor: {
        ...ports.hypervisor,
        probeAccelerator: async () => ok(report),
        cachedAccelerator: async () => report,
      },
      resources: { ...ports.resources, cpuIdentity: () => identity },
    });
    const request = stateRequest({ name: 's', diskOnly: false, wait: true });
    await bringUp({ ports: on('old') }, oneNode);
    valueOf(await save(on('old'), request));
    expect(valueOf(await load(on(cpu), request)).status).toBe('complete');
    const warnings = ports.seen.map(({ warning }) => warning).filter((each) => each?.reason === 'host_cpu_changed');
    expect(warnings).toEqual(expected);
  });
});
