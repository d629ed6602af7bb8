// The marks that steps leave in their guests. After `recover --adopt`, they replace the lost results.
import type { Sha256 } from '../../core/base/primitives.ts';
import type { ProvisionStep } from '../../core/provision/model.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { instanceIdOf } from '../../core/state/origin.ts';
import { askGuest } from '../inspect/ask-guest.ts';
import { guestTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

/** The file `disowned` shows that the root disk came from another node, and that its marks were deleted. */
const listCommand = ['sudo', '-n', 'sh', '-c', 'cd /var/lib/paddock && ls && { [ ! -d steps ] || ls steps; }'];
const listTimeoutMs = 120_000;

/**
 * Names the mark of a step. A copy keeps the name. Root and the login user cannot replace each other's files. The mark of
 * a step that runs once covers its contents, so that it never passes for that of another step with the same name. A mark
 * on `site` for another node names that node's VM, because a node that is rebuilt from a template repeats its instance ID.
 */
export function evidenceKey(
  { name, sudo, rerun, digests }: ProvisionStep,
  { records, site }: { readonly records: readonly NodeRecord[]; readonly site: NodeRecord },
  sha256: Sha256,
): string {
  const contents = rerun === 'never' ? records.map((record) => digests.get(record.name)) : [];
  const instances = records.map((record) => (record.uuid === site.uuid ? instanceIdOf(record) : record.uuid));
  return sha256(JSON.stringify([name, sudo, instances, ...contents]));
}

/** Paddock 0.3 named a mark after the VM that ran the step, and left out the contents. */
function legacyKeys({ name, sudo }: ProvisionStep, record: NodeRecord, sha256: Sha256): readonly string[] {
  return [record.uuid, instanceIdOf(record)].map((uuid) => sha256(JSON.stringify([name, sudo, [uuid]])));
}

/**
 * For a node that has lost its results: returns the name of the step's mark, or the name that it will get. Returns null
 * if the step may have run without a mark, because the guest cannot be asked or has a mark that belongs to no current
 * step, as a rename or an edit leaves.
 */
export async function recoverEvidenceKey(
  { guest, identifiers }: EnginePorts,
  record: NodeRecord,
  {
    step,
    steps,
    signal,
  }: { readonly step: ProvisionStep; readonly steps: readonly ProvisionStep[]; readonly signal: AbortSignal },
): Promise<string | null> {
  const target = guestTarget(record);
  if (!target.ok) return null;
  const question = { command: listCommand, isInternal: true, timeoutMs: listTimeoutMs, signal } as const;
  const { status, stdout } = await askGuest({ guest }, target.value, question);
  if (status !== 0) return null;
  const marks: readonly string[] = stdout.match(/^(?:[0-9a-f]{64}|disowned)$/gmu) ?? [];
  const { sha256 } = identifiers;
  const keysOf = (each: ProvisionStep): readonly string[] => [
    evidenceKey(each, { records: [record], site: record }, sha256),
    ...legacyKeys(each, record, sha256),
  ];
  const own = keysOf(step).find((key) => marks.includes(key));
  if (own !== undefined) return own;
  const known = new Set(steps.flatMap(keysOf));
  return marks.every((mark) => known.has(mark)) ? evidenceKey(step, { records: [record], site: record }, sha256) : null;
}
