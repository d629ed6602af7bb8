import { expect, test } from 'vitest';
import { failure } from '../../../../src/core/errors/result.ts';
import { recordedState } from '../../../../src/core/state/queries.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { lab, oneNode, upRequest, valueOf } from '../lab.ts';

test('a canceled wait for the guest stays pending and is not an error', async () => {
  const fixture = lab();
  const stop = new AbortController();
  const { guest } = fixture.ports;
  const ports = {
    ...fixture.ports,
    guest: {
      ...guest,
      awaitReady: () => {
        stop.abort();
        return Promise.resolve({ ok: false, failures: [failure('interrupted', { command: 'waiting' })] });
      },
    },
  };
  const report = valueOf(await converge(ports, upRequest(oneNode, { signal: stop.signal })));
  expect(report.status).toBe('cancelled');
  expect(report.steps.at(-1)).toMatchObject({ kind: 'set_up_guest', state: 'pending' });
  const record = fixture.store.history.at(-1)?.nodes['meta'];
  expect(recordedState(record)).toBe('running');
  expect(record.guestSetup).toMatchObject({ state: 'pending', error: null });
  expect(valueOf(await converge(fixture.ports, upRequest(oneNode))).status).toBe('complete');
});
