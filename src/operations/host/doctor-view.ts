// Renders the reports of `doctor` and `doctor --boot`.
import { oneLine } from '../../core/base/text.ts';
import { failure } from '../../core/errors/result.ts';
import type { BootReport } from '../../core/report/boot-check.ts';
import type { DoctorReport } from '../../core/report/reports.ts';
import { failureJson, type InvocationOptions, stderrLines } from '../../ui/errors.ts';
import { colorize, formatDuration, formatTable, type Terminal } from '../../ui/format.ts';
import { type FinalOutcome, success } from '../../ui/outcomes.ts';

const maxConsoleLines = 10;

/** The JSON also has the keys of a plain `doctor`. It repeats none of the user's options, which may name private paths. */
export function bootOutcome({ doctor, ...report }: BootReport, terminal: Terminal): FinalOutcome {
  const json = { ...report, ...doctorJson(doctor, { file: null, home: null }) };
  const output = { json, text: bootText(report, terminal) };
  if (report.passed) return success(output);
  const failed = report.steps.filter(({ status }) => status === 'failed').map(({ name }) => name);
  if (failed.length === 0) {
    const failures = [{ ...failure('interrupted', { command: 'doctor' }), left: 'nothing' as const }];
    return { kind: 'failed', failures, report: { ...output, status: 'cancelled' } };
  }
  const problem = `${report.image.name} failed at: ${failed.join(', ')}. To report a bug, attach the output of doctor --boot --json`;
  const left = failed.includes('purge') ? 'known' : 'nothing';
  return {
    kind: 'failed',
    failures: [{ ...failure('boot_check_failed', { problem }), left }],
    report: { ...output, status: 'error' },
  };
}

function bootText({ passed, image, guest, steps, console }: Omit<BootReport, 'doctor'>, terminal: Terminal): string {
  const rows = steps.map(({ name, status, durationMs, detail }) => [
    name,
    status,
    status === 'skipped' ? '-' : formatDuration(durationMs),
    detail,
  ]);
  const remarks = steps.flatMap(({ name, problems, warnings }) => [
    ...warnings.map((text) => `${name}: warning: ${oneLine(text)}`),
    ...problems.flatMap(({ message, output }) => [`${name}: ${message}`, ...stderrLines(output)]),
  ]);
  const isQuoted = steps.some(({ name, problems }) => name === 'boot' && problems.some(({ output }) => output !== ''));
  const selinux =
    guest?.selinux === 'disabled' ? '' : `, SELinux ${guest?.selinux ?? ''} with ${guest?.denials.length ?? 0} denials`;
  return [
    ...formatTable(['STEP', 'RESULT', 'TIME', 'DETAIL'], rows, terminal),
    '',
    ...remarks,
    ...(console.length === 0 || isQuoted
      ? []
      : ["the end of meta's console:", ...console.slice(-maxConsoleLines).map((line) => `  ${oneLine(line)}`)]),
    ...(guest === null ? [] : [oneLine(`guest: ${guest.system}, Linux ${guest.kernel}${selinux}`)]),
    ...(guest?.failedUnits ?? []).map((unit) => oneLine(`guest: the unit ${unit} has failed`)),
    ...(passed ? [`this host runs labs of ${image.name}`] : []),
  ]
    .join('\n')
    .trimEnd();
}

const checkStyles = { ok: 'green', limited: 'yellow', missing: 'red' } as const;
const stateWidth = 9;
const nameWidth = 15;

/** Renders each host check with its problems, then the suggested commands and the overall result. */
export function doctorText(
  report: DoctorReport,
  view: { readonly commandOptions: InvocationOptions; readonly color: boolean },
): string {
  const { ready, checks } = doctorJson(report, view.commandOptions);
  const indent = ' '.repeat(stateWidth);
  const lines = checks.flatMap(({ name, needs, state, saw, problems }) => {
    const row = state.padEnd(stateWidth) + `${name}  `.padEnd(nameWidth) + oneLine(saw ?? `needs ${needs}`);
    return [
      // Color is added after padding because escape sequences take no columns.
      colorize(state, checkStyles[state], view.color) + row.slice(state.length),
      ...problems.map(({ message }) => indent + oneLine(message)),
    ];
  });
  const commands = new Set(checks.flatMap(({ problems }) => problems.flatMap(({ next }) => next)));
  return [
    ...lines,
    ...[...commands].map((command) => `next: ${oneLine(command)}`),
    ready ? 'this host can run labs' : 'this host cannot run labs yet',
  ].join('\n');
}

/** For each check, `needs` is the requirement and `saw` is the value found on the host. */
export function doctorJson({ ready, findings }: DoctorReport, options: InvocationOptions) {
  return {
    ready,
    checks: findings.map(({ name, needs, state, saw, failures }) => ({
      name,
      needs,
      state,
      saw,
      problems: failures.map((failure) => {
        const { reason, message, next } = failureJson(failure, options);
        return { reason, message, next };
      }),
    })),
  };
}
