import { expect, test } from 'vitest';
import { converge, startPrefetch } from '../../../../src/engine/converge/converge.ts';
import { type Lab, startedLab, twoNodes, upRequest, valueOf } from '../lab.ts';

interface Looks {
  readonly ports: Lab['ports'];
  /** One entry for each guest probe, in start order. */
  readonly signals: (AbortSignal | undefined)[];
}

async function withProbeSpy(): Promise<Looks & { readonly fixture: Lab }> {
  const fixture = await startedLab(twoNodes);
  const signals: (AbortSignal | undefined)[] = [];
  const guest: typeof fixture.ports.guest = {
    ...fixture.ports.guest,
    check(target, signal) {
      signals.push(signal);
      return fixture.ports.guest.check(target, signal);
    },
  };
  return { fixture, signals, ports: { ...fixture.ports, guest } };
}

test('up probes each selected guest once, before the manifest is loaded', async () => {
  const { ports, signals } = await withProbeSpy();
  const begun = await startPrefetch(ports, { command: 'up', scope: null });
  expect(signals).toHaveLength(2);
  expect(valueOf(await converge(ports, upRequest(twoNodes), begun)).status).toBe('complete');
  expect(signals).toHaveLength(2);
  await startPrefetch(ports, { command: 'up', scope: ['node-1'] });
  expect(signals).toHaveLength(3);
});

test('an unused probe is aborted', async () => {
  const { ports, signals } = await withProbeSpy();
  const begun = await startPrefetch(ports, { command: 'up', scope: null });
  expect(signals.map((signal) => signal?.aborted)).toEqual([false, false]);
  begun.cancel();
  expect(signals.map((signal) => signal?.aborted)).toEqual([true, true]);
});

test('other commands do not probe guests early', async () => {
  const { ports, signals } = await withProbeSpy();
  for (const command of ['recreate', 'resize', 'reload'] as const) await startPrefetch(ports, { command, scope: null });
  expect(signals).toEqual([]);
});
