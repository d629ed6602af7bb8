// When `up --cache` saves a checkpoint, and which templates it deletes to stay within the budget.
import { ok, type Result, usageError } from '../errors/result.ts';
import { canonicalJson } from '../spec/spec.ts';
import { bytesPerUnit, parseSize } from '../spec/units.ts';
import type { NodeRecord } from '../state/model.ts';
import { labOf, type TemplateKey } from './template-key.ts';
import type { Template } from './templates.ts';

export const budgetVariable = 'PADDOCK_CHECKPOINT_BUDGET';
const defaultBudgetBytes = 10 * bytesPerUnit.GiB;

/** The saves then take about a quarter of a build at most. */
const workPerSave = 3;

/** Left for the remaining steps. */
const reserveBytes = 2 * bytesPerUnit.GiB;

export function parseBudget(text: string | undefined): Result<number> {
  if (text === undefined || text.trim() === '') return ok(defaultBudgetBytes);
  const size = parseSize(text.trim(), 'GiB');
  if (size !== null) return ok(Math.round(size.amount * bytesPerUnit[size.unit]));
  const problem = `${budgetVariable} is ${JSON.stringify(text)}; expected a size such as 20GiB, or 0 for no checkpoints`;
  return usageError(problem);
}

/** Late steps are edited most, so the last possible checkpoint only has to pay for itself in one rebuild. */
export function isCheckpointWorthwhile(
  workMs: number,
  saveMs: number,
  { isLast }: { readonly isLast: boolean },
): boolean {
  return workMs > (isLast ? 1 : workPerSave) * saveMs;
}

/** The free space that a checkpoint needs: all memory in the worst case, and about the disks of the last template. */
export function spaceForCheckpoint(nodes: readonly NodeRecord[], lastTemplateBytes: number): number {
  return nodes.reduce((sum, { spec }) => sum + spec.memoryBytes, reserveBytes + lastTemplateBytes);
}

/**
 * The budget covers checkpoints and superseded results. The finished lab that was last used with each set of nodes,
 * images and host is exempt, so that one large lab cannot evict the result of another. A template that this version
 * cannot read may belong to another version, and stays.
 */
export function chooseEvictions(templates: readonly Template[], budgetBytes: number): readonly Template[] {
  const labs = new Set<string>();
  const evicted: Template[] = [];
  let keptBytes = 0;
  for (const template of templates.toSorted((a, b) => b.usedAtMs - a.usedAtMs)) {
    const { record, bytes } = template;
    if (record === null) continue;
    const lab = labOf(record.key);
    if (record.checkpoint !== true && !labs.has(lab)) labs.add(lab);
    // One that could never fit must not displace the others.
    else if (bytes > budgetBytes || (keptBytes += bytes) > budgetBytes) evicted.push(template);
  }
  return evicted;
}

/**
 * A step of `key` after its first `cleanSteps` steps may have written to a share. Returns the templates that have such a
 * step, which wrote nothing in their builds, perhaps because it found an earlier file.
 */
export function chooseRefuted(
  templates: readonly Template[],
  key: TemplateKey,
  cleanSteps: number,
): readonly Template[] {
  const work = ({ steps }: TemplateKey): string =>
    canonicalJson(steps.slice(0, cleanSteps + 1).map(({ name, nodes }) => ({ name, nodes })));
  return templates.filter(
    ({ record }) =>
      record !== null &&
      record.key.steps.length > cleanSteps &&
      labOf(record.key) === labOf(key) &&
      work(record.key) === work(key),
  );
}
