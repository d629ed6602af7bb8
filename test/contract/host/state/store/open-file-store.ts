import { join } from 'node:path';
import type { CommitFaults } from '../../../../../src/host/state/commit.ts';
import { createIdentifiers } from '../../../../../src/host/system/clock-ids.ts';
import { createProcesses } from '../../../../../src/host/system/linux.ts';
import { createStateStore } from '../../../../../src/host/state/store.ts';
import type { StateStore } from '../../../../../src/ports/state.ts';

export function openFileStore(home: string, options: { keep?: number; faults?: CommitFaults } = {}): StateStore {
  return createStateStore({
    layout: { absolute: (relative) => join(home, relative) },
    version: 'contract',
    identifiers: createIdentifiers(),
    processes: createProcesses(),
    keep: { versions: options.keep ?? 50, operations: 3 },
    ...(options.faults === undefined ? {} : { faults: options.faults }),
  });
}
