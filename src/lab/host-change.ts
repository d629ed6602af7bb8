// Plans, confirms and applies a change that needs root, such as a new device or a block in the hosts file.
import { confirmedCommandLine, type RepeatableCommand } from '../core/commands/lines.ts';
import { plainCommand } from '../core/errors/catalog.ts';
import { ok, type Result } from '../core/errors/result.ts';
import type { ManifestLocation } from '../core/manifest/loaded.ts';
import { describeWarning, type Warning } from '../core/warnings/catalog.ts';
import { requireConfirmation } from '../engine/runtime/confirmation.ts';
import type { OperationContext } from './context.ts';
import { describeLab, type LabPorts } from './environment.ts';
import { openAsOwner, type OwnedLab } from './owner.ts';

export interface HostChange {
  /** The line above `plan`. */
  readonly heading: string;
  /** The commands or changed lines to show to the user. */
  readonly plan: readonly string[];
  /** The script to run as root. Null if nothing needs root. */
  readonly script: string | null;
  /** The change to the lab that follows the script. */
  readonly finish?: (signal: AbortSignal) => Promise<Result<void>>;
  readonly warnings: readonly Warning[];
}

/** Apart from `lines`, field names are public JSON keys. */
export interface HostChangeReport {
  readonly status: 'unchanged' | 'planned' | 'changed';
  readonly home: string;
  readonly uid: number;
  readonly plan: readonly string[];
  readonly warnings: readonly string[];
  /** The text of the question. Empty if the user has seen it. */
  readonly lines: readonly string[];
}

interface HostCommand {
  readonly command: RepeatableCommand;
  /** Changes nothing. */
  readonly plan: (ports: LabPorts, location: ManifestLocation) => Promise<Result<HostChange>>;
  /** The plan must succeed again after a prompt, because the script would not fail by itself if the host has changed. */
  readonly rechecks?: true;
}

interface HostRequest {
  readonly file?: string | null;
  readonly user: string | null;
  readonly yes: boolean;
  readonly dryRun: boolean;
}

export async function changeHost(
  { command, plan, rechecks }: HostCommand,
  { file = null, user, yes, dryRun }: HostRequest,
  context: OperationContext,
): Promise<Result<HostChangeReport>> {
  const opened = await openAsOwner({ command, file, user }, context);
  if (!opened.ok) return opened;
  const { lab, ports } = opened.value;
  const location = { file, cwd: context.cwd };
  const planned = await plan(ports, location);
  if (!planned.ok) return planned;
  const change = planned.value;
  const warnings = change.warnings.map((each) => describeWarning(each, context.formatCommand ?? plainCommand).message);
  const lines = [
    ...(change.script === null ? [] : [change.heading, ...change.plan.map((line) => `  ${line}`)]),
    ...warnings.map((text) => `warning: ${text}`),
  ];
  const report = {
    home: lab.home,
    uid: ports.resources.uid(),
    plan: change.plan,
    warnings,
    lines: [describeLab(lab), ...lines],
  };
  if (change.script === null && change.finish === undefined) return ok({ status: 'unchanged', ...report });
  if (dryRun) return ok({ status: 'planned', ...report });

  // Only the commands that run as root need consent.
  const asks = change.script !== null && !yes;
  if (asks) {
    const nonInteractiveCommand = confirmedCommandLine(command, { user });
    const approved = await requireConfirmation(ports, { lines, command, nonInteractiveCommand, expected: 'yes' });
    const current = approved.ok && rechecks ? await plan(ports, location) : approved;
    if (!current.ok) return current;
  }
  const applied = await apply(change, opened.value, context.signal);
  return applied.ok ? ok({ status: 'changed', ...report, ...(asks && { lines: [] }) }) : applied;
}

async function apply({ script, finish }: HostChange, { shell }: OwnedLab, signal: AbortSignal): Promise<Result<void>> {
  const ran = script === null ? ok(undefined) : await shell(script);
  return ran.ok && finish !== undefined ? finish(signal) : ran;
}
