// The warnings that follow from a node's state: those of its last setup, its disks and its pending updates.
import { diskPath, reformatSnapshots } from '../spec/disks.ts';
import type { GuestStage, NodeRecord, LabState } from '../state/model.ts';
import { recordedPower } from '../state/power.ts';
import type { Resource } from '../state/resources.ts';
import { type Warning, warning } from '../warnings/catalog.ts';
import { type Lockout, readSudoRefusal } from './lockout.ts';
import { type PendingUpdate, pendingGuestUpdates } from './pending.ts';
import { isReseedDue } from './wake.ts';

/**
 * A stage, the reseed that precedes the stages, `sudo` for its refusal, `unwritable` for a mount point that refuses
 * writes, or `setup` for another failure of the whole.
 */
type SetupPart = GuestStage | 'reseed' | 'sudo' | 'unwritable' | 'setup';

const pendingReasons = {
  control_revoke: 'control_key_outdated',
  devices: 'device_setup_pending',
  peer_keys: 'peer_keys_outdated',
  remount: 'remount_pending',
  reseed: 'reseed_pending',
} as const satisfies { readonly [U in PendingUpdate]: Warning['reason'] };

/** The state stores each setup warning as `PART: TEXT`. The text of a disk or share starts with `MOUNT_POINT: `. */
export function storedWarning(part: SetupPart, text: string): string {
  return `${part}: ${text}`;
}

/** True if a stored warning belongs to this part and, if one is given, to this mount point. */
export function isWarningOf(stored: string, part: SetupPart, mountPoint?: string): boolean {
  return stored.startsWith(storedWarning(part, mountPoint === undefined ? '' : `${mountPoint}: `));
}

/** Returns the reason that the last guest setup gave for leaving a disk or a share unmounted. */
export function setupProblem({ guest }: NodeRecord, part: 'disks' | 'shares', path: string): string | null {
  if (guest?.unmounted?.includes(path) !== true) return null;
  const stored = guest.warnings.find((each) => isWarningOf(each, part, path));
  return stored?.slice(storedWarning(part, `${path}: `).length) ?? null;
}

/** Returns the refusal by sudo that kept a setup from running. */
export function storedLockout(record: NodeRecord, stored: readonly string[]): Lockout | undefined {
  const output = stored.find((each) => isWarningOf(each, 'sudo'))?.slice(storedWarning('sudo', '').length);
  return output === undefined ? undefined : readSudoRefusal(record.labSettings.envelope.user, output);
}

/** Returns the mount points that the last setup found unwritable. */
export function storedUnwritable({ guest }: NodeRecord): readonly string[] {
  const stored = (guest?.warnings ?? []).filter((each) => isWarningOf(each, 'unwritable'));
  return stored.map((each) => each.slice(storedWarning('unwritable', '').length));
}

export function guestWarnings(record: NodeRecord, state: Pick<LabState, 'lab' | 'nodes'>): readonly Warning[] {
  const node = record.name;
  // Once other memory is loaded, the failure of an earlier reseed says nothing about the guest.
  const isOutdated = (detail: string): boolean => isReseedDue(record) && isWarningOf(detail, 'reseed');
  const stored = (record.guest?.warnings ?? []).filter(
    (detail) => !isOutdated(detail) && !isWarningOf(detail, 'unwritable'),
  );
  const setup = stored.map((detail) =>
    isWarningOf(detail, 'setup') || isWarningOf(detail, 'sudo')
      ? warning('guest_setup_failed', { node, detail, lockout: storedLockout(record, [detail]) })
      : warning('guest_setup_limited', { detail }),
  );
  const paths = storedUnwritable(record);
  if (paths.length > 0 && recordedPower(record) !== 'stopped')
    setup.push(warning('file_system_unwritable', { node, paths }));
  const pending = pendingGuestUpdates(record, state).map((update) => warning(pendingReasons[update], { node }));
  return [...setup, ...diskWarnings(record), ...pending];
}

/** Only a fully created node (`committed`) has disks that the user can restore. */
function diskWarnings(record: NodeRecord): readonly Warning[] {
  if (record.phase !== 'committed') return [];
  const warnings = [...growthWarnings('vm_disk', record.rootDisk)];
  for (const disk of record.disks) {
    const path = diskPath(record.spec, disk.disk);
    warnings.push(...growthWarnings(`vm_disks[${path}].size`, disk), ...reformatWarnings(record.name, path, disk));
  }
  return warnings;
}

function growthWarnings(variable: string, { outputs: { growthDue, growthBlocker } }: Resource): readonly Warning[] {
  if (growthDue !== true || typeof growthBlocker !== 'string') return [];
  return [warning('file_system_not_grown', { variable, problem: growthBlocker })];
}

function reformatWarnings(node: string, path: string, { outputs }: Resource): readonly Warning[] {
  const warnings: Warning[] = [];
  if (typeof outputs.reformatBlocker === 'string')
    warnings.push(warning('disk_not_reformatted', { path, problem: outputs.reformatBlocker }));
  const snapshots = reformatSnapshots(outputs);
  if (snapshots.length > 0 || outputs.reset === 'failed')
    warnings.push(warning('disk_damaged', { node, path, outcome: describeReformat(outputs), snapshots }));
  return warnings;
}

function describeReformat({ reset, resetWhy }: Resource['outputs']): string {
  switch (reset) {
    case 'begun':
      return 'a reformat was started, which may still be running unless the guest has rebooted';
    case 'failed':
      return `reformatting it failed (${String(resetWhy)})`;
    case 'mended':
      return 'has since been repaired or reformatted';
    default:
      return 'was reformatted';
  }
}
