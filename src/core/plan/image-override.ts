// Remembers which nodes got their image from `--image`, so that a command without it does not just suggest a recreate.
import type { NodeName } from '../base/primitives.ts';
import type { OmittedOverride } from '../errors/plan.ts';
import type { Notice } from '../manifest/diagnostics.ts';
import { imageArgument } from '../manifest/image-override.ts';
import type { ResolvedLab } from '../manifest/model.ts';
import type { LabState } from '../state/model.ts';
import { updateInstance } from '../state/nodes.ts';
import { allInstances } from '../state/queries.ts';
import { requiredAction } from './changes.ts';
import type { LabPlan, PlannedCommand, PlanNode } from './model.ts';

/** Marks the instances that are being created for the named nodes. A copy of a template loses the template's mark. */
export function recordImageOverride(
  state: LabState,
  manifest: ResolvedLab | null,
  names: readonly NodeName[],
): LabState {
  if (manifest === null) return state;
  let next = state;
  for (const { name, uuid, phase, spec, hasImageOverride = false } of allInstances(state)) {
    if (phase !== 'creating' || !names.includes(name)) continue;
    const node = manifest.nodes.find((each) => each.spec.name === name && each.spec.image === spec.image);
    const isOverridden = manifest.imageOverride !== undefined && node?.ownImage === false;
    if (isOverridden === hasImageOverride) continue;
    next = updateInstance({ node: name, uuid }, ({ hasImageOverride: _, ...record }) =>
      isOverridden ? { ...record, hasImageOverride: true } : record,
    )(next);
  }
  return next;
}

/** Finds the nodes whose image differs because of an omitted or added override, which spares a node's own `vm_image`. */
export function findOmittedOverrides(
  state: LabState | null,
  manifest: ResolvedLab | null,
): Pick<LabPlan, 'omittedOverrides'> {
  const omittedOverrides: [NodeName, string, boolean][] = [];
  for (const { spec, ownImage } of manifest?.nodes ?? []) {
    const record = state?.nodes[spec.name];
    if (record === undefined || record.phase === 'destroyed' || record.phase === 'destroying') continue;
    const isFromManifest = record.hasImageOverride !== true;
    if (isFromManifest && manifest?.imageOverride === undefined) continue;
    // A node that sets only `vm_version` still inherits the image.
    const inheritsImage = !ownImage || spec.image.startsWith(`${manifest?.envelope.image.split('~')[0] ?? ''}~`);
    if (inheritsImage && record.spec.image !== spec.image)
      omittedOverrides.push([spec.name, imageArgument(record.spec.image), isFromManifest]);
  }
  return omittedOverrides.length === 0 ? {} : { omittedOverrides };
}

/** Warns about each selected node that a recreate would return from an earlier override to the manifest's image. */
export function droppedOverrideNotices(
  state: LabState | null,
  manifest: ResolvedLab | null,
  scope: readonly string[] | null,
): readonly Notice[] {
  if (manifest === null || manifest.imageOverride !== undefined) return [];
  const { omittedOverrides = [] } = findOmittedOverrides(state, manifest);
  return manifest.nodes.flatMap(({ spec, at }): Notice[] => {
    const [, image] = omittedOverrides.find(([name]) => name === spec.name) ?? [];
    if (image === undefined || scope?.includes(spec.name) === false) return [];
    const message = `${spec.name} was created with --image ${image}, but this recreate uses ${imageArgument(spec.image)}. To use ${image} again, repeat that option`;
    return [{ level: 'warning', reason: 'image_override_dropped', at, message }];
  });
}

/** Suggests `up` with the override where that succeeds. Otherwise it suggests `plan`, which names the right command. */
export function adviseOverrides(
  refused: readonly NodeName[],
  command: PlannedCommand,
  plan: LabPlan,
): { readonly overrides?: readonly OmittedOverride[] } {
  const omitted = (plan.omittedOverrides ?? []).filter(([name]) => refused.includes(name));
  const overrides = [...new Set(omitted.map(([, image]) => image))].map((image): OmittedOverride => {
    const nodes = omitted.filter((each) => each[1] === image).map(([name]) => name);
    const fits = (node: PlanNode): boolean =>
      nodes.includes(node.name) ? needsOnlyImage(node) : isUnaffected(node, plan);
    const verb = command === 'up' && plan.nodes.every(fits) ? 'up' : 'plan';
    const isFromManifest = omitted.every((each) => each[1] !== image || each[2]);
    return { image, nodes, isFromManifest, next: [verb, '--image', image, ...(plan.scope ?? [])] };
  });
  return overrides.length === 0 ? {} : { overrides };
}

function needsOnlyImage({ isOutdated, changes }: PlanNode): boolean {
  return !isOutdated && requiredAction({ changes: changes.filter(({ path }) => path !== 'vm_image') }) === 'update';
}

/** Whether `up` accepts the node with any override. */
function isUnaffected({ action, committed, desired }: PlanNode, { envelope }: LabPlan): boolean {
  return (
    committed === null ||
    (['create', 'start', 'update', 'none'].includes(action) && desired?.spec.image !== envelope.image)
  );
}
