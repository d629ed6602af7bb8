import { fail, type Failure } from '../../../src/core/errors/result.ts';
import type { EnginePorts } from '../../../src/engine/runtime/ports.ts';
import type { DiskFullPolicy } from '../../../src/ports/state.ts';
import type { Lab } from './lab.ts';

/** Ports that pass the disk-full policy of each commit to `intercept`, which may return a failure to inject. */
export function interceptCommits(
  fixture: Lab,
  intercept: (whenFull: DiskFullPolicy | undefined) => Failure | null,
): EnginePorts {
  const store = new Proxy(fixture.store, {
    get: (target, name) => {
      const member: unknown = Reflect.get(target, name, target);
      if (typeof member !== 'function') return member;
      return (...args: unknown[]): unknown => {
        const refused =
          name === 'commit' ? intercept((args[2] as { whenFull?: DiskFullPolicy } | undefined)?.whenFull) : null;
        return refused === null ? Reflect.apply(member, target, args) : Promise.resolve(fail(refused));
      };
    },
  });
  return { ...fixture.ports, store };
}

/** The distinct disk-full policies that a command used for its commits. */
export async function diskFullPoliciesOf(
  fixture: Lab,
  run: (ports: EnginePorts) => Promise<unknown>,
): Promise<readonly (DiskFullPolicy | undefined)[]> {
  const policies: (DiskFullPolicy | undefined)[] = [];
  const note = (whenFull: DiskFullPolicy | undefined): null => {
    policies.push(whenFull);
    return null;
  };
  await run(interceptCommits(fixture, note));
  return [...new Set(policies)];
}
