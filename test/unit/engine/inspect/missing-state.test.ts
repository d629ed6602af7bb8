import { expect, test } from 'vitest';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { readBestEffortState } from '../../../../src/engine/inspect/state.ts';
import { createMemoryStore } from '../../../fakes/memory-store.ts';
import { modelPorts } from '../../../fakes/model-ports.ts';
import { startedLab, twoNodes, upRequest, valueOf } from '../lab.ts';

test('without state, finds every running node and prefers the running instance of each', async () => {
  const fixture = await startedLab(twoNodes);
  const recreate = upRequest(twoNodes, { command: 'recreate', scope: ['meta'], wait: false });
  expect(valueOf(await converge(fixture.ports, recreate)).status).toBe('complete');
  const nodes = fixture.store.history.at(-1)?.nodes ?? {};
  const ports = modelPorts(fixture.host, { store: createMemoryStore(), firstIdentifier: 500, pid: 3 });
  const { state, fromDirectories } = valueOf(await readBestEffortState(ports));
  expect([...fromDirectories].sort()).toEqual(Object.keys(nodes).sort());
  expect(
    Object.values(state?.nodes ?? {})
      .map(({ uuid }) => uuid)
      .sort(),
  ).toEqual(
    Object.values(nodes)
      .map(({ uuid }) => uuid)
      .sort(),
  );
});
