// The part of guest setup that replaces the keys that a copy inherited from its source.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { OwnKeys } from '../../core/guest/setup.ts';
import { isRekeyDue } from '../../core/guest/wake.ts';
import { storedLockout } from '../../core/guest/warnings.ts';
import type { ActionOf } from '../../core/plan/actions.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { Running } from '../../core/state/permits.ts';
import type { GuestKey } from '../../ports/guest.ts';
import { hostKeyEntries } from '../inspect/guests.ts';
import { getNodeRecord, type NodeContext } from '../runtime/context.ts';
import type { RecordUpdate } from '../runtime/step-runner.ts';
import { releaseFrozenFiles } from './base-images.ts';

/** Returns undefined unless the guest needs its keys. */
export async function loadOwnKeys(context: NodeContext): Promise<Result<OwnKeys | undefined>> {
  const { guest, layout, nodeFiles } = context.ports;
  const record = getNodeRecord(context);
  if (!isRekeyDue(record)) return ok(undefined);
  const loginKey = await guest.loginKey();
  if (!loginKey.ok) return loginKey;
  const hostKey = await nodeFiles.readHostKey(layout.absolute(labPaths.hostKey(record.uuid)));
  if (!hostKey.ok) return hostKey;

  return ok({
    loginKey: loginKey.value,
    hostKey: encodeKey(hostKey.value),
    revokedKeys: record.origin?.revokedKeys ?? [],
  });
}

/** The input of set-up.sh has one line for each key. */
export function encodeKey({ privateKey, publicKey }: GuestKey): OwnKeys['hostKey'] {
  return { privateBase64: Buffer.from(privateKey).toString('base64'), publicKey };
}

/**
 * Stops trusting the source's host key, and deletes its login key. Unlike other problems in setup, keys that were not
 * replaced fail the step, because the copy is open to its source.
 */
export async function finishRekey(
  context: NodeContext,
  permit: Running<ActionOf<'set_up_guest'>>,
  recordUpdate: RecordUpdate,
  { rekeyed = false, warnings }: { readonly rekeyed?: boolean; readonly warnings: readonly string[] },
): Promise<Result<void>> {
  const record = getNodeRecord(context);
  if (record.origin === undefined) return ok(undefined);
  // An interrupted setup may have left the files.
  if (!isRekeyDue(record)) return releaseFrozenFiles(context, permit);
  if (!rekeyed)
    return fail(
      failure('keys_not_replaced', { node: context.name, warnings, lockout: storedLockout(record, warnings) }),
    );
  const recorded = await recordUpdate({ outputs: { rekeyDue: null } });
  const pinned = recorded.ok ? await context.ports.guest.pinHostKeys(hostKeyEntries(context.session.state)) : recorded;
  return pinned.ok ? releaseFrozenFiles(context, permit) : pinned;
}
