// The methods that recovery may call. recovery-reads.test.ts compiles this file, so it imports only the source.
import type { EvidencePorts, ResolvePorts } from '../../src/engine/recovery/resolve.ts';
import type { EnginePorts } from '../../src/engine/runtime/ports.ts';

/** Every method of a port, as `port.method`. */
type MethodOf<P> = {
  [K in keyof P & string]: P[K] extends object
    ? { [M in keyof P[K] & string]: P[K][M] extends (...words: never) => unknown ? `${K}.${M}` : never }[keyof P[K] &
        string]
    : never;
}[keyof P & string];

/** Methods without side effects. */
const reads = [
  ...['layout.absolute', 'layout.sockets'],
  ...['clock.now', 'clock.monotonicMs', 'clock.sleep'],
  ...['processes.self', 'processes.inspect', 'processes.checkLiveness', 'hypervisor.listVms', 'processes.openFiles'],
  ...['store.read', 'store.readLastGood', 'store.schemaBackupOf', 'store.lastClosed', 'store.operations'],
  ...['store.readSavedManifest', 'store.savedManifestPath'],
  ...['nodeFiles.probe', 'nodeFiles.readHostKey', 'nodeFiles.missing', 'nodeFiles.lastWritten'],
  ...['home.listNodeDirectories', 'home.listNodeFiles', 'home.diskFiles', 'home.controlKeys'],
  ...['hypervisor.observe', 'hypervisor.inspectImage'],
  ...['identifiers.token', 'identifiers.uuid', 'identifiers.sha256'],
] as const satisfies readonly MethodOf<EnginePorts>[];

const records = ['store.commit', 'store.archive'] as const satisfies readonly MethodOf<EnginePorts>[];

/** A command also waits for the lock and reports progress. */
const besides = ['lockQueue.tryEnter', 'events.emit'] as const satisfies readonly MethodOf<EnginePorts>[];

export const allowed: readonly string[] = [...reads, ...records, ...besides];

/** @public Each field must be `never`. */
export interface Unlisted {
  evidence: Exclude<MethodOf<EvidencePorts>, (typeof reads)[number]>;
  recovery: Exclude<MethodOf<ResolvePorts>, (typeof reads | typeof records)[number]>;
}
