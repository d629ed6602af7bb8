import { ok } from '../../../src/core/errors/result.ts';
import { startPrefetch } from '../../../src/engine/commands/nodes/apply.ts';
import { convergeWithCache } from '../../../src/engine/commands/copies/cached-up.ts';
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

/** An empty lab whose cache has the template of the manifest. */
export async function labWithTemplate(text: string, changes = {}): Promise<Lab> {
  const [source, target] = [lab(), otherLab()];
  valueOf(await cachedUp(source.ports, text, changes));
  for (const [file, data] of source.host.files)
    if (file.startsWith(modelTemplateRoot)) target.host.files.set(file, data);
  return target;
}
