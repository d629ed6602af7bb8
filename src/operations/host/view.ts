import type { SetUpHostReport } from '../../core/report/reports.ts';
import { success } from '../../ui/outcomes.ts';
import type { Views } from '../render.ts';
import { bootOutcome, doctorJson, doctorText } from './doctor-view.ts';

export const views: Views = {
  doctor(report, _request, context) {
    const output = { json: doctorJson(report, context.commandOptions), text: doctorText(report, context) };
    if (report.ready) return success(output);
    const missing = report.findings.filter(({ state }) => state === 'missing');
    const failures = missing.flatMap((finding) => finding.failures);
    return { kind: 'failed', failures, report: { ...output, status: 'error' } };
  },
  'doctor --boot': (report, _request, { commandOptions }) => bootOutcome(report, commandOptions),
  setup(report) {
    const { status, missing, packages, command } = report;
    return success({
      json: { status, missing: missing.map(({ tool }) => tool), packages, command },
      text: setupText(report),
    });
  },
};

function setupText({ status, missing, packages, command }: SetUpHostReport): string {
  if (status === 'nothing_missing') return 'nothing is missing';
  if (status === 'installed') return `installed: ${packages.join(', ')}`;
  return [`missing: ${missing.map(({ tool }) => tool).join(', ')}`, `would run: ${command ?? ''}`].join('\n');
}
