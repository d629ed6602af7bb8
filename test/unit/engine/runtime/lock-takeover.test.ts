import { expect, test } from 'vitest';
import { fail, failure } from '../../../../src/core/errors/result.ts';
import { acquireFence } from '../../../../src/core/state/operations.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { shouldRetryUnderLock } from '../../../../src/engine/runtime/mutation.ts';
import { createFakeProcesses, fakeIdentity } from '../../../fakes/fake-processes.ts';
import { modelDocument } from '../../../fakes/model-document.ts';
import { lab, oneNode, reasonsOf, upRequest } from '../lab.ts';

const other = {
  identity: fakeIdentity(77),
  token: 'other',
  command: 'up',
  since: '2026-01-02T00:00:00.000Z',
};

/** Transfers the lock to another command, regardless of the current owner. */
async function takeOver({ store }) {
  const newest = store.history.at(-1);
  if (newest !== undefined) await store.commit(newest, acquireFence(newest, other));
}

/** Ports that lose the lock just before the first call of this effect, which then fails as it would in the driver. */
function takenOverAt(fixture, method) {
  const { hypervisor } = fixture.ports;
  const refuse = async (running) => {
    await takeOver(fixture);
    const owned = await running.stillOwned();
    return owned.ok ? fail(failure('interrupted', { command: 'it' })) : owned;
  };
  return { ...fixture.ports, hypervisor: { ...hypervisor, [method]: refuse } };
}

test.each(['launch', 'cont'])(
  'a command that loses the lock before %s skips the effect, saves no history and reports one error',
  async (method) => {
    const fixture = lab();
    const ended = await converge(takenOverAt(fixture, method), upRequest(oneNode));
    expect(reasonsOf(ended)).toEqual(['fenced']);
    expect(fixture.store.archived).toEqual([]);
    expect(fixture.store.history.at(-1)?.fence.owner).toEqual(other);
    expect([...fixture.host.vms.values()].filter(({ state }) => state === 'running')).toEqual([]);
  },
);

test('a VM launched after a takeover is killed unless the new owner has adopted it', async () => {
  for (const found of [false, true]) {
    const fixture = lab();
    const { hypervisor } = fixture.ports;
    const launch = async (...call) => {
      const launched = await hypervisor.launch(...call);
      await takeOver(fixture);
      const newest = fixture.store.history.at(-1);
      if (found && launched.ok && newest !== undefined)
        await fixture.store.commit(newest, knowing(newest, launched.value));
      return launched;
    };
    const ended = await converge({ ...fixture.ports, hypervisor: { ...hypervisor, launch } }, upRequest(oneNode));
    expect(reasonsOf(ended)).toEqual(['fenced']);
    expect(fixture.host.vms.size).toBe(found ? 1 : 0);
  }
});

function knowing(state, process) {
  const meta = state.nodes['meta'];
  return meta === undefined ? state : { ...state, nodes: { ...state.nodes, meta: { ...meta, process } } };
}

test('a refusal waits for a live lock owner to finish, unless the request itself is invalid', async () => {
  const { processes, state, store, conflict } = await refused();
  expect(await shouldRetryUnderLock({ processes, store }, state, conflict)).toBe(true);
  expect(await shouldRetryUnderLock({ processes, store }, null, conflict)).toBe(false);
  const free = { ...state, fence: { ...state.fence, owner: null } };
  expect(await shouldRetryUnderLock({ processes, store }, free, conflict)).toBe(false);
  const usage = fail(...conflict.failures, failure('unknown_node', { name: 'x', known: [] }));
  expect(await shouldRetryUnderLock({ processes, store }, state, usage)).toBe(false);
});

test('an exited command counts as interrupted unless it committed after the state was read', async () => {
  const { processes, state, store, conflict } = await refused();
  processes.verdicts.set(77, 'gone');
  expect(await shouldRetryUnderLock({ processes, store }, state, conflict)).toBe(false);
  await store.commit(state, { ...state, fence: { ...state.fence, owner: null } });
  expect(await shouldRetryUnderLock({ processes, store }, state, conflict)).toBe(true);
});

/** A destroy in progress, as read by a second command that it would block. */
async function refused() {
  const processes = createFakeProcesses();
  const { store } = lab();
  const committed = await store.commit(null, { ...modelDocument(), fence: { epoch: 3, owner: other } });
  if (!committed.ok) throw new Error('the commit failed');
  const conflict = fail(failure('destruction_unfinished', { nodes: ['meta'] }));
  return { processes, store, state: committed.value, conflict };
}
