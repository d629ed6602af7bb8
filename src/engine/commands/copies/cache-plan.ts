// `plan --cache`: predicts which template `up` or `recreate` would use. It neither writes nor runs QEMU.
import type { NodeName } from '../../../core/base/primitives.ts';
import {
  bootCheckpointResult,
  type CacheScope,
  chooseBootCheckpoint,
  findCacheScope,
  stepsAfterBoot,
} from '../../../core/copy/cache-scope.ts';
import {
  chooseTemplate,
  explainRemainingSteps,
  findCacheObstacle,
  type Miss,
  type Template,
} from '../../../core/copy/templates.ts';
import { all, ok, type Result } from '../../../core/errors/result.ts';
import type { StoredImage } from '../../../core/image/records.ts';
import type { ResolvedLab } from '../../../core/manifest/model.ts';
import { disksToKeep } from '../../../core/plan/disks.ts';
import type { Plan } from '../../../core/plan/model.ts';
import type { CachePlan, RebuildPlan } from '../../../core/report/reports.ts';
import type { LabState } from '../../../core/state/model.ts';
import { findShareObstacle } from '../../inspect/saved-shares.ts';
import { findLabImage } from '../../preflight/lab-images.ts';
import type { EnginePorts } from '../../runtime/ports.ts';
import { computeKey, type KeyedLab, probedInputs, type StepFiles, withProbedInputs } from './cache-key.ts';
import { describeFailures } from './template-saver.ts';

interface CachePlanRequest {
  readonly plan: Plan;
  readonly state: LabState | null;
  readonly desired: ResolvedLab | null;
  readonly readSteps: () => Promise<Result<StepFiles>>;
}

export async function planCache(ports: EnginePorts, request: CachePlanRequest): Promise<Result<CachePlan>> {
  const { plan, state, desired } = request;
  const obstacle =
    findCacheObstacle(state, { desired, scope: plan.scope, wait: 'ready' }) ??
    (await findShareObstacle(ports, desired?.nodes ?? []));
  return obstacle === null ? predictBest(ports, request, predictLab) : ok(skipped(obstacle));
}

/** What `recreate --cache` would do with the nodes of the plan. A problem with the cache is part of the answer. */
export async function planRebuild(ports: EnginePorts, request: CachePlanRequest): Promise<RebuildPlan> {
  const { plan, state, desired } = request;
  const specs = plan.nodes.flatMap((node) => node.desired?.spec ?? []);
  const scope = findCacheScope(state, {
    desired,
    wait: 'ready',
    newNodes: new Map(specs.map(({ name }) => [name, []])),
  });
  const predicted = 'reason' in scope ? ok(skipped(scope)) : await predictScope(ports, request, scope);
  const cache = predicted.ok
    ? predicted.value
    : skipped({ reason: 'check_failed', message: describeFailures(predicted.failures) });
  const copied = 'reason' in scope || cache.template === null ? [] : scope.nodes;
  const nodes = specs.map((spec) => ({
    name: spec.name,
    cached: copied.includes(spec.name),
    keptDisks: disksToKeep(state, spec, []).map(({ path }) => path),
  }));
  return { ...cache, nodes };
}

async function predictScope(
  ports: EnginePorts,
  request: CachePlanRequest,
  scope: CacheScope,
): Promise<Result<CachePlan>> {
  const obstacle = await findShareObstacle(ports, scope.copied);
  if (obstacle !== null) return ok(skipped(obstacle));
  return predictBest(ports, request, scope.isWholeLab ? predictLab : predictNodes(scope));
}

function skipped(miss: Miss): CachePlan {
  return { result: 'skipped', template: null, ...miss, steps: [], unchecked: [] };
}

async function predictBest(
  ports: EnginePorts,
  request: CachePlanRequest,
  predict: Predictor,
): Promise<Result<CachePlan>> {
  const { plan } = request;
  const templates = await ports.templates.list();
  if (!templates.ok) return ok(skipped({ reason: 'cache_unusable', message: describeFailures(templates.failures) }));
  const files = await request.readSteps();
  if (!files.ok) return files;
  const { images, missing } = await findImages(ports, request);
  const predictions = all(
    await Promise.all(
      assumedProbes(templates.value).map((values) =>
        predict(ports, templates.value, { plan, images, host: withProbedInputs(ports, values) }, files.value),
      ),
    ),
  );
  if (!predictions.ok) return predictions;
  const rank = ({ result, steps }: Prediction): number =>
    result === 'miss' ? -1 : steps.filter(({ cached }) => cached).length;
  const best = predictions.value.reduce((first, next) => (rank(next) > rank(first) ? next : first));
  const hasUnknownImage = plan.nodes.some(({ name, desired }) => desired !== null && !images.has(name));
  const message =
    best.reason === 'image_changed' && hasUnknownImage
      ? `the templates cannot be compared with ${missing.join(' or ')}`
      : best.message;
  return ok({ ...best, message, unchecked: [...(best.result === 'miss' ? [] : probedInputs), ...missing] });
}

/** The values that the templates were saved with, newest first, because the host most likely still has them. */
function assumedProbes(templates: readonly Template[]): readonly (readonly string[])[] {
  const probes = templates
    .toSorted((a, b) => b.usedAtMs - a.usedAtMs)
    .flatMap(({ record }) => record?.key ?? [])
    .map(({ inputs }) => probedInputs.map((probed) => inputs.find(({ name }) => name === probed)?.value ?? ''));
  return probes.length === 0 ? [[]] : [...new Map(probes.map((values) => [values.join('\n'), values])).values()];
}

/** If the cache lacks an image, the command uses the lab's copy, or fetches a file that is most likely the same. */
async function findImages(
  ports: EnginePorts,
  { plan: { nodes, envelope }, state }: CachePlanRequest,
): Promise<Pick<KeyedLab, 'images'> & { readonly missing: readonly string[] }> {
  const arch = envelope.arch === 'native' ? ports.resources.arch() : envelope.arch;
  const images = new Map<NodeName, Pick<StoredImage, 'digest' | 'arch' | 'boot'>>();
  const missing = new Set<string>();
  for (const { name, desired } of nodes) {
    if (desired === null) continue;
    const cached = await ports.images.resolve(desired.spec.image, arch);
    const image = cached.ok ? cached.value : await findLabImage(ports, state, desired.spec.image, arch);
    if (image !== null) images.set(name, image);
    if (!cached.ok) missing.add(`the image ${desired.spec.image}, which is not in the cache`);
  }
  return { images, missing: [...missing] };
}

type Prediction = Omit<CachePlan, 'unchecked'>;

type Predictor = typeof predictLab;

/** A part of a lab starts from the boot checkpoint, and runs all of its steps. */
function predictNodes({ nodes, hasAllNodes }: CacheScope): Predictor {
  return async (ports, templates, lab, files) => {
    const provisioning = { ...files.provisioning, steps: [] };
    const key = await computeKey(ports, upChoice, lab, { ...files, provisioning });
    if (!key.ok) return key;
    const steps = stepsAfterBoot(
      files.provisioning,
      lab.plan.nodes.map(({ name }) => name),
    ).map(({ name }) => ({ name, cached: false, willRun: true }));
    const chosen = chooseBootCheckpoint(templates, key.value, nodes);
    if ('reason' in chosen) return ok({ result: 'miss', template: null, ...chosen, steps });
    const result = bootCheckpointResult(files.provisioning, nodes);
    const message = `${hasAllNodes ? 'a lab with a network fault' : 'a part of a lab'} can use only the boot checkpoint`;
    return ok({ result, template: chosen.id, reason: null, message, steps });
  };
}

const upChoice = { command: 'up', wait: 'ready' } as const;

async function predictLab(
  ports: EnginePorts,
  templates: readonly Template[],
  lab: KeyedLab,
  files: StepFiles,
): Promise<Result<Prediction>> {
  const key = await computeKey(ports, upChoice, lab, files);
  if (!key.ok) return key;
  const chosen = chooseTemplate(templates, key.value);
  const done = 'reason' in chosen ? 0 : chosen.record.key.steps.length;
  const repeats = (name: string): boolean =>
    files.provisioning.steps.some((step) => step.name === name && step.rerun === 'always');
  const steps = key.value.steps.map(({ name }, index) => ({
    name,
    cached: index < done,
    willRun: index >= done || repeats(name),
  }));
  if ('reason' in chosen) return ok({ result: 'miss', template: null, ...chosen, steps });
  const rest = explainRemainingSteps(templates, key.value, chosen);
  const outcome =
    rest === null
      ? ({ result: 'hit', reason: null, message: 'the template has every step' } as const)
      : ({ result: 'prefix', ...rest } as const);
  return ok({ ...outcome, template: chosen.id, steps });
}
