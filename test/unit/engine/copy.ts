import { createCopy } from '../../../src/engine/copies/copy.ts';
import { freezeLab } from '../../../src/engine/copies/freeze.ts';
import { modelPorts } from '../../fakes/model-ports.ts';
import { type Lab, lab, valueOf } from './lab.ts';

export const frozenDirectory = '/tmp/frozen';

const signal = new AbortController().signal;

export function freeze(ports, changes = {}) {
  const request = { command: 'clone', snapshot: null, scope: null, contents: 'memory', signal } as const;
  return freezeLab(ports, { ...request, directory: frozenDirectory, ...changes });
}

export function copyInto(ports, frozen, changes = {}) {
  return createCopy(ports, {
    command: 'clone',
    frozen,
    directory: frozenDirectory,
    signal,
    ...changes,
  });
}

/** Freezes `source`, and puts the frozen files on the host of `target`. Each model host has one lab. */
export async function sendFrozen(source: Lab, target: Lab, changes = {}) {
  const frozen = valueOf(await freeze(source.ports, changes));
  for (const [file, text] of source.host.files) if (file.startsWith(frozenDirectory)) target.host.files.set(file, text);
  return frozen;
}

/** An empty lab whose identifiers differ from those of `lab()`. */
export function otherLab(pid = 7): Lab {
  const { host, store } = lab();
  return { host, store, ports: modelPorts(host, { store, pid }) };
}
