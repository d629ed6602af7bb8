import type { LabState } from '../../../src/core/state/model.ts';
import type { Answer } from '../../../src/ports/host.ts';
import { createMemoryStore } from '../../fakes/memory-store.ts';
import { modelPorts } from '../../fakes/model-ports.ts';
import type { Lab } from './lab.ts';

/** A lab with the same host and operation history, but only these state versions. */
export function withDocuments(fixture: Lab, history: readonly LabState[], answer?: Answer): Lab {
  const store = createMemoryStore({ history });
  for (const operation of fixture.store.archived) void store.archive(operation, { owner: null });
  for (const [id, text] of fixture.store.inputs) {
    const operation = fixture.store.archived.find((each) => each.id === id);
    if (operation !== undefined) void store.saveManifest(operation, { manifestText: text, owner: null });
  }
  fixture.host.effects.length = 0;
  const ports = modelPorts(fixture.host, { store, firstIdentifier: 500, ...(answer === undefined ? {} : { answer }) });
  return { host: fixture.host, store, ports };
}
