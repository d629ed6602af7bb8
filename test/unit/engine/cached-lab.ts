import { ok } from '../../../src/core/errors/result.ts';
import { startPrefetch } from '../../../src/engine/converge/converge.ts';
import { convergeWithCache } from '../../../src/operations/apply/cache/cached-up.ts';
import { modelTemplateRoot } from '../../fakes/model-templates.ts';
import { otherLab } from './copy.ts';
import { type Lab, lab, upRequest, valueOf } from './lab.ts';
import { provisioningOf } from './provision/steps-lab.ts';

export async function cachedUp(ports, text: string, changes = {}) {
  const provisioning = provisioningOf(text);
  const readSteps = async () => ok({ provisioning, playbooks: new Map() });
  const request = { ...upRequest(text, { provisioning }), readSteps, ...changes };
  return convergeWithCache(ports, request, await startPrefetch(ports, request));
}

/** A step whose name starts with `slow` takes a minute, one with `medium` seven seconds per node, and a save takes ten seconds. */
export function withTimes(ports) {
  let nowMs = 0;
  const runStep = (target, request) => {
    if (request.work.variables?.PADDOCK_STEP.startsWith('slow')) nowMs += 60_000;
    if (request.work.variables?.PADDOCK_STEP.startsWith('medium')) nowMs += 7000;
    return ports.guest.runStep(target, request);
  };
  const saveVm = (...args) => {
    nowMs += 5000;
    return ports.hypervisor.saveVm(...args);
  };
  return {
    ...ports,
    clock: { ...ports.clock, monotonicMs: () => ports.clock.monotonicMs() + nowMs },
    guest: { ...ports.guest, runStep },
    hypervisor: { ...ports.hypervisor, saveVm },
  };
}

/** An empty lab with a copy of the cache of `source`. */
export function labWithCacheOf(source: Lab): Lab {
  const target = otherLab();
  for (const [file, data] of source.host.files)
    if (file.startsWith(modelTemplateRoot)) target.host.files.set(file, data);
  return target;
}

/** An empty lab whose cache has the template of the manifest. */
export async function labWithTemplate(text: string, changes = {}): Promise<Lab> {
  const source = lab();
  valueOf(await cachedUp(source.ports, text, changes));
  return labWithCacheOf(source);
}

export function cachedRecreate(ports, text: string, changes = {}) {
  return cachedUp(ports, text, { command: 'recreate', ...changes });
}
