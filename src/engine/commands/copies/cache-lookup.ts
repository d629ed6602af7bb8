// Finds the template for the new nodes of a command, and links its files into the lab.
import type { NodeName } from '../../../core/base/primitives.ts';
import { bootCheckpointResult, type CacheScope, chooseBootCheckpoint } from '../../../core/copy/cache-scope.ts';
import { baseImageName, type FrozenLab, frozenFiles } from '../../../core/copy/model.ts';
import type { WantedKey } from '../../../core/copy/template-key.ts';
import {
  chooseTemplate,
  explainRemainingSteps,
  type Template,
  type UsableTemplate,
} from '../../../core/copy/templates.ts';
import { type Failure, ok, type Result } from '../../../core/errors/result.ts';
import type { Provisioning } from '../../../core/provision/model.ts';
import type { CacheReport } from '../../../core/report/reports.ts';
import type { EnginePorts } from '../../runtime/ports.ts';
import { frozenPath } from '../../steps/base-images.ts';
import { type CachedUpRequest, computeKey, type KeyedLab } from './cache-key.ts';
import { describeFailures } from './template-saver.ts';

export interface CacheLookup extends Pick<CacheReport, 'result' | 'reason' | 'message'> {
  /** Null if all nodes boot. */
  readonly start: TemplateStart | null;
}

export interface TemplateStart {
  readonly template: UsableTemplate;
  readonly nodes: readonly NodeName[];
  /** Has only those nodes. */
  readonly frozen: FrozenLab;
}

interface Found {
  readonly lookup: CacheLookup;
  /** The key under which the build is saved, or null if it is not. */
  readonly key: WantedKey | null;
}

export async function lookUpTemplate(
  ports: EnginePorts,
  request: CachedUpRequest,
  { lab, scope }: { readonly lab: KeyedLab; readonly scope: CacheScope },
): Promise<Result<Found>> {
  const templates = await ports.templates.list();
  if (!templates.ok) {
    const message = describeFailures(templates.failures);
    return ok({ lookup: { result: 'skipped', reason: 'cache_unusable', message, start: null }, key: null });
  }
  const files = await request.readSteps();
  if (!files.ok) return files;
  // The boot checkpoint needs no secrets, and those of other nodes may be unavailable.
  const provisioning = { ...files.value.provisioning, ...(!scope.isWholeLab && { steps: [] }) };
  const key = await computeKey(ports, request, lab, { ...files.value, provisioning });
  if (!key.ok) return key;
  const lookup = scope.isWholeLab
    ? chooseForLab(templates.value, key.value, scope)
    : chooseForNodes(templates.value, key.value, scope, files.value.provisioning);
  return ok({ lookup: await linkFiles(ports, lookup), key: scope.isWholeLab ? key.value : null });
}

export function unusableTemplate({ id }: Template, failures: readonly Failure[]): CacheLookup {
  const message = `template ${id} cannot be used: ${failures.map(describeTemplateFault).join('; ')}`;
  return { result: 'miss', reason: 'template_unusable', message, start: null };
}

/** The remedies for a suspended node and for a clone do not apply to a template. */
function describeTemplateFault(fault: Failure): string {
  if (fault.reason === 'saved_memory_unusable') return `the memory of ${fault.node}: ${fault.problem}`;
  if (fault.reason === 'keys_not_replaced')
    return [`the SSH keys of ${fault.node} could not be replaced`, ...fault.warnings].join(': ');
  return describeFailures([fault]);
}

function chooseForLab(templates: readonly Template[], key: WantedKey, { nodes }: CacheScope): CacheLookup {
  const chosen = chooseTemplate(templates, key);
  if ('reason' in chosen) return { result: 'miss', ...chosen, start: null };
  const rest = explainRemainingSteps(templates, key, chosen);
  const steps =
    rest === null ? '' : `, which has ${chosen.record.key.steps.length} of ${key.steps.length} steps; ${rest.message}`;
  const message = `starting from template ${chosen.id}${steps}`;
  return { result: rest === null ? 'hit' : 'prefix', reason: null, message, start: startFrom(chosen, nodes) };
}

function chooseForNodes(
  templates: readonly Template[],
  key: WantedKey,
  { nodes }: CacheScope,
  provisioning: Provisioning,
): CacheLookup {
  const chosen = chooseBootCheckpoint(templates, key, nodes);
  if ('reason' in chosen) return { result: 'miss', ...chosen, start: null };
  const message = `starting ${nodes.join(', ')} from the boot checkpoint ${chosen.id}`;
  return { result: bootCheckpointResult(provisioning, nodes), reason: null, message, start: startFrom(chosen, nodes) };
}

function startFrom(template: UsableTemplate, nodes: readonly NodeName[]): TemplateStart {
  const { frozen } = template.record;
  const copied = frozen.nodes.filter(({ applied }) => nodes.includes(applied.spec.name));
  return { template, nodes, frozen: { ...frozen, nodes: copied } };
}

/** With its own links, the lab survives the deletion of the template. It gets its base images as any new node does. */
async function linkFiles(ports: EnginePorts, lookup: CacheLookup): Promise<CacheLookup> {
  if (lookup.start === null) return lookup;
  const { template, frozen } = lookup.start;
  await ports.templates.markUsed(template.directory);
  const images = frozen.nodes.map(({ image }) => baseImageName(image.digest));
  for (const name of frozenFiles(frozen).filter((each) => !images.includes(each))) {
    const linked = await ports.frozen.link(`${template.directory}/${name}`, frozenPath(ports, name));
    if (!linked.ok) return unusableTemplate(template, linked.failures);
  }
  return lookup;
}
