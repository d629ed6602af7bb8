// The operations that an operation of another family may call, as `context.operations`. A family imports no other family,
// so the results are named here, and call.ts checks them against the real operations.
import type { Result } from '../core/errors/result.ts';
import type { StoredImage } from '../core/image/records.ts';
import type { OperationReport, ProvisionReport, Summary } from '../core/report/reports.ts';
import type { DestructionPreview } from '../engine/lifecycle/destroy.ts';
import type { Preview } from '../engine/runtime/mutation.ts';
import type { OperationContext } from '../lab/context.ts';
import type { InputOf } from './specs.ts';

/** The result of an operation that runs transitions. */
export interface ChangeResult {
  readonly report: OperationReport;
  /** The requested nodes with groups expanded, or null for all nodes. */
  readonly scope: readonly string[] | null;
}

type Change =
  | 'up'
  | 'reload'
  | 'resize'
  | 'provision'
  | 'stop'
  | 'destroy'
  | 'purge'
  | 'clone'
  | 'snapshot save'
  | 'snapshot restore';

interface Results extends Record<Change, ChangeResult> {
  readonly 'stop preview': Preview;
  readonly 'purge preview': DestructionPreview;
  readonly 'exec nodes': ProvisionReport;
  readonly 'node log': { readonly text: string };
  readonly 'image info': unknown;
  readonly 'image pull': readonly Result<{ readonly image: StoredImage }>[];
  readonly summary: Summary;
  readonly groups: readonly { readonly name: string; readonly nodes: readonly string[] }[];
  readonly 'group members': readonly string[] | null;
}

/** Each runs where the lab of its context is. */
export type OtherOperations = {
  readonly [Name in keyof Results]: (
    request: InputOf<Name>,
    context: OperationContext,
  ) => Promise<Result<Results[Name]>>;
};

export interface CallContext extends OperationContext {
  readonly operations: OtherOperations;
}
