// Refuses an entry of `guest_dirs` that would hide a tracked file, which Git in the node would take for deleted.
import { fail, failure, type Failure, ok, type Result } from '../core/errors/result.ts';
import type { ResolvedLab } from '../core/manifest/model.ts';
import { findTrackedFiles } from './compose.ts';

/** Only the commands that apply a manifest check this, so an existing lab stays usable. */
export function requireUntrackedGuestDirs(desired: ResolvedLab | null, scope: readonly string[] | null): Result<void> {
  const failures: Failure[] = [];
  for (const { spec } of desired?.nodes ?? []) {
    for (const { host, guest, guestDirs = [] } of scope?.includes(spec.name) === false ? [] : spec.shares) {
      for (const [entry, [file = entry]] of findTrackedFiles(host, guestDirs).value)
        failures.push(failure('share_guest_dir_tracked', { node: spec.name, guest, entry, file }));
    }
  }
  return failures.length === 0 ? ok(undefined) : fail(...failures);
}
