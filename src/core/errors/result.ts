// Expected failures are values: a reason code with typed fields, returned in a Result. Only bugs throw.
import type { ArchiveFailures } from './archive.ts';
import type { QemuFailures } from './backend.ts';
import type { BridgeFailures } from './bridge.ts';
import type { CliFailures } from './cli.ts';
import type { CloneFailures } from './clone.ts';
import type { DiskFailures, ResizeFailures } from './disk.ts';
import type { EngineFailures } from './engine.ts';
import type { FaultFailures } from './fault.ts';
import type { GuestFailures } from './guest.ts';
import type { HostFailures } from './host.ts';
import type { ImageFailures } from './image.ts';
import type { LabFailures } from './lab.ts';
import type { ManifestFailures } from './manifest.ts';
import type { NodeSelectionFailures } from './node-selection.ts';
import type { PlanFailures } from './plan.ts';
import type { ProvisionFailures } from './provision.ts';
import type { RemoteFailures } from './remote.ts';
import type { ShareFailures } from './share.ts';
import type { SavedVmFailures, SnapshotFailures } from './snapshot.ts';
import type { StateFailures } from './state.ts';
import type { VagrantFailures } from './vagrant.ts';

/** A value, or a list of failures so that the user sees all problems at once. */
export type Result<T> = Ok<T> | Failed;

interface Ok<T> {
  readonly ok: true;
  readonly value: T;
}

export interface Failed {
  readonly ok: false;
  readonly failures: readonly Failure[];
}

export function ok<T>(value: T): Ok<T> {
  return { ok: true, value };
}

export function fail(...failures: readonly Failure[]): Failed {
  return { ok: false, failures };
}

/** Returns all values in order, or the failures of all failed results. */
export function all<T>(results: readonly Result<T>[]): Result<readonly T[]> {
  const values: T[] = [];
  const failures: Failure[] = [];
  for (const result of results) {
    if (result.ok) values.push(result.value);
    else failures.push(...result.failures);
  }
  return failures.length === 0 ? ok(values) : fail(...failures);
}

/** Maps each reason code to its fields. catalog.ts collects the messages. */
export interface FailureFields
  extends ManifestFailures,
    PlanFailures,
    FaultFailures,
    NodeSelectionFailures,
    StateFailures,
    HostFailures,
    QemuFailures,
    ShareFailures,
    ImageFailures,
    GuestFailures,
    ProvisionFailures,
    EngineFailures,
    DiskFailures,
    ResizeFailures,
    SnapshotFailures,
    CloneFailures,
    SavedVmFailures,
    LabFailures,
    RemoteFailures,
    BridgeFailures,
    ArchiveFailures,
    VagrantFailures,
    CliFailures {}

export type Reason = keyof FailureFields;

export type FailureOf<R extends Reason> = { readonly reason: R } & FailureFields[R];

/** Overrides the reason's default `left` when the failure occurred earlier or later in a command than usual. */
interface LeftOverride {
  readonly left?: 'nothing' | 'known' | 'unknown';
}

interface Convertible {
  /** A Vagrantfile or an inventory. Its conversion replaces the commands that the reason suggests. */
  readonly convertFrom?: string;
}

export type Failure = { readonly [R in Reason]: FailureOf<R> & LeftOverride & Convertible }[Reason];

/** Creates a failure. The compiler checks the fields against the reason. */
export function failure<R extends Reason>(reason: R, fields: FailureFields[R]): FailureOf<R> {
  return { reason, ...fields };
}
