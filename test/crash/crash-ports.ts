import type { EnginePorts } from '../../src/engine/runtime/ports.ts';
import type { Clock } from '../../src/ports/host.ts';
import { checkoutCall } from '../fakes/model-checkouts.ts';
import type { CrashTrigger } from './crash-trigger.ts';
import { isMutator, type MutatedPort, mutatedPorts } from './mutators.ts';

/** Adds a crash point before and after every commit and effect of the ports. */
export function withCrashPoints<P extends EnginePorts>(ports: P, trigger: Pick<CrashTrigger, 'reach'>): P {
  const halt = halting(trigger);
  const wrapped = mutatedPorts.map((port) => [port, withPoints(ports[port], { port, trigger: halt })]);
  const clock: Clock = {
    ...ports.clock,
    async sleep(ms, signal) {
      await ports.clock.sleep(ms, signal);
      await halt.passed();
    },
  };
  return { ...ports, ...(Object.fromEntries(wrapped) as Pick<P, MutatedPort>), clock };
}

/** While the command is halted or dead at a point, its concurrent tasks must not advance either. */
function halting({ reach }: Pick<CrashTrigger, 'reach'>) {
  let standing = 0;
  const waiting: (() => void)[] = [];
  return {
    async reach(point: string): Promise<void> {
      standing += 1;
      await reach(point);
      standing -= 1;
      if (standing === 0) for (const resume of waiting.splice(0)) resume();
    },
    async passed(): Promise<void> {
      await new Promise((resolve) => setImmediate(resolve));
      while (standing > 0) await new Promise<void>((resolve) => waiting.push(resolve));
    },
  };
}

function withPoints(
  inner: object,
  points: { readonly port: MutatedPort; readonly trigger: Pick<CrashTrigger, 'reach'> },
): object {
  return new Proxy(inner, {
    get: (target, name) => {
      const member: unknown = Reflect.get(target, name, target);
      if (typeof member !== 'function') return member;
      const withBothPoints = async (...words: unknown[]): Promise<unknown> => {
        const where = [`${points.port}.${name}`, ...subjectOf(words[0])].join(' ');
        await points.trigger.reach(`before ${where}`);
        const result: unknown = await Reflect.apply(member, target, words);
        await points.trigger.reach(`after ${where}`);
        return result;
      };
      // A captured command is an effect only if it serves a private checkout.
      const isEffect = (words) =>
        isMutator(points.port, String(name)) || (name === 'capture' && checkoutCall(words[1]) !== null);
      return (...words: unknown[]): unknown =>
        isEffect(words) ? withBothPoints(...words) : Reflect.apply(member, target, words);
    },
  });
}

/** Describes the authorized action of a driver call. The text is the same on every retry. */
function subjectOf(opening: unknown): readonly string[] {
  if (typeof opening !== 'object' || opening === null || !('kind' in opening && 'uuid' in opening)) return [];
  const disk = 'disk' in opening ? [String(opening.disk)] : [];
  return [String(opening.kind), String(opening.uuid), ...disk];
}
