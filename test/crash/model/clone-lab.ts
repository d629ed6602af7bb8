import type { Lab } from '../../unit/engine/lab.ts';
import { createMemoryStore } from '../../fakes/memory-store.ts';
import { modelPorts } from '../../fakes/model-ports.ts';

/** Clones the model lab for a command with the given pid. Any previous lock owner counts as dead. */
export function cloneLab({ host, store }: Lab, pid = 2): Lab {
  const copied = { host: structuredClone(host), store: createMemoryStore({ history: store.history }) };
  return { ...copied, ports: modelPorts(copied.host, { store: copied.store, pid }) };
}
