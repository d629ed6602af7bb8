// Keeps the guests' clocks current during a run of steps, without a check before every short step.
import type { Instant, Uuid } from '../../core/base/primitives.ts';
import type { Job } from '../../core/provision/progress.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { catchUpClock, isClockBehind } from '../inspect/clocks.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import type { BootedGuests } from './cloud-init.ts';

/** In wall-clock time, because monotonic time omits the host's sleep on Linux. */
const checkLifetimeMs = 30_000;

export class StepClocks {
  readonly #checkedAtMs = new Map<Uuid, number>();
  readonly #ports: EnginePorts;
  readonly #signal: AbortSignal;

  constructor(ports: EnginePorts, signal: AbortSignal) {
    this.#ports = ports;
    this.#signal = signal;
  }

  /** Counts the answers to the wait for cloud-init as checks. */
  addAnswers(records: readonly NodeRecord[], answers: BootedGuests, askedAt: Instant): void {
    for (const record of records) {
      const info = answers.get(record.uuid);
      if (info === undefined || isClockBehind(record, info)) this.#checkedAtMs.delete(record.uuid);
      else this.#checkedAtMs.set(record.uuid, Date.parse(askedAt));
    }
  }

  /** Covers the nodes of a step that is about to start, and the control node if the step runs there. */
  async catchUp(state: LabState, { step, records, attempt }: Job): Promise<void> {
    if (step === null || this.#signal.aborted) return;
    const uuids = new Set([attempt.runsIn, ...records.map(({ uuid }) => uuid)]);
    const guests = Object.values(state.nodes).filter(({ uuid }) => uuids.has(uuid));
    const nowMs = Date.parse(this.#ports.clock.now());
    await Promise.all(
      guests.map(async (record) => {
        const ageMs = nowMs - (this.#checkedAtMs.get(record.uuid) ?? -Infinity);
        if (ageMs < checkLifetimeMs) return;
        // A clock that has lost more time than has passed was set back by a step.
        const maxLagSeconds = (ageMs + checkLifetimeMs) / 1000;
        if (await catchUpClock(this.#ports, record, { signal: this.#signal, maxLagSeconds }))
          this.#checkedAtMs.set(record.uuid, nowMs);
      }),
    );
  }
}
