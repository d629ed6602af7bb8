// The part of guest setup for a root disk that came from another node, through `image commit` or `disk import`.
import type { Instant } from '../../core/base/primitives.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import type { DesiredSetup } from '../../core/guest/setup.ts';
import { settingsStepName } from '../../core/provision/model.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { withResult } from '../../core/state/provisioning.ts';
import type { GuestInfo, ReadyGuest } from '../../ports/guest.ts';
import type { NodeContext } from '../runtime/context.ts';

/** Returns the login key that the guest keeps while it removes the others. Undefined if the disk is its own. */
export async function loginKeyIfInherited(
  { ports }: NodeContext,
  desired: DesiredSetup,
  { marker }: GuestInfo,
): Promise<Result<string | undefined>> {
  return marker === null || marker.uuid === desired.uuid ? ok(undefined) : ports.guest.loginKey();
}

/** Records inherited guest settings as outdated, so that the built-in step replaces or undoes them. */
export function withInheritedSettings(record: NodeRecord, { scriptResult }: ReadyGuest, at: Instant): NodeRecord {
  const hasSettings = scriptResult?.ok === true && scriptResult.value.stdout.split('\n').includes('inherited settings');
  return hasSettings ? withResult(record, { step: settingsStepName, digest: 'inherited', status: 'done', at }) : record;
}
