// `plan --cache`: predicts which template `up` or `recreate` would use. It neither writes nor runs QEMU.
import type { NodeName } from '../../../core/base/primitives.ts';
import { stepsAfterBoot } from '../../../core/copy/cache-scope.ts';
import { findCacheObstacle, type Miss, type Template } from '../../../core/copy/templates.ts';
import { describeFailures } from '../../../core/errors/catalog.ts';
import { ok, type Result } from '../../../core/errors/result.ts';
import type { StoredImage } from '../../../core/image/records.ts';
import type { ResolvedLab } from '../../../core/manifest/model.ts';
import { disksToKeep } from '../../../core/plan/disks.ts';
import type { Plan } from '../../../core/plan/model.ts';
import type { CachePlan, RebuildPlan } from '../../../core/report/schemas.ts';
import type { LabState } from '../../../core/state/model.ts';
import { findLabImage } from '../../../engine/preflight/lab-images.ts';
import type { EnginePorts } from '../../../engine/runtime/ports.ts';
import type { StepFiles } from '../../../lab/provisioning.ts';
import { type KeyedLab, probedInputs, withProbedInputs } from './key.ts';
import { type CacheDecision, type Candidates, decideCache, findCandidates } from './lookup.ts';

interface CachePlanRequest {
  readonly plan: Plan;
  readonly state: LabState | null;
  readonly desired: ResolvedLab | null;
  readonly readSteps: () => Promise<Result<StepFiles>>;
}

export async function planCache(ports: EnginePorts, request: CachePlanRequest): Promise<Result<CachePlan>> {
  const { plan, state, desired } = request;
  const obstacle = findCacheObstacle(state, { desired, scope: plan.scope, wait: true });
  return obstacle === null ? predictBest(ports, request) : ok(skipped(obstacle));
}

/** What `recreate --cache` would do with the nodes of the plan. A problem with the cache is part of the answer. */
export async function planRebuild(ports: EnginePorts, request: CachePlanRequest): Promise<RebuildPlan> {
  const predicted = await predictBest(ports, request);
  const cache = predicted.ok
    ? predicted.value
    : skipped({ reason: 'check_failed', message: describeFailures(predicted.failures) });
  const specs = request.plan.nodes.flatMap((node) => node.desired?.spec ?? []);
  const nodes = specs.map((spec) => {
    const keptDisks = disksToKeep(request.state, spec, []).map(({ path }) => path);
    return { name: spec.name, cached: cache.template !== null && keptDisks.length === 0, keptDisks };
  });
  return { ...cache, nodes };
}

function skipped(miss: Miss): CachePlan {
  return { result: 'skipped', template: null, ...miss, steps: [], unchecked: [] };
}

async function predictBest(ports: EnginePorts, request: CachePlanRequest): Promise<Result<CachePlan>> {
  const { plan, state } = request;
  const newNodes = new Map(plan.nodes.map(({ name }) => [name, []]));
  const found = await findCandidates(ports, state, { ...request, wait: true, newNodes });
  if (!found.ok) return found;
  const candidates = found.value;
  if ('reason' in candidates) return ok(skipped(candidates));
  const { images, missing } = await findImages(ports, request);
  const predictions: Prediction[] = [];
  for (const values of assumedProbes(candidates.templates)) {
    const lab = { plan, images, host: withProbedInputs(ports, values) };
    const decision = await decideCache(ports, { command: 'up', wait: true }, lab, candidates);
    if (!decision.ok) return decision;
    predictions.push(describeDecision(decision.value, candidates, [...newNodes.keys()]));
  }
  const rank = ({ result, steps }: Prediction): number =>
    result === 'miss' ? -1 : steps.filter(({ cached }) => cached).length;
  const best = predictions.reduce((first, next) => (rank(next) > rank(first) ? next : first));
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

function describeDecision(
  { key, result, template, miss }: CacheDecision,
  { scope, files: { provisioning } }: Candidates,
  nodes: readonly NodeName[],
): Prediction {
  const done = template?.record.key.steps.length ?? 0;
  const repeated = provisioning.steps.filter(({ rerun }) => rerun === 'always').map(({ name }) => name);
  const wanted = scope.isWholeLab ? key.steps : stepsAfterBoot(provisioning, nodes);
  const steps = wanted.map(({ name }, index) => ({
    name,
    cached: index < done,
    willRun: index >= done || repeated.includes(name),
  }));
  const subject = scope.hasAllNodes ? 'a lab with a network fault' : 'a part of a lab';
  const message = scope.isWholeLab ? 'the template has every step' : `${subject} can use only the boot checkpoint`;
  return { result, template: template?.id ?? null, ...(miss ?? { reason: null, message }), steps };
}
