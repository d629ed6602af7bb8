// `doctor --boot`: creates, tests and destroys a temporary lab, and reports each step.
import { release } from 'node:os';
import { basename } from 'node:path';
import { describeFailure } from '../../../core/errors/catalog.ts';
import { all, fail, type Failure, ok, type Result } from '../../../core/errors/result.ts';
import { consoleLines } from '../../../core/guest/boot-console.ts';
import { remoteCommand } from '../../../core/guest/ssh.ts';
import { lacksShareTransport } from '../../../core/image/catalog.ts';
import type { StoredImage } from '../../../core/image/records.ts';
import {
  type BootReport,
  type BootStep,
  type GuestFacts,
  guestFactsScript,
  parseGuestFacts,
  redactReport,
} from '../../../core/report/boot-check.ts';
import type { DoctorReport } from '../../../core/report/reports.ts';
import { needsHostIds } from '../../../core/shares/access.ts';
import { userHome } from '../../../lab/compose.ts';
import type { LabPorts } from '../../../lab/environment.ts';
import type { EventSink } from '../../../ports/host.ts';
import type { CallContext } from '../../other-operations.ts';
import { doctor } from '../doctor.ts';
import { boot, labSteps, type Trial } from './steps.ts';
import { openTrialLab, type TrialLab } from './trial-lab.ts';

export interface BootRequest {
  readonly selector: string;
  /** The architecture of the guests, or null for that of the host. */
  readonly arch: 'amd64' | 'arm64' | null;
  /** The time limit of the whole first `up`, if any. */
  readonly timeoutSeconds: number | null;
  /** The lab's `vm_boot_timeout`, or null for the default. */
  readonly bootTimeoutSeconds: number | null;
}

const maxConsoleLines = 40;

/** A mistake in the image's name is an error of the command, not a failed step. */
export async function runBootCheck(
  request: BootRequest,
  ports: LabPorts,
  context: CallContext,
): Promise<Result<BootReport>> {
  const { selector } = request;
  const described = await context.operations['image info']({ selector, arch: request.arch }, context);
  if (!described.ok && described.failures.some(({ reason }) => reason === 'image_unknown')) return described;
  const lab = await openTrialLab(context, ports);
  const recorder = new StepRecorder(lab, ports.events, context.signal);
  const facts: Facts = { doctor: { ready: false, findings: [] }, image: null, guest: null, console: [] };
  const onAbort = (): void => {
    ports.events.emit({ kind: 'note', text: 'removing the temporary lab; if it remains, paddock doctor removes it' });
  };
  context.signal.addEventListener('abort', onAbort);
  try {
    await runSteps({ ...request, lab, recorder, ports }, facts, context);
  } finally {
    await recorder.cleanUp();
    context.signal.removeEventListener('abort', onAbort);
  }
  const { steps } = recorder;
  const { platform, arch, versions } = process;
  const report = {
    passed: !context.signal.aborted && steps.every(({ status }) => status !== 'failed'),
    version: ports.version,
    host: { platform, kernel: release(), arch, node: versions.node },
    doctor: facts.doctor,
    image: { name: selector, digest: facts.image?.digest ?? null },
    ...{ guest: facts.guest, steps, console: facts.console },
  };
  const setting = context.env['PADDOCK_MIRROR'] ?? '';
  const mirror = URL.canParse(setting) ? new URL(setting).href : '';
  return ok(redactReport(report, { home: userHome(context.env), directoryName: basename(lab.directory), mirror }));
}

interface Facts {
  doctor: DoctorReport;
  image: StoredImage | null;
  guest: GuestFacts | null;
  console: readonly string[];
}

interface Check extends BootRequest {
  readonly lab: TrialLab;
  readonly recorder: StepRecorder;
  readonly ports: LabPorts;
}

async function runSteps(
  { selector, arch, timeoutSeconds, bootTimeoutSeconds, lab, recorder, ports }: Check,
  facts: Facts,
  context: CallContext,
): Promise<void> {
  const finding = (name: string) => facts.doctor.findings.find((each) => each.name === name);
  await recorder.require('host', async () => {
    facts.doctor = await doctor(ports, arch ?? undefined);
    const missing = facts.doctor.findings
      .filter(({ state }) => state === 'missing')
      .flatMap(({ failures }) => failures);
    return missing.length > 0 ? fail(...missing) : ok(`QEMU ${finding('QEMU')?.saw?.split(',')[0] ?? ''}`);
  });
  await recorder.require('image', async () => {
    const results = await context.operations['image pull']({ selectors: [selector], arch }, context);
    const pulled = results.ok ? all(results.value) : results;
    if (!pulled.ok) return pulled;
    facts.image = pulled.value[0]?.image ?? null;
    return ok(facts.image?.alias ?? selector);
  });

  const server = await ports.shareServers.find();
  const takesHostUid = server.ok && needsHostIds(server.value);
  const hasVirtiofs =
    server.ok && !lacksShareTransport(selector, 'virtiofs') && (takesHostUid || server.value.mapping.kind !== 'none');
  const observe: Trial['observe'] = async (node, labName) => {
    const output = await lab.run(
      node,
      'describe itself',
      remoteCommand(['sudo', '-n', 'sh', '-c', guestFactsScript]),
      labName,
    );
    if (output.ok) facts.guest = parseGuestFacts(output.value, facts.guest);
  };
  const trial = (): Trial => {
    if (facts.image === null) throw new Error('a step ran without an image');
    return { lab, selector, image: facts.image, hasVirtiofs, observe };
  };
  await recorder.require('boot', async () => {
    if (arch !== null) await lab.edit({ vm_arch: arch });
    if (bootTimeoutSeconds !== null) await lab.edit({ vm_boot_timeout: bootTimeoutSeconds });
    if (takesHostUid) await lab.edit({ node_admin_uid: 'host' });
    const booted = await boot(trial(), timeoutSeconds);
    const log = booted.ok
      ? null
      : await context.operations['node log']({ node: 'meta', source: 'serial', lines: maxConsoleLines }, lab.context());
    facts.console = consoleLines(log?.ok === true ? log.value.text : '');
    return booted;
  });
  for (const [name, step] of labSteps) {
    // Most cloud kernels lack 9p, and `doctor` already reports such a host as limited.
    await recorder.attempt(name, () => step(trial()), name === 'share' && !hasVirtiofs ? 'skipped' : 'failed');
  }
}

/** Times the steps, and skips those that follow an interrupt or the failure of a required step. */
class StepRecorder {
  readonly steps: BootStep[] = [];
  readonly #lab: TrialLab;
  readonly #events: EventSink;
  readonly #signal: AbortSignal;
  #isBlocked = false;

  constructor(lab: TrialLab, events: EventSink, signal: AbortSignal) {
    this.#lab = lab;
    this.#events = events;
    this.#signal = signal;
  }

  async require(name: string, run: () => Promise<Result<string>>): Promise<void> {
    await this.attempt(name, run, 'failed');
    this.#isBlocked ||= this.steps.at(-1)?.status !== 'passed';
  }

  async attempt(name: string, run: () => Promise<Result<string>>, onFailure: BootStep['status']): Promise<void> {
    if (this.#isBlocked || this.#signal.aborted)
      this.steps.push({ name, status: 'skipped', durationMs: 0, detail: '', problems: [], warnings: [] });
    else await this.#record(name, run, () => (this.#signal.aborted ? 'skipped' : onFailure));
  }

  cleanUp(): Promise<void> {
    const purge = async (): Promise<Result<string>> => {
      const removed = await this.#lab.remove();
      return removed.ok ? ok('nothing is left') : removed;
    };
    return this.#record('purge', purge, () => 'failed');
  }

  async #record(
    name: string,
    run: () => Promise<Result<string>>,
    statusOfFailure: () => BootStep['status'],
  ): Promise<void> {
    this.#events.emit({ kind: 'note', text: `checking: ${name}` });
    const startMs = performance.now();
    const result = await run();
    // The messages of an interrupted operation say that its VMs keep running, but the purge follows.
    const isReported = (each: Failure): boolean => !this.#signal.aborted || describeFailure(each).class !== 'cancelled';
    this.steps.push({
      name,
      status: result.ok ? 'passed' : statusOfFailure(),
      durationMs: Math.round(performance.now() - startMs),
      detail: result.ok ? result.value : '',
      problems: result.ok ? [] : result.failures.filter(isReported).map(describeProblem),
      warnings: [...new Set(this.#lab.warnings.splice(0))],
    });
  }
}

function describeProblem(each: Failure): BootStep['problems'][number] {
  const { reason, message } = describeFailure(each);
  if ('console' in each) return { reason, message, output: each.console.join('\n') };
  const output = 'command' in each && typeof each.command === 'object' ? each.command.stderr : '';
  return { reason, message, output };
}
