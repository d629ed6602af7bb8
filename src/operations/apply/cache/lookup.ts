// Decides which template the new nodes of a command or a plan start from, and links its files into the lab.
import type { NodeName } from '../../../core/base/primitives.ts';
import {
  type CacheScope,
  chooseBootCheckpoint,
  findCacheScope,
  type Rebuild,
  stepsAfterBoot,
} from '../../../core/copy/cache-scope.ts';
import { baseImageName, frozenFiles, type FrozenLab } from '../../../core/copy/model.ts';
import type { WantedKey } from '../../../core/copy/template-key.ts';
import {
  chooseTemplate,
  explainRemainingSteps,
  type Miss,
  type Template,
  type UsableTemplate,
} from '../../../core/copy/templates.ts';
import { describeFailures } from '../../../core/errors/catalog.ts';
import { type Failure, ok, type Result } from '../../../core/errors/result.ts';
import type { CacheReport } from '../../../core/report/reports.ts';
import type { LabState } from '../../../core/state/model.ts';
import type { StepChoice } from '../../../engine/converge/provision.ts';
import type { EnginePorts } from '../../../engine/runtime/ports.ts';
import { findShareObstacle } from '../../../engine/shares/saved-memory.ts';
import { frozenPath } from '../../../engine/steps/base-images.ts';
import type { StepFiles } from '../../../lab/provisioning.ts';
import { type CachedUpRequest, computeKey, type KeyedLab } from './key.ts';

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

export interface Candidates {
  readonly scope: CacheScope;
  readonly templates: readonly Template[];
  readonly files: StepFiles;
}

/** `miss` says why no template fits, or why the template of a whole lab lacks some steps. */
export type CacheDecision = { readonly key: WantedKey } & (
  | { readonly result: 'miss'; readonly template: null; readonly miss: Miss }
  | { readonly result: 'hit' | 'prefix'; readonly template: UsableTemplate; readonly miss: Miss | null }
);

/** Returns the nodes and templates to compare, or the reason to skip the cache. */
export async function findCandidates(
  ports: EnginePorts,
  state: LabState | null,
  request: Rebuild & Pick<CachedUpRequest, 'readSteps'>,
): Promise<Result<Candidates | Miss>> {
  const scope = findCacheScope(state, request);
  if ('reason' in scope) return ok(scope);
  const obstacle = await findShareObstacle(ports, scope.copied);
  if (obstacle !== null) return ok(obstacle);
  const templates = await ports.templates.list();
  if (!templates.ok) return ok({ reason: 'cache_unusable', message: describeFailures(templates.failures) });
  const files = await request.readSteps();
  return files.ok ? ok({ scope, templates: templates.value, files: files.value }) : files;
}

export async function decideCache(
  ports: EnginePorts,
  request: StepChoice,
  lab: KeyedLab,
  { scope: { isWholeLab, nodes }, templates, files }: Candidates,
): Promise<Result<CacheDecision>> {
  // The boot checkpoint needs no secrets, and those of other nodes may be unavailable.
  const provisioning = { ...files.provisioning, ...(!isWholeLab && { steps: [] }) };
  const computed = await computeKey(ports, request, lab, { ...files, provisioning });
  if (!computed.ok) return computed;
  const key = computed.value;
  const { chosen, passwordMiss } = isWholeLab
    ? await chooseWithPasswords(ports, templates, key)
    : { chosen: chooseBootCheckpoint(templates, key, nodes), passwordMiss: null };
  if ('reason' in chosen) return ok({ key, result: 'miss', template: null, miss: passwordMiss ?? chosen });
  const remaining = isWholeLab ? explainRemainingSteps(templates, key, chosen) : null;
  const miss = remaining && (passwordMiss ?? remaining);
  const hasEveryStep = isWholeLab ? miss === null : stepsAfterBoot(files.provisioning, nodes).length === 0;
  return ok({ key, result: hasEveryStep ? 'hit' : 'prefix', template: chosen, miss });
}

/** Passes over the templates whose disks have other passwords than a fresh build in this lab would use. */
async function chooseWithPasswords(
  { stepHost }: EnginePorts,
  templates: readonly Template[],
  key: WantedKey,
): Promise<{ readonly chosen: UsableTemplate | Miss; readonly passwordMiss: Miss | null }> {
  let passwordMiss: Miss | null = null;
  for (let candidates = templates; ; ) {
    const chosen = chooseTemplate(candidates, key);
    if ('reason' in chosen) return { chosen, passwordMiss };
    const { passwords } = chosen.record;
    if (passwords === undefined || (await stepHost.checkPasswords(passwords))) return { chosen, passwordMiss };
    passwordMiss ??= otherPasswords(chosen);
    candidates = candidates.filter(({ record }) => record?.passwords !== passwords);
  }
}

function otherPasswords({ id }: Template): Miss {
  const message = `the created passwords of template ${id} differ from those of this lab, or are not in the cache`;
  return { reason: 'secret_changed', message };
}

/** With its own links, the lab survives the deletion of the template. It gets its base images as any new node does. */
export async function linkTemplate(
  ports: EnginePorts,
  { key, result, template, miss }: CacheDecision,
  { nodes, isWholeLab }: CacheScope,
): Promise<CacheLookup> {
  if (result === 'miss') return { result, ...miss, start: null };
  const { id, directory, record } = template;
  const copied = record.frozen.nodes.filter(({ applied }) => nodes.includes(applied.spec.name));
  const frozen = { ...record.frozen, nodes: copied };
  await ports.templates.markUsed(directory);
  const images = copied.map(({ image }) => baseImageName(image.digest));
  for (const name of frozenFiles(frozen).filter((each) => !images.includes(each))) {
    const linked = await ports.frozen.link(`${directory}/${name}`, frozenPath(ports, name));
    if (!linked.ok) return unusableTemplate(template, linked.failures);
  }
  const restored = record.passwords === undefined ? ok(true) : await ports.stepHost.restorePasswords(record.passwords);
  if (!restored.ok) return unusableTemplate(template, restored.failures);
  if (!restored.value) return { result: 'miss', ...otherPasswords(template), start: null };
  const steps =
    miss === null ? '' : `, which has ${record.key.steps.length} of ${key.steps.length} steps; ${miss.message}`;
  const message = isWholeLab
    ? `starting from template ${id}${steps}`
    : `starting ${nodes.join(', ')} from the boot checkpoint ${id}`;
  return { result, reason: null, message, start: { template, nodes, frozen } };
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
