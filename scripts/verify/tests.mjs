// Runs the test files that still need a result.
import { closeSync, mkdirSync, openSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { root } from '../lib/checkout.mjs';
import { run } from '../lib/run.mjs';
import { formatSeconds, readDurations } from './durations.mjs';
import { runQueue } from './queue.mjs';
import { hasPassed, openResults, resultDirectory } from './results.mjs';
import { inheritSeed, seedOf } from './seeds.mjs';
import { tiers } from './tiers.mjs';
import { weightOf } from './weights.mjs';

const vitest = join(root, 'node_modules', '.bin', 'vitest');

/** A test that writes its expected output cannot fail. Outside CI, Vitest would write a missing snapshot. */
const withoutRecording = { UPDATE_SNAPSHOT: 'none', GENERATE: undefined, PADDOCK_TEST_RECORD: undefined };

/** Returns each suite with the counts and results of all its files, including those that passed in an earlier run. */
export async function runTests(selected, context) {
  const { checkout, revision, earlier, print } = context;
  if (earlier !== null && selected.some(({ tier }) => tier === 'release'))
    inheritSeed(checkout, revision, earlier.revision);
  const suites = selected.map((suite) => openSuite(suite, context));
  for (const line of new Set(suites.map(({ tier, seed }) => `The ${tier} tier has PADDOCK_TEST_SEED=${seed}`)))
    print(line);
  const durations = readDurations();
  const tasks = suites.flatMap((suite) => tasksOf(suite, durations));
  await runQueue(tasks, context, (task) => (task.suite.tier === 'quick' ? runVitest : runWithLog)(task, context));
  return suites.map((suite) => summarize(suite, context.signal.aborted));
}

/** Adds the suite's seed and environment, its stored results and the files that are due. */
function openSuite(suite, { checkout, revision, resume, earlier, envOf }) {
  const { files, tier } = suite;
  const given = envOf(suite);
  const seed = seedOf(checkout, revision, tier, given);
  const env = { ...given, ...tiers[tier].env, ...withoutRecording, PADDOCK_TEST_SEED: seed };
  const results = openResults(resultDirectory(checkout, revision, tier, seed));
  if (earlier !== null) {
    const old = openResults(resultDirectory(checkout, earlier.revision, tier, seed));
    for (const file of files.filter((file) => !earlier.changed.includes(file) && results.read(file) === null)) {
      const result = old.read(file);
      if (hasPassed(result)) results.write(file, { takenFrom: earlier.revision, ...result });
    }
  }
  const due = files.filter((file) => !resume || !hasPassed(results.read(file)));
  return { stallMs: tiers[tier].stallMs, ...suite, seed, env, results, due, unstarted: new Set(due) };
}

/** A task is one Vitest process. Short files share a process, which has a worker on every core. */
function tasksOf(suite, durations) {
  const { name, due, hasLongFiles } = suite;
  if (hasLongFiles) return due.map((file) => ({ suite, name: file, files: [file], ...weightOf(file, durations) }));
  return due.length === 0 ? [] : [{ suite, name: `test/${name}`, files: due, cores: Infinity, debianGuests: 0 }];
}

/** Appends Vitest's output to a log, and prints one line as each file ends. */
async function runWithLog(task, context) {
  const { results } = task.suite;
  const log = join(results.directory, `${task.name}.log`);
  mkdirSync(dirname(log), { recursive: true });
  const into = openSync(log, 'a');
  const unreported = new Set(task.files);
  const report = (file) => {
    unreported.delete(file);
    const result = results.read(file);
    const title = result === null ? file : `${file} (${formatSeconds(result.seconds)})`;
    context.print(hasPassed(result) ? `ok     ${title}` : `FAILED ${title}: see ${relative(context.checkout, log)}`);
  };
  const reportFinished = () => {
    for (const file of unreported) if (results.read(file) !== null) report(file);
  };
  const timer = task.files.length > 1 ? setInterval(reportFinished, 1000) : undefined;
  await runVitest(task, { ...context, into });
  clearInterval(timer);
  closeSync(into);
  reportFinished();
  if (!context.signal.aborted) for (const file of unreported) report(file);
}

async function runVitest({ suite, name, files }, { checkout, signal, into, print }) {
  const { env, results, stallMs, unstarted } = suite;
  for (const file of files) {
    unstarted.delete(file);
    results.remove(file);
  }
  const reporters = ['--reporter=default', `--reporter=${join(import.meta.dirname, 'reporter.mjs')}`];
  const { status, timedOut } = await run([vitest, 'run', ...reporters, ...files.map((file) => join(checkout, file))], {
    env: { ...env, PADDOCK_VERIFY_RESULTS: results.directory, PADDOCK_VERIFY_PID: String(process.pid) },
    cwd: checkout,
    timeoutMs: stallMs,
    reportsProgress: true,
    into,
    signal,
  });
  if (timedOut) print(`Ended ${name}, because no test has finished for ${formatSeconds(stallMs / 1000)}.`);
  if (status === 0 || signal.aborted) return;
  // If no file explains the failure, then none of these results can be trusted.
  if (files.every((file) => hasPassed(results.read(file)))) for (const file of files) results.remove(file);
}

function summarize({ name, tier, seed, files, due, unstarted, results }, isInterrupted) {
  const left = isInterrupted ? due.filter((file) => unstarted.has(file) || results.read(file) === null) : [];
  const ended = files.filter((file) => !left.includes(file));
  const notes = [];
  if (due.length < files.length) notes.push(`${files.length - due.length} of ${files.length} files passed earlier`);
  if (left.length > 0) notes.push(`${left.length} of ${files.length} files are left`);
  const summary = {
    name,
    passed: 0,
    failed: 0,
    skipped: 0,
    left: left.length,
    notes,
    results: ended.map(results.read),
  };
  const skips = new Map();
  const otherCommits = new Set();
  const failedFiles = [];
  for (const file of ended) {
    const { passed = 0, skipReasons = [], failures = ['did not finish'], takenFrom } = results.read(file) ?? {};
    summary.passed += passed;
    summary.skipped += skipReasons.length;
    for (const reason of skipReasons) skips.set(reason, (skips.get(reason) ?? 0) + 1);
    summary.failed += failures.length;
    if (failures.length > 0) {
      notes.push(`${file}: ${failures[0].split('\n')[0]}`);
      failedFiles.push(file);
    }
    if (takenFrom !== undefined) otherCommits.add(takenFrom);
  }
  if (failedFiles.length > 0) notes.push(`replay: ${replayCommand(tier, seed, failedFiles)}`);
  for (const [reason, count] of skips) notes.push(`${count} skipped: ${reason}`);
  if (otherCommits.size > 0) notes.push(`includes results of other commits: ${[...otherCommits].join(', ')}`);
  return summary;
}

function replayCommand(tier, seed, files) {
  const args = tier === 'release' ? ['--release', ...files] : files;
  return `PADDOCK_TEST_SEED=${seed} npm run verify -- ${args.join(' ')}`;
}
