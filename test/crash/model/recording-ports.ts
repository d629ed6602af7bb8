import type { EnginePorts } from '../../../src/engine/runtime/ports.ts';

/** Wraps the ports to log each call as `port.method`. A call that is not in `allowed` throws. */
export function recordingPorts<P extends EnginePorts>(
  ports: P,
  options: { readonly allowed: readonly string[]; readonly calls: string[] },
): P {
  const entries = Object.entries(ports).map(([port, inner]: [string, unknown]) => {
    if (typeof inner !== 'object' || inner === null || Array.isArray(inner)) return [port, inner];
    return [port, recording(inner, { port, ...options })];
  });
  return { ...ports, ...(Object.fromEntries(entries) as object) };
}

function recording(
  inner: object,
  { port, allowed, calls }: { readonly port: string; readonly allowed: readonly string[]; readonly calls: string[] },
): object {
  return new Proxy(inner, {
    get: (target, name) => {
      const member: unknown = Reflect.get(target, name, target);
      if (typeof member !== 'function') return member;
      return (...words: unknown[]): unknown => {
        const call = `${port}.${name}`;
        calls.push(call);
        if (!allowed.includes(call)) throw new Error(`${call} is not allowed during recovery`);
        return Reflect.apply(member, target, words);
      };
    },
  });
}
