// The temporary lab of `doctor --boot`: its directory, its manifest, and commands in its guests.
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { lastLine } from '../../../core/base/text.ts';
import { describeFailure, describeFailures, plainCommand } from '../../../core/errors/catalog.ts';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import type { Event } from '../../../core/events.ts';
import { endStartup, withoutStartupOutput } from '../../../core/guest/startup-files.ts';
import { imageVariable } from '../../../core/manifest/image-override.ts';
import type { OperationReport } from '../../../core/report/reports.ts';
import { describeWarning } from '../../../core/warnings/catalog.ts';
import { isLeftover, newScratchPath, type ScratchLocation } from '../../../lab/adapters.ts';
import type { OperationContext } from '../../../lab/context.ts';
import { labAt, type LabPorts } from '../../../lab/environment.ts';
import type { EventSink } from '../../../ports/host.ts';
import type { CallContext, OtherOperations } from '../../other-operations.ts';

export type LabName = (typeof labNames)[number];

type Variables = Readonly<Record<string, unknown>>;

const labNames = ['lab', 'clone'] as const;
const prefix = 'doctor-';
/** These explain a slow boot before it begins. */
const hostWarnings = ['kvm_denied', 'guests_emulated'];

/** The guest commands are short, but an emulated guest may still be finishing its first boot. */
const commandTimeoutMs = 5 * 60_000;

export class TrialLab {
  readonly directory: string;
  readonly manifestFile: string;
  /** Outside the cache, which cannot be shared. */
  readonly shareDirectory: string;
  /** The warnings of the operations since this was last emptied. */
  readonly warnings: string[] = [];
  readonly operations: OtherOperations;
  readonly #caller: CallContext;
  readonly #events: EventSink;
  /** The nodes whose boot has been shown, and has not ended. */
  readonly #booting = new Set<string>();

  #vars: Variables = {};
  readonly #hosts = new Map<string, Variables>();

  constructor(directory: string, caller: CallContext, events: EventSink) {
    this.directory = directory;
    this.#events = events;
    this.manifestFile = join(directory, 'paddock.yml');
    this.#caller = caller;
    this.operations = caller.operations;
    this.shareDirectory = join(tmpdir(), `paddock-${basename(directory)}`);
  }

  home(lab: LabName): string {
    return join(this.directory, lab);
  }

  /** An operation stops when the caller's signal or `timeout` aborts. */
  context(lab: LabName = 'lab', timeout?: AbortSignal): OperationContext {
    const { signal } = this.#caller;
    return this.#open(lab, timeout === undefined ? signal : AbortSignal.any([signal, timeout]));
  }

  #open(lab: LabName, signal: AbortSignal): OperationContext {
    return this.#caller.contextOf(labAt(this.home(lab)), {
      // The check has already chosen its image.
      env: { ...this.#caller.env, [imageVariable]: undefined },
      signal,
      openEvents: () =>
        Promise.resolve({
          emit: (event) => {
            this.#showBoot(event);
          },
        }),
    });
  }

  /** The check reports its own steps, so it shows only the progress of boots. */
  #showBoot(event: Event): void {
    if (event.kind === 'boot_stage' || event.kind === 'boot_output') {
      this.#booting.add(event.node);
      this.#events.emit(event);
    } else if (event.kind === 'node_finished' || event.kind === 'node_failed') {
      if (this.#booting.delete(event.node)) this.#events.emit(event);
    } else if (event.kind === 'warning' && event.warning.reason === 'console_silent') {
      // The suggested command would not reach this lab.
      this.#events.emit({ ...event, warning: { ...event.warning, node: null } });
    } else if (event.kind === 'warning' && hostWarnings.includes(event.warning.reason)) {
      this.#events.emit(event);
    }
  }

  /** Adds variables to the manifest: those of the lab, and those of hosts by address. Null removes a host. */
  async edit(vars: Variables, hosts: Readonly<Record<string, Variables | null>> = {}): Promise<void> {
    this.#vars = { ...this.#vars, ...vars };
    for (const [address, added] of Object.entries(hosts)) {
      if (added === null) this.#hosts.delete(address);
      else this.#hosts.set(address, { ...this.#hosts.get(address), ...added });
    }
    await mkdir(this.directory, { recursive: true, mode: 0o700 });
    const manifest = { all: { vars: this.#vars, hosts: Object.fromEntries(this.#hosts) } };
    await writeFile(this.manifestFile, JSON.stringify(manifest, null, 2));
  }

  /** Fails unless the operation is complete. */
  async change(operation: Promise<Result<{ readonly report: OperationReport }>>): Promise<Result<OperationReport>> {
    const result = await operation;
    if (!result.ok) return result;
    const { report } = result.value;
    for (const { name, warnings } of report.nodes)
      this.warnings.push(...warnings.map((each) => `${name}: ${describeWarning(each, plainCommand).message}`));
    if (report.status === 'complete') return ok(report);
    const failures = report.failures.map((each) => each.failure);
    return failures.length > 0 ? fail(...failures) : fail(failure('interrupted', { command: 'doctor' }));
  }

  /** Runs a shell script as the login user, and returns its trimmed output. `what` completes "NODE cannot ...". */
  async run(node: string, what: string, script: string, lab: LabName = 'lab'): Promise<Result<string>> {
    const timeout = AbortSignal.timeout(commandTimeoutMs);
    const context = this.context(lab, timeout);
    const result = await this.operations['exec nodes'](
      { nodes: [node], argv: ['sh', '-ec', `${endStartup}; ${script}`] },
      context,
    );
    if (!result.ok) return result;
    const [ended] = result.value.nodes;
    if (ended?.failure === null) return ok(withoutStartupOutput(ended.stdout).trim());
    const printed = lastLine(ended?.stderr ?? '');
    const cause = printed !== '' || ended === undefined ? printed : describeFailure(ended.failure).message;
    return fail(
      failure('boot_check_failed', { problem: `${node} cannot ${what}: ${timeout.aborted ? 'timed out' : cause}` }),
    );
  }

  /** Works after an interrupt. Keeps the directory if a lab cannot be purged, because its VMs may still run. */
  async remove(): Promise<Result<void>> {
    for (const lab of labNames.toReversed()) {
      const context = this.#open(lab, new AbortController().signal);
      const purged = await this.change(
        this.operations.purge({ yes: true, force: true, ignoreManifest: true }, context),
      );
      if (purged.ok) continue;
      const problem = `the temporary lab remains; delete it with ${plainCommand(['purge', '--home', this.home(lab)])}`;
      return fail(...purged.failures, { ...failure('boot_check_failed', { problem }), left: 'known' });
    }
    for (const path of [this.shareDirectory, this.directory]) await rm(path, { recursive: true, force: true });
    return ok(undefined);
  }
}

/** Chooses a directory in the cache, where base images can be hard links and which, unlike /tmp, is not in memory. */
export async function openTrialLab(caller: CallContext, ports: LabPorts): Promise<TrialLab> {
  await removeAbandonedTrialLabs(caller, ports);
  return new TrialLab(newScratchPath(trialLocation(ports)), caller, ports.events);
}

/** Removes the labs of killed checks. No other command shows their VMs. */
export async function removeAbandonedTrialLabs(caller: CallContext, ports: LabPorts): Promise<void> {
  const location = trialLocation(ports);
  for (const name of await readdir(location.parent).catch(() => [])) {
    if (!isLeftover(location, name)) continue;
    const removed = await new TrialLab(join(location.parent, name), caller, ports.events).remove();
    const text = removed.ok
      ? 'removed the temporary lab of an interrupted doctor --boot'
      : describeFailures(removed.failures);
    ports.events.emit({ kind: 'note', text });
  }
}

function trialLocation({ layout, processes }: LabPorts): ScratchLocation {
  return { parent: layout.cache, prefix, processes };
}
