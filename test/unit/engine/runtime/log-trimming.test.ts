import { expect, test } from 'vitest';
import { ok } from '../../../../src/core/errors/result.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { startedLab, stateRequest, twoNodes, valueOf } from '../lab.ts';

test('logs are trimmed in the directories of existing nodes', async () => {
  const fixture = await startedLab(twoNodes);
  valueOf(await destroy(fixture.ports, stateRequest({ scope: ['node-1'] })));
  const asked = [];
  const home = {
    ...fixture.ports.home,
    truncateLogs: (folders) => {
      asked.push(folders);
      return Promise.resolve(ok(undefined));
    },
  };
  valueOf(await stop({ ...fixture.ports, home }, stateRequest()));
  expect(asked).toEqual([[fixture.store.history.at(-1)?.nodes['meta']?.folder]]);
});
