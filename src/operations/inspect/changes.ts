// `paddock changes`: records guests, and compares them with their records.
import pLimit, { type LimitFunction } from 'p-limit';
import { nearestName } from '../../core/base/text.ts';
import { compareRecords } from '../../core/changes/compare.ts';
import { unreadDirectories } from '../../core/changes/noise.ts';
import { type SystemRecord, unreadSections } from '../../core/changes/record.ts';
import type { ChangesReport, NodeChanges } from '../../core/changes/report.ts';
import { all, fail, failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import { vmRefusals } from '../../core/plan/vm-conditions.ts';
import { findGuests, findNodes } from '../../engine/guests/guests.ts';
import { surveyGuest } from '../../engine/inspect/survey.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import type { GuestRecords, RecordDraft, StoredRecord } from '../../ports/guest-records.ts';
import type { GuestTarget } from '../../ports/guest.ts';
import type { LabRequest } from '../specs.ts';

const command = 'changes';
const maxParallelNodes = 4;
/** Only one record above this size is in memory at a time. That of a plain Debian node has half the size. */
const largeRecordBytes = 8 * 2 ** 20;

type Request = LabRequest<'changes'> & { readonly compares: boolean };

interface Run extends Request {
  readonly ports: EnginePorts & { readonly guestRecords: GuestRecords };
  readonly draft: RecordDraft | undefined;
  readonly largeRecords: LimitFunction;
}

interface Sides {
  readonly name: string;
  readonly earlier: StoredRecord | undefined;
  readonly later: StoredRecord | GuestTarget | undefined;
}

export async function findChanges(ports: Run['ports'], asked: LabRequest<'changes'>): Promise<Result<ChangesReport>> {
  const { save, since, until, scope, exitCode, all: listsAll, patch, showPrivate, ignore } = asked;
  const compares = save === null || since !== null || exitCode || listsAll || patch || showPrivate || ignore.length > 0;
  const request = { ...asked, compares };
  const stored = await ports.guestRecords.list();
  if (!stored.ok) return stored;
  const sides = await findSides(ports, request, stored.value);
  if (!sides.ok) return sides;
  const draft = save === null ? undefined : ports.guestRecords.draft(save);
  const run = { ...request, ports, draft, largeRecords: pLimit(1) };
  try {
    const nodes = all(await pLimit(maxParallelNodes).map(sides.value, (each) => withMemory(run, each)));
    if (!nodes.ok) return nodes;
    const names = sides.value.filter(({ later }) => later !== undefined).map(({ name }) => name);
    const obsolete = stored.value.filter(({ name, node }) => scope === null && name === save && !names.includes(node));
    const published = await draft?.publish(obsolete);
    if (published?.ok === false) return published;
    const saved = save === null ? null : { name: save, nodes: names };
    return ok({ saved, until, nodes: request.compares ? nodes.value : [], unreadDirectories });
  } finally {
    await draft?.discard();
  }
}

async function findSides(
  ports: EnginePorts,
  request: Request,
  stored: readonly StoredRecord[],
): Promise<Result<readonly Sides[]>> {
  const { scope, since, until, compares, signal } = request;
  // Two records need no lab, and can describe nodes that no longer exist.
  const lab = until !== null && stored.length > 0 ? undefined : await findNodes(ports, { scope, command });
  if (lab?.ok === false) return lab;
  const known = [...new Set(stored.map(({ name }) => name))];
  const unknown = [since, until].find((name) => name !== null && !known.includes(name));
  const older = stored.slice(stored.findLastIndex(({ name }) => name === until) + 1);
  const earlier = since === null ? older : stored.filter(({ name }) => name === since);
  if (unknown !== undefined || (compares && earlier.length === 0))
    return fail(failure('record_unavailable', { name: unknown ?? null, problem: 'missing', known }));

  const later = new Map<string, Sides['later']>(
    stored.filter(({ name }) => name === until).map((each) => [each.node, each]),
  );
  if (lab === undefined) {
    const named = await requireKnownNodes(ports, scope ?? [], stored);
    if (!named.ok) return named;
  } else {
    const targets = await findGuests(ports, { scope, command, signal });
    if (!targets.ok) return targets;
    const faults = lab.value.records.flatMap((record) => vmRefusals({ record }, 'script'));
    if (faults.length > 0) return fail(...faults);
    if (targets.value.length === 0) return usageError('the lab has no nodes. Create them with paddock up');
    for (const target of targets.value) later.set(target.name, target);
  }
  const recorded = earlier.filter(({ name }) => name === earlier[0]?.name).map(({ node }) => node);
  const names = [...new Set(scope ?? [...later.keys(), ...recorded])];
  return ok(
    names.map((name) => ({ name, earlier: earlier.find(({ node }) => node === name), later: later.get(name) })),
  );
}

/** A node that no record has must be in the lab. */
async function requireKnownNodes(
  ports: EnginePorts,
  names: readonly string[],
  stored: readonly StoredRecord[],
): Promise<Result<unknown>> {
  const recorded = stored.map(({ node }) => node);
  const scope = names.filter((name) => !recorded.includes(name));
  if (scope.length === 0) return ok(undefined);
  const lab = await findNodes(ports, { scope, command });
  if (lab.ok || lab.failures.every(({ reason }) => reason !== 'no_deployment')) return lab;
  return fail(...scope.map((name) => failure('unknown_node', { name, nearest: nearestName(name, recorded) })));
}

/** Lets a node wait for its turn as soon as its record proves large. */
async function withMemory(run: Run, sides: Sides): Promise<Result<NodeChanges>> {
  let turn: Promise<() => void> | undefined;
  try {
    return await compareNode(run, sides, async (bytes) => {
      if (bytes < largeRecordBytes) return;
      turn ??= acquire(run.largeRecords);
      await turn;
    });
  } finally {
    const release = await turn;
    release?.();
  }
}

/** Takes a turn that lasts until the returned function is called. */
function acquire(limit: LimitFunction): Promise<() => void> {
  return new Promise((start) => void limit(() => new Promise<void>(start)));
}

async function compareNode(
  run: Run,
  { name, earlier, later }: Sides,
  reserve: (bytes: number) => Promise<void>,
): Promise<Result<NodeChanges>> {
  const { ports, draft, compares, signal } = run;
  if (signal.aborted) return fail(failure('interrupted', { command }));
  const since = earlier === undefined ? null : { name: earlier.name, savedAt: earlier.savedAt };
  const uncompared = {
    name,
    status: 'unknown',
    since,
    event: null,
    changes: [],
    failedUnits: [],
    unread: [],
    unreadMounts: [],
    hidden: 0,
  } as const;
  if (later === undefined) return ok({ ...uncompared, event: 'absent' });
  if (earlier === undefined && draft === undefined) return ok(uncompared);
  const read = (record: StoredRecord): Promise<Result<SystemRecord>> =>
    reserve(record.bytes).then(() => ports.guestRecords.read(record));
  const loaded = earlier && (await read(earlier));
  // A new record must be able to replace a damaged one.
  if (loaded?.ok === false && compares) return loaded;
  const before = loaded?.ok === true ? loaded.value : undefined;
  const after = await ('savedAt' in later
    ? read(later)
    : surveyGuest(ports, later, { earlier: before, onGrowth: reserve, signal }));
  if (!after.ok) return after;
  const added = await draft?.add(name, after.value);
  if (added?.ok === false) return added;
  // A copy, because each of its strings would keep a part of the guest's output in memory.
  if (before !== undefined && compares)
    return ok({ ...uncompared, ...structuredClone(compareRecords(before, after.value, run)) });
  for (const { section, problem, unsupported } of unreadSections(after.value))
    if (!unsupported) ports.events.emit({ kind: 'note', text: `${name}: the record lacks the ${section}: ${problem}` });
  return ok(uncompared);
}
