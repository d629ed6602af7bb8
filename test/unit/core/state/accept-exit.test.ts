import { expect, test } from 'vitest';
import { acceptVmExit } from '../../../../src/core/state/operations.ts';
import { updateNode } from '../../../../src/core/state/nodes.ts';
import { fakeIdentity } from '../../../fakes/fake-processes.ts';
import { at, modelDocument } from '../../../fakes/model-document.ts';

const started = (pid) => {
  const state = modelDocument();
  const [record] = Object.values(state.nodes);
  const vm = { ...record.vm, outputs: { power: 'running' } };
  return updateNode(record.name, (each) => ({ ...each, vm, process: fakeIdentity(pid) }))(state);
};

const accepted = (state, asked) => {
  const [record] = Object.values(asked.nodes);
  return acceptVmExit(state, { record, detail: 'it was started on another machine', at });
};

test('marks the VM stopped, keeps its process for auditing, and records the confirmation', () => {
  const before = started(7);
  const after = accepted(before, before);
  const [record] = Object.values(after.nodes);
  expect(record?.process).toEqual(fakeIdentity(7));
  expect(record && record.vm.outputs).toEqual({ power: 'stopped' });
  expect(after.events.at(-1)).toMatchObject({
    kind: 'vm.accepted',
    node: 'meta',
    text: "its VM (pid 7) was recorded as stopped on the user's confirmation: it was started on another machine",
  });
});

test('a confirmation does not apply to a VM started during the prompt', () => {
  const now = started(8);
  expect(accepted(now, started(7))).toBe(now);
});
