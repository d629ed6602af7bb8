import { expect, test } from 'vitest';
import { frozenFiles } from '../../src/core/copy/model.ts';
import { failure } from '../../src/core/errors/result.ts';
import { destroy } from '../../src/engine/lifecycle/destroy.ts';
import { modelBudgetFile, modelTemplateBytes } from '../fakes/model-templates.ts';
import { cachedUp, labWithTemplate, withTimes } from '../unit/engine/cached-lab.ts';
import { lab, reasonsOf, stateRequest, valueOf } from '../unit/engine/lab.ts';
import { statuses, withSteps } from '../unit/engine/provision/steps-lab.ts';
import { killedLabs } from './model/killed-labs.ts';

const steps = ['name: slow, run: one', 'name: b, hosts: db, run: two'];
const manifest = withSteps(steps);

async function withUnloadableTemplate() {
  const it = await labWithTemplate(manifest);
  it.host.failing.set('load db-1', [failure('saved_memory_unusable', { node: 'db-1', problem: 'x' })]);
  return it;
}

/** Each save evicts the checkpoint before it. */
async function withSmallBudget() {
  const it = lab();
  it.host.files.set(modelBudgetFile, String(modelTemplateBytes));
  return it;
}

test.each([
  { name: 'a build that evicts checkpoints', begin: withSmallBudget },
  { name: 'a miss', begin: async () => lab() },
  { name: 'a hit', begin: () => labWithTemplate(manifest) },
  { name: 'a prefix hit', begin: () => labWithTemplate(withSteps(steps.slice(0, 1))) },
  { name: 'a template that cannot be loaded', begin: withUnloadableTemplate },
])(
  '$name, killed at any point, leaves only whole templates and a lab that up finishes',
  async ({ begin }) => {
    const command = (ports) => cachedUp(withTimes(ports), manifest);
    for await (const { killed, label } of killedLabs(await begin(), command, { stride: 29, minPoints: 50 })) {
      const { host, ports } = killed;
      for (const { directory, record } of valueOf(await ports.templates.list())) {
        // A model host has no base images.
        const names = frozenFiles(record.frozen).filter((name) => name.startsWith('frozen-'));
        expect(
          names.filter((name) => !host.files.has(`${directory}/${name}`)),
          label,
        ).toEqual([]);
      }
      host.failing.clear();
      let result = await cachedUp(ports, manifest);
      // As after any interrupted destroy, the user must finish the deletion of the unusable nodes.
      if (begin === withUnloadableTemplate && reasonsOf(result).includes('destruction_unfinished')) {
        valueOf(await destroy(ports, stateRequest({ deletePersistent: true })));
        result = await cachedUp(ports, manifest);
      }
      expect(result, label).toMatchObject({ value: { status: 'complete' } });
      expect(statuses(valueOf(result)), label).toEqual({ slow: 'done done', b: 'done' });
      expect(
        [...host.vms.values()].map(({ state }) => state),
        label,
      ).toEqual(['running', 'running']);
      expect(new Set(host.steps.runs).size, label).toBe(host.steps.runs.length);
    }
  },
  900_000,
);
