import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createClock, createIdentifiers } from '../../../../src/host/system/clock-ids.ts';

const clock = createClock();

function useFakeTimers(): void {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
}

describe('the clock', () => {
  it('provides UTC wall-clock time and monotonic time', () => {
    expect(clock.now()).toMatch(/^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}\.\d{3}Z$/);
    const before = clock.monotonicMs();
    expect(clock.monotonicMs()).toBeGreaterThanOrEqual(before);
  });

  it('sleeps for the requested duration', async () => {
    useFakeTimers();
    const woke = vi.fn();
    void clock.sleep(30).then(woke);
    await vi.advanceTimersByTimeAsync(29);
    expect(woke).not.toHaveBeenCalled();
    await vi.advanceTimersByTimeAsync(1);
    expect(woke).toHaveBeenCalledOnce();
  });

  it('wakes immediately when aborted before or during a sleep', async () => {
    const controller = new AbortController();
    useFakeTimers();
    const sleeping = clock.sleep(60_000, controller.signal);
    controller.abort();
    await sleeping;
    await clock.sleep(60_000, controller.signal);
    expect(vi.getTimerCount()).toBe(0);
  });
});

describe('identifiers', () => {
  const identifiers = createIdentifiers();

  it('are UUIDs and tokens that do not repeat', () => {
    const uuids = new Set(Array.from({ length: 100 }, () => identifiers.uuid()));
    expect(uuids.size).toBe(100);
    for (const uuid of uuids)
      expect(uuid).toMatch(/^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/);
    expect(identifiers.token()).toMatch(/^[0-9a-f]{32}$/);
  });

  it('hash text as UTF-8', () => {
    expect(identifiers.sha256('é')).toBe('4a99557e4033c3539de2eb65472017cad5f9557f7a0625a09f1c3f6e2ba69c4c');
  });
});
