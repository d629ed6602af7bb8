import type { Lab } from '../../unit/engine/lab.ts';
import { createMemoryStore } from '../../fakes/memory-store.ts';
import { modelPorts } from '../../fakes/model-ports.ts';

export type LabData = Pick<Lab, 'host' | 'store'>;

/** Clones the model lab for a command with the given pid. Any previous lock owner counts as dead. */
export function cloneLab(lab: LabData, pid = 2): Lab {
  const { host, store } = cloneData(lab);
  return { host, store, ports: modelPorts(host, { store, pid, firstIdentifier: pid * 1000 }) };
}

export function cloneData({ host, store: { history, archived, inputs } }: LabData): LabData {
  return { host: structuredClone(host), store: createMemoryStore({ history, archived, inputs }) };
}
