// Lets VMs that are observed together share one reading of a kernel table, which takes over 10 ms.
import { setImmediate } from 'node:timers/promises';
import type { Processes } from '../../../ports/host.ts';

/** The reading starts after every caller that receives it has asked, so nobody gets older evidence than by reading alone. */
export function shareReading<T>(read: (processes: Processes) => T): (processes: Processes) => Promise<T> {
  const waiting = new WeakMap<Processes, Promise<T>>();
  return (processes) => {
    const reading =
      waiting.get(processes) ??
      setImmediate().then(() => {
        waiting.delete(processes);
        return read(processes);
      });
    waiting.set(processes, reading);
    return reading;
  };
}
