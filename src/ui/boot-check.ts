// Renders the report of `doctor --boot`.
import { oneLine } from '../core/base/text.ts';
import { failure } from '../core/errors/result.ts';
import type { BootReport } from '../core/report/boot-check.ts';
import { stderrLines } from './errors.ts';
import { formatDuration, formatTable, type Terminal } from './format.ts';
import { doctorJson } from './listings.ts';
import { type FinalOutcome, success } from './outcomes.ts';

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
