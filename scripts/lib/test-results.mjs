/** Counts the tests in a Vitest JSON report. A skipped test counts as failed unless it has the tag `optional`. */
export function countResults(report, exitStatus) {
  const counts = { passed: 0, failed: 0, skipped: 0, unexpectedSkips: [] };
  for (const file of report.testResults) {
    for (const { status, tags, fullName } of file.assertionResults) {
      if (status === 'passed' || status === 'failed') counts[status] += 1;
      else if (tags.includes('optional')) counts.skipped += 1;
      else counts.unexpectedSkips.push(`${file.name}: ${fullName}`);
    }
  }
  counts.failed += counts.unexpectedSkips.length;
  // A suite that crashed or ran nothing has failed, even without a failed test.
  if (exitStatus !== 0 || counts.passed === 0) counts.failed = Math.max(counts.failed, 1);
  return counts;
}
