// Templates: their stored form, when `up --cache` may use them, and which one it chooses.
import * as z from 'zod';
import { type Infer, instant, nonNegativeInt, text } from '../base/schema.ts';
import { oneLine } from '../base/text.ts';
import type { ResolvedLab } from '../manifest/model.ts';
import { templateFormat } from '../migrations/files.ts';
import { liftsRefusal } from '../network/refusals.ts';
import { isBuiltInStep } from '../provision/model.ts';
import { changedParts } from '../provision/parts.ts';
import type { CacheReport } from '../report/reports.ts';
import { entriesOnlyIn } from '../spec/nics.ts';
import { canonicalJson } from '../spec/spec.ts';
import { existingNodeNames } from '../state/groups.ts';
import type { LabState } from '../state/model.ts';
import { frozenLabSchema } from './model.ts';
import {
  formatInput,
  type KeyInput,
  type KeyStep,
  manifestPart,
  nodeListInput,
  publicStep,
  type TemplateKey,
  templateKeySchema,
  type WantedKey,
} from './template-key.ts';

/** The contents of `template.json`. */
export type TemplateRecord = Infer<typeof templateRecordSchema>;
export const templateRecordSchema = z.strictObject({
  schema: z.literal(templateFormat.current),
  createdAt: instant,
  key: templateKeySchema,
  frozen: frozenLabSchema,
  /** A step may have tolerated one of these refusals, and would have another result without it. */
  refused: z.array(z.strictObject({ node: text, destination: text })).exactOptional(),
  /** The ID of the passwords that its playbooks have created. */
  passwords: text.exactOptional(),
  /** Saved before the last step. */
  checkpoint: z.literal(true).exactOptional(),
  /** How long the save took, as the estimate for the next one. */
  saveMs: nonNegativeInt.exactOptional(),
  /** The files never change, so another size or time means damage. Archivers keep only whole seconds. */
  files: z.array(z.strictObject({ name: text, bytes: nonNegativeInt, modifiedAtSeconds: z.int() })),
});

export interface Template {
  readonly id: string;
  readonly directory: string;
  /** Null if the record is damaged or has another format. */
  readonly record: TemplateRecord | null;
  /** Null if the template is intact. */
  readonly problem: string | null;
  /** Without the base images. */
  readonly bytes: number;
  /** The time of its save or of its last use, since the epoch. */
  readonly usedAtMs: number;
}

/** Why no template is used. */
export interface Miss {
  readonly reason: NonNullable<CacheReport['reason']>;
  readonly message: string;
}

interface CacheRequest {
  readonly desired: ResolvedLab | null;
  readonly scope: readonly string[] | null;
  readonly wait: boolean;
}

/** Returns why the command can neither use nor save a template, or null. */
export function findCacheObstacle(state: LabState | null, { desired, scope, wait }: CacheRequest): Miss | null {
  if (desired === null || (state !== null && existingNodeNames(state).length > 0))
    return { reason: 'lab_has_nodes', message: 'the lab already exists' };
  const [retained] = state?.retained ?? [];
  if (retained !== undefined)
    return { reason: 'retained_disk', message: `the lab has a retained disk, ${retained.path} of ${retained.node}` };
  const specs = desired.nodes.map(({ spec }) => spec);
  if (specs.length === 0 || specs.some(({ name }) => scope?.includes(name) === false))
    return { reason: 'node_selection', message: 'a template needs all nodes of the manifest' };
  if (specs.some(({ checkouts }) => checkouts !== undefined))
    return { reason: 'shares', message: 'a template would have an outdated copy of a private checkout' };
  if (!wait) return { reason: 'no_wait', message: '--no-wait leaves the guests unfinished' };
  if (desired.runtime.network === 'bridge')
    return { reason: 'bridge', message: "the guests of a bridge lab depend on the host's network" };
  return null;
}

export type UsableTemplate = Template & { readonly record: TemplateRecord };

/**
 * Chooses the intact template with the most steps, among those with the same inputs whose steps begin the wanted list.
 * The whole list is compared, not each node's share of it, because a step may depend on an earlier step of another
 * node. Without such a template, explains how the nearest one differs.
 */
export function chooseTemplate(templates: readonly Template[], wanted: WantedKey): UsableTemplate | Miss {
  const compared = nearestFirst(templates, wanted);
  const matching = compared.filter(({ changed, otherStep }) => changed.length === 0 && otherStep === undefined);
  const fitting = matching.filter(
    ({ commonSteps }) => commonSteps === wanted.steps.length || commonSteps <= wanted.lastResumePoint,
  );
  const chosen = fitting.find(({ template }) => template.problem === null) ?? fitting[0];
  if (chosen !== undefined) {
    const { id, problem } = chosen.template;
    return problem === null
      ? chosen.template
      : { reason: 'template_unusable', message: `template ${id} is damaged: ${problem}` };
  }
  if (matching.length > 0) return { reason: 'no_template', message: describeRepeatedStep(wanted) };
  const nearest = compared.find(({ isRelated }) => isRelated);
  if (nearest === undefined) return { reason: 'no_template', message: 'there is no template for these nodes' };
  const { template, changed, otherStep, commonSteps } = nearest;
  const { reason, message } =
    changed.length === 0 && otherStep !== undefined
      ? describeStepChange(otherStep, wanted.steps[commonSteps])
      : describeInputChanges(changed);
  return { reason, message: `${message} since template ${template.id}` };
}

/** Why the steps after those of `chosen` have to run. Null if there are none. */
export function explainRemainingSteps(
  templates: readonly Template[],
  wanted: WantedKey,
  chosen: UsableTemplate,
): Miss | null {
  const done = chosen.record.key.steps.length;
  const next = wanted.steps[done];
  if (next === undefined) return null;
  const nearest = nearestFirst(templates, wanted).find(
    ({ changed, commonSteps, otherStep }) => changed.length === 0 && commonSteps >= done && otherStep !== undefined,
  );
  const isLimited = done === wanted.lastResumePoint && done < wanted.steps.length - 1;
  const limit = isLimited ? describeRepeatedStep(wanted) : null;
  if (nearest?.otherStep === undefined)
    return { reason: 'no_template', message: limit ?? `no template has step ${next.name}` };
  const { reason, message } = describeStepChange(nearest.otherStep, wanted.steps[nearest.commonSteps]);
  const gap =
    nearest.commonSteps > done
      ? `, and ${limit ?? `there is no checkpoint after step ${next.name} (quick steps get none)`}`
      : '';
  return { reason, message: `${message}${gap}` };
}

function describeRepeatedStep({ steps, lastResumePoint }: WantedKey): string {
  return `no build can continue from after step ${steps[lastResumePoint]?.name ?? ''}, which has rerun: always`;
}

function nearestFirst(
  templates: readonly Template[],
  wanted: WantedKey,
): readonly (Comparison & { readonly template: UsableTemplate })[] {
  const readable = templates.filter((template): template is UsableTemplate => template.record !== null);
  return readable
    .map((template) => ({ template, ...compareKeys(template.record, wanted) }))
    .sort(
      (a, b) =>
        a.changed.length - b.changed.length ||
        b.commonSteps - a.commonSteps ||
        b.similarSteps - a.similarSteps ||
        newestFirst(a, b),
    );
}

function newestFirst(a: { readonly template: UsableTemplate }, b: { readonly template: UsableTemplate }): number {
  return Date.parse(b.template.record.createdAt) - Date.parse(a.template.record.createdAt);
}

interface Comparison {
  readonly changed: readonly KeyInput[];
  /** The number of equal steps at the start of both lists. */
  readonly commonSteps: number;
  /** The template's step that follows those. */
  readonly otherStep: KeyStep | undefined;
  /** Like `commonSteps`, but ignores secrets. A secret in `vm_env` makes all templates differ at the same step. */
  readonly similarSteps: number;
  /** The two labs have a node name in common. */
  readonly isRelated: boolean;
}

function compareKeys(record: TemplateRecord, wanted: WantedKey): Comparison {
  const { key: stored, frozen, refused = [] } = record;
  const [before, after] = [valuesOf(stored), valuesOf(wanted)];
  const changed = [
    ...wanted.inputs.filter(({ name, value }) => before.get(name) !== value),
    ...stored.inputs.filter(({ name }) => !after.has(name)),
  ];
  for (const { spec } of frozen.nodes.map(({ applied }) => applied)) {
    const access = wanted.access.get(spec.name) ?? {};
    const own = refused.filter(({ node }) => node === spec.name);
    if (
      entriesOnlyIn(spec, access).length > 0 ||
      liftsRefusal({ kept: spec.destinations ?? [], added: entriesOnlyIn(access, spec) }, own)
    )
      changed.push(...wanted.inputs.filter(({ name }) => name === `vm_internet of ${spec.name}`));
  }
  // Secrets are salted with the inputs, so steps are comparable only if those are equal.
  const commonSteps = countCommon(stored.steps, wanted.steps);
  const similarSteps = countCommon(stored.steps.map(publicStep), wanted.steps.map(publicStep));
  const names = new Set(after.get(nodeListInput)?.split(' '));
  const isRelated = (before.get(nodeListInput) ?? '').split(' ').some((name) => names.has(name));
  return { changed, commonSteps, otherStep: stored.steps[commonSteps], similarSteps, isRelated };
}

function countCommon(stored: readonly KeyStep[], wanted: readonly KeyStep[]): number {
  const index = stored.findIndex((step, at) => !isSameStep(step, wanted[at]));
  return index === -1 ? stored.length : index;
}

function isSameStep(stored: KeyStep, wanted: KeyStep | undefined): boolean {
  return stored.secrets === wanted?.secrets && isSame(publicStep(stored), publicStep(wanted));
}

function valuesOf({ inputs }: TemplateKey): ReadonlyMap<string, string> {
  return new Map(inputs.map(({ name, value }) => [name, value]));
}

function isSame(a: unknown, b: unknown): boolean {
  return canonicalJson(a) === canonicalJson(b);
}

const maxNamedChanges = 3;

function listChanges(names: readonly string[]): string {
  const more = names.length > maxNamedChanges ? ` and ${names.length - maxNamedChanges} more` : '';
  return `${oneLine(names.slice(0, maxNamedChanges).join(', '))}${more}`;
}

function describeInputChanges(inputs: readonly KeyInput[]): Miss {
  // Another format has other names for the inputs of the nodes.
  const isOtherFormat = inputs.some(({ name }) => name === formatInput);
  const changed = isOtherFormat ? inputs.filter(({ kind }) => kind === 'host') : inputs;
  const names = changed.map(({ name }) => name);
  const kind = changed.find((each) => each.kind === 'nodes')?.kind ?? changed[0]?.kind ?? 'nodes';
  return {
    reason: `${kind}_changed`,
    message: `${names.includes(nodeListInput) ? nodeListInput : listChanges(names)} changed`,
  };
}

function describeStepChange(stored: KeyStep, wanted: KeyStep | undefined): Miss {
  const { name } = stored;
  if (wanted === undefined) return { reason: 'step_changed', message: `step ${name} was removed or skipped` };
  if (wanted.name !== name)
    return { reason: 'step_changed', message: `step ${wanted.name} took the place of step ${name}` };
  const reason = isSame(publicStep(stored), publicStep(wanted)) ? 'secret_changed' : 'step_changed';
  const changes = changesOfStep(stored, wanted);
  return { reason, message: `step ${name} changed${changes.length === 0 ? '' : ` (${listChanges(changes)})`}` };
}

function changesOfStep(stored: KeyStep, wanted: KeyStep): readonly string[] {
  const hostsOf = ({ nodes }: KeyStep): readonly string[] => nodes.map(({ name }) => name);
  // With other nodes, every inherited variable differs too.
  if (!isBuiltInStep(stored.name) && !isSame(hostsOf(stored), hostsOf(wanted))) return ['hosts'];
  const changes = stored.parts && wanted.parts ? changedParts(stored.parts, wanted.parts) : [];
  // The edit of an option is also an edit of the manifest.
  return changes.length > 1 ? changes.filter((name) => name !== manifestPart) : changes;
}
