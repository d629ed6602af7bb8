// Runs the files of one suite that still need a result.
import { join } from 'node:path';
import { root } from '../lib/checkout.mjs';
import { run } from '../lib/run.mjs';
import { openResults, resultDirectory } from './results.mjs';

const vitest = join(root, 'node_modules', '.bin', 'vitest');

const hasPassed = (result) => result?.failures?.length === 0;

/** Returns the counts of all the suite's files, including those that passed in an earlier run. */
export async function runSuite({ files, isFull }, { checkout, revision, resume, earlier, into, ...context }) {
  const env = { ...context.env, PADDOCK_TEST_FULL: isFull ? '1' : '0' };
  const directory = resultDirectory(checkout, revision, env);
  const results = openResults(directory);
  if (earlier !== null) {
    const old = openResults(resultDirectory(checkout, earlier.revision, env));
    for (const file of files.filter((file) => !earlier.changed.includes(file) && results.read(file) === null)) {
      const result = old.read(file);
      if (hasPassed(result)) results.write(file, { takenFrom: earlier.revision, ...result });
    }
  }
  const due = files.filter((file) => !resume || !hasPassed(results.read(file)));
  const notes =
    due.length < files.length ? [`${files.length - due.length} of ${files.length} files passed earlier`] : [];
  if (due.length === 0) return summarize(files, results, notes);

  for (const file of due) results.remove(file);
  const reporters = ['--reporter=default', `--reporter=${join(import.meta.dirname, 'reporter.mjs')}`];
  const { status } = await run([vitest, 'run', ...reporters, ...due.map((file) => join(checkout, file))], {
    env: { ...env, PADDOCK_VERIFY_RESULTS: directory, PADDOCK_VERIFY_PID: String(process.pid) },
    cwd: checkout,
    // Several times the usual duration, to catch a hang.
    timeoutMs: (isFull ? 360 : 20) * 60_000,
    into,
  });
  // If no file explains the failure, then none of these results can be trusted.
  if (status !== 0 && due.every((file) => hasPassed(results.read(file)))) for (const file of due) results.remove(file);
  return summarize(files, results, notes);
}

function summarize(files, results, notes) {
  const summary = { passed: 0, failed: 0, skipped: 0, notes };
  const skips = new Map();
  const otherCommits = new Set();
  for (const file of files) {
    const { passed = 0, skipReasons = [], failures = ['did not finish'], takenFrom } = results.read(file) ?? {};
    summary.passed += passed;
    summary.skipped += skipReasons.length;
    for (const reason of skipReasons) skips.set(reason, (skips.get(reason) ?? 0) + 1);
    summary.failed += failures.length;
    if (failures.length > 0) notes.push(`${file}: ${failures[0].split('\n')[0]}`);
    if (takenFrom !== undefined) otherCommits.add(takenFrom);
  }
  for (const [reason, count] of skips) notes.push(`${count} skipped: ${reason}`);
  if (otherCommits.size > 0) notes.push(`includes results of other commits: ${[...otherCommits].join(', ')}`);
  return summary;
}
