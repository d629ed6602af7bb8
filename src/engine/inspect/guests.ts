// Checks running guests over SSH, and defines the timeouts for guest boot and setup.
import pLimit from 'p-limit';
import type { Uuid } from '../../core/base/primitives.ts';
import { describeFailure } from '../../core/errors/catalog.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { pendingGuestUpdates } from '../../core/guest/pending.ts';
import { isClockOff } from '../../core/guest/results.ts';
import {
  appliedLab,
  desiredSetup,
  isSetupComplete,
  hasEditedFiles,
  hasOutdatedAddresses,
  missingMounts,
  type LabView,
} from '../../core/guest/setup.ts';
import { ignoreKeptClock, isClockKept, isReseedDue, inheritedKeys, isRekeyDue } from '../../core/guest/wake.ts';
import { storedUnwritable } from '../../core/guest/warnings.ts';
import type { GuestAnswer } from '../../core/report/reports.ts';
import type { NodeRecord, LabState } from '../../core/state/model.ts';
import { allInstances, recordedState } from '../../core/state/queries.ts';
import { type Warning, warning } from '../../core/warnings/catalog.ts';
import type { GuestInfo, HostKeyEntry, ScriptRequest, ScriptResult } from '../../ports/guest.ts';
import { guestTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { awaitLogin, type BootPorts } from './boot.ts';
import { maxParallelLogins } from './lockout.ts';
import { findUnwritableAfterErrors } from './unwritable.ts';
import { wakeShares } from '../shares/wake.ts';

const correctionTimeoutMs = 30_000;
const minuteMs = 60_000;
/** A file system check may take 45 s, and the mount follows it. */
const perDiskTimeoutMs = minuteMs;
/** Longer than the two minutes that set-up-user-data.sh waits for cloud-init, so that its warning arrives. */
const userDataTimeoutMs = 3 * minuteMs;

export interface GuestProbeOptions {
  /** How long to wait for a guest that misses the short check. By default it counts as unreachable. */
  readonly patienceMs?: number;
  readonly signal: AbortSignal;
}

/**
 * Checks each guest. Corrects a skewed clock, as after a pause, performs a pending reseed, and changes nothing else.
 * Without the lock the reseed cannot be recorded, so the next setup repeats it.
 */
export async function probeGuests(
  ports: Pick<EnginePorts, 'guest' | 'identifiers'>,
  request: GuestProbeOptions & { readonly state: LabState | null; readonly running: readonly NodeRecord[] },
): Promise<ReadonlyMap<Uuid, GuestAnswer>> {
  const limit = pLimit(maxParallelLogins);
  const answers = request.running.map((record) =>
    limit(async () => [record.uuid, await probeGuest(ports, record, request)] as const),
  );
  return new Map(await Promise.all(answers));
}

export async function probeGuest(
  ports: Pick<EnginePorts, 'guest' | 'identifiers'>,
  record: NodeRecord,
  { state, signal, patienceMs }: GuestProbeOptions & { readonly state: LabState | null },
): Promise<GuestAnswer> {
  const { guest } = ports;
  if (state === null || state.lab === null) return unreachable([]);
  const target = guestTarget(record, 'login');
  if (!target.ok) return unreachable(target.failures);
  let observed = await guest.check(target.value);
  if (
    patienceMs !== undefined &&
    !observed.ok &&
    observed.failures.some(({ reason }) => reason === 'guest_not_ready')
  ) {
    const ready = await guest.awaitReady(target.value, { timeoutMs: patienceMs, signal });
    observed = ready.ok ? ok(ready.value.info) : ready;
  }
  if (!observed.ok) return unreachable(observed.failures);
  const limits = { timeoutMs: correctionTimeoutMs, signal };
  if (isReseedDue(record)) {
    const stdin = `${newSeed(ports)}\n`;
    await guest.runScript(target.value, { script: 'reseed', arguments: [], stdin, ...limits });
    await wakeShares(ports, record);
  }
  const { clockAheadSeconds } = observed.value;
  const drift = describeDrift(ports, record, state, observed.value);
  // In the report, `answers` means reachable, `clockMoved` means corrected, and `undone` lists the drift since setup.
  const answer = { answers: true, problem: null, clockAheadSeconds, clockMoved: false, undone: drift };
  if (isClockKept(record, observed.value)) return { ...answer, clockKept: true };
  if (!isClockOff(observed.value)) return answer;
  const stepped = await guest.runScript(target.value, {
    script: 'step-clock',
    arguments: [String(-clockAheadSeconds * 1000)],
    ...limits,
  });
  return { ...answer, clockMoved: stepped.ok && stepped.value.exitStatus === 0 };
}

/** Returns more than 256 random bits for a guest's kernel. A seed is a secret: send it on stdin, and never store it. */
export function newSeed({ identifiers }: Pick<EnginePorts, 'identifiers'>): string {
  return identifiers.token() + identifiers.token() + identifiers.token();
}

/** Describes changes in the guest since setup. Skips missing mounts that a stored warning already explains. */
function describeDrift(
  { identifiers: { sha256 } }: Pick<EnginePorts, 'identifiers'>,
  record: NodeRecord,
  state: LabState,
  observed: GuestInfo,
): readonly Warning[] {
  const desired = desiredSetup(record, { state, lab: appliedLab(state), sha256 });
  const { disks, shares } = desired.stages;
  const { name: node, guest } = record;
  const warnings = missingMounts([...disks.lines, ...shares.lines], observed)
    .filter((path) => guest?.unmounted?.includes(path) !== true)
    .map((path) => warning('mount_missing', { node, path }));
  return hasEditedFiles(desired, observed) ? [...warnings, warning('guest_files_modified', { node })] : warnings;
}

function unreachable(failures: readonly Failure[]): GuestAnswer {
  // One failed check does not prove a lock-out.
  const plain = failures.map((each) => ('lockout' in each ? { ...each, lockout: undefined } : each));
  const [problem = 'no lab exists'] = plain.map((each) => describeFailure(each).message);
  const timedOut = failures.some(
    (each) => each.reason === 'guest_not_ready' && ((each.waitedMs ?? 0) > 0 || each.lastError.includes('timed out')),
  );
  return {
    answers: false,
    problem,
    clockAheadSeconds: null,
    clockMoved: false,
    undone: [],
    ...(timedOut && { timedOut }),
  };
}

/**
 * Decides whether a guest needs setup. Returns `nothing` only if the guest responds and both its marker file and the
 * state show a complete setup. Fails with `guest_spec_unexplained` if the marker has an unknown spec hash. Uses the
 * prefetched probe in `probe`, if there is one.
 */
export async function checkGuest(
  ports: EnginePorts,
  record: NodeRecord,
  query: { readonly state: LabState; readonly lab: LabView; readonly probe: GuestProbe | undefined },
): Promise<Result<'nothing' | 'set_up'>> {
  const { lab } = query.state;
  if (lab === null) return ok('set_up');
  const target = guestTarget(record);
  const observed = target.ok ? await (query.probe ?? ports.guest.check(target.value)) : target;
  if (!observed.ok) return ok('set_up');
  const context = { ...query, sha256: ports.identifiers.sha256 };
  const desired = desiredSetup(record, context);
  const { marker } = observed.value;
  const knownHashes = [desired.specHash, record.guest?.guestSpecHash];
  if (marker?.uuid === desired.uuid && !knownHashes.some((hash) => hash === marker.specHash)) {
    const { name: node } = record;
    return fail(failure('guest_spec_unexplained', { node, guest: marker.specHash, wanted: desired.specHash }));
  }
  const isStateCurrent = record.guest !== null && pendingGuestUpdates(record, query.state).length === 0;
  const isComplete = isSetupComplete(desired, ignoreKeptClock(record, observed.value));
  if (!isStateCurrent || !isComplete || isRekeyDue(record) || hasOutdatedAddresses(record, context))
    return ok('set_up');
  // Setup stores the warning about these file systems, and clears it.
  const unwritable = await findUnwritableAfterErrors(ports, record, observed.value);
  return ok(unwritable.join('\n') === storedUnwritable(record).join('\n') ? 'nothing' : 'set_up');
}

export type GuestProbe = Promise<Result<GuestInfo>>;

export type GuestProbes = ReadonlyMap<Uuid, GuestProbe>;

/**
 * Starts probing the guests that the state lists as running, so that the logins overlap with the VM probes. The probes
 * are read-only and time out by themselves, so the caller need not await them.
 */
export function prefetchGuestProbes(
  ports: EnginePorts,
  records: readonly NodeRecord[],
  signal?: AbortSignal,
): GuestProbes {
  const running = records.filter((record) => record.phase === 'committed' && recordedState(record) === 'running');
  return new Map(
    running.flatMap((record) => {
      const target = guestTarget(record);
      return target.ok ? [[record.uuid, ports.guest.check(target.value, signal)] as const] : [];
    }),
  );
}

/** Returns the SSH host keys to pin, one for each instance that has a key. A copy may still use that of its source. */
export function hostKeyEntries(state: LabState): readonly HostKeyEntry[] {
  return allInstances(state).flatMap((node) => {
    if (node.phase === 'destroyed') return [];
    const keys = [node.hostKey.outputs.publicKey, inheritedKeys(node)?.hostKey];
    return keys.filter((key) => typeof key === 'string').map((publicKey) => ({ uuid: node.uuid, publicKey }));
  });
}

/**
 * The timeout from power-on to the first SSH login. A stock image can spend two minutes waiting for its network. Under
 * TCG its first boot takes about five minutes on a busy host, and the nodes of a lab boot at the same time.
 */
export function readyTimeoutMs(record: NodeRecord): number {
  return bootTimeoutMs(record, { emulatedMs: 20 * minuteMs, acceleratedMs: 5 * minuteMs });
}

/** The timeout for all setup stages of a guest, which run one after the other. */
export function setupTimeoutMs(record: NodeRecord): number {
  const { spec } = record;
  const baseMs = bootTimeoutMs(record, { emulatedMs: 3 * minuteMs, acceleratedMs: minuteMs });
  return baseMs + spec.disks.length * perDiskTimeoutMs + (spec.userDataSha256 === null ? 0 : userDataTimeoutMs);
}

function bootTimeoutMs(
  { bootTimeoutSeconds, machine }: NodeRecord,
  defaults: { readonly emulatedMs: number; readonly acceleratedMs: number },
): number {
  if (bootTimeoutSeconds !== undefined) return bootTimeoutSeconds * 1000;
  return (machine?.accelerator ?? 'tcg') === 'tcg' ? defaults.emulatedMs : defaults.acceleratedMs;
}

/** Long enough for a guest to reboot, which can take two minutes under TCG. */
const rebootTimeoutMs = 180_000;

/** Runs a built-in guest script. If the guest is not ready, waits for it and retries once. */
export async function runWhenReady(
  ports: BootPorts,
  record: NodeRecord,
  run: ScriptRequest,
): Promise<Result<ScriptResult>> {
  const { guest, events } = ports;
  const found = guestTarget(record);
  if (!found.ok) return found;
  const target = found.value;
  // The check's connection stays open for this script and for later commands. The script reports any failure.
  await guest.check(target, run.signal);
  const result = await guest.runScript(target, run);
  // After any other failure the script may have run, so a retry is not safe.
  if (result.ok || !result.failures.some(({ reason }) => reason === 'guest_not_ready')) return result;
  const timeoutMs = target.bootTimeoutMs ?? rebootTimeoutMs;
  events.emit({ kind: 'waiting', node: target.name, what: 'ssh in the guest', timeoutMs });
  const ready = await awaitLogin(ports, { record, target, timeoutMs, signal: run.signal });
  return ready.ok ? guest.runScript(target, run) : ready;
}
