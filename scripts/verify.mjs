// Runs the static checks and the test suites, from a fresh clone. Continues after a failure and ends with one line of counts.
import { setMaxListeners } from 'node:events';
import { availableParallelism, constants } from 'node:os';
import { join } from 'node:path';
import { cache, root } from './lib/checkout.mjs';
import { run } from './lib/run.mjs';
import { coreSeconds, durationsFile, elapsedSeconds, formatSeconds, saveDurations } from './verify/durations.mjs';
import { parseOptions, usage, UsageError } from './verify/options.mjs';
import { openResults, resultDirectory } from './verify/results.mjs';
import { currentRevision, findEarlierRun } from './verify/revisions.mjs';
import { seedOf } from './verify/seeds.mjs';
import { selectSuites } from './verify/selection.mjs';
import { runStaticChecks } from './verify/static-checks.mjs';
import { openSystemPath } from './verify/system-path.mjs';
import { runTests } from './verify/tests.mjs';

const system = openSystemPath(process.env.PATH);
process.once('exit', system.close);
const env = { ...process.env, PATH: system.path, PADDOCK_CACHE: cache, FORCE_COLOR: '0', NO_COLOR: '1' };
const totals = { passed: 0, failed: 0, skipped: 0 };
const summary = [];
const print = (line) => process.stdout.write(`${line}\n`);
const secondsSince = (startedMs) => (performance.now() - startedMs) / 1000;
const interruption = new AbortController();
const { signal } = interruption;

/** Adds counts and notes to the summary, and returns the outcome. */
function record(name, seconds, { notes = [], ...counts }) {
  for (const key of Object.keys(totals)) totals[key] += counts[key] ?? 0;
  let outcome = counts.left > 0 ? 'partial' : 'ok';
  if (counts.failed > 0) outcome = 'FAILED';
  summary.push(
    `  ${outcome.padEnd(7)} ${name} (${formatSeconds(seconds)})`,
    ...notes.map((note) => `            ${note}`),
  );
  return outcome;
}

/** Times a stage. `work` returns its counts. Returns true if the stage passed. */
async function stage(name, work) {
  if (signal.aborted) return false;
  const startedMs = performance.now();
  const counts = await work();
  const seconds = secondsSince(startedMs);
  const outcome = record(name, seconds, signal.aborted ? { left: 1 } : counts);
  print(`--- ${outcome}: ${name} (${formatSeconds(seconds)})`);
  return outcome === 'ok';
}

async function setUp(suites) {
  print('\n=== setup');
  const wanted = suites.some(({ isSlow }) => isSlow) ? '--release-tests' : '--tests';
  const options = { env, cwd: root, timeoutMs: 45 * 60_000, usesTerminal: true };
  const { status } = await run([join(root, 'scripts', 'setup.sh'), wanted], options);
  return status === 0 ? { passed: 1 } : { failed: 1 };
}

async function test(selected, context) {
  print('\n=== tests');
  // The release tier also needs the user's micromamba.
  const envOf = ({ tier }) => (tier === 'quick' ? env : { ...env, PATH: `${env.PATH}:${process.env.PATH}` });
  const suites = await runTests(selected, { ...context, envOf, print, signal, cores: availableParallelism() });
  for (const [index, suite] of suites.entries()) {
    const seconds = elapsedSeconds(suite.results);
    const isWhole = selected[index].tier === 'release' && suite.failed + suite.left === 0;
    const cost = isWhole ? `, ${(coreSeconds(selected[index], suite.results) / 3600).toFixed(2)} core-hours` : '';
    record(`tests: ${suite.name}${cost}`, seconds, suite);
  }
  if (signal.aborted || totals.failed > 0) await removeAbandonedLabs();
}

/** VMs outlive a killed test. Vite loads the TypeScript of the test rig, and exists only after the setup. */
async function removeAbandonedLabs() {
  const { runnerImport } = await import('vite');
  const { module } = await runnerImport(join(root, 'test', 'lab', 'abandoned-labs.ts'));
  module.removeAbandonedLabs();
}

async function verify(options) {
  const { suites, hasStaticChecks } = selectSuites(options);
  const earlier = options.resumeFrom === undefined ? null : findEarlierRun(root, options.resumeFrom);
  const context = { checkout: root, revision: currentRevision(root), resume: options.resume, earlier };
  if (await stage('setup', () => setUp(suites))) {
    if (hasStaticChecks) await runStaticChecks(env, stage);
    if (suites.length > 0) await test(suites, context);
  }
  print(`\n${summary.join('\n')}\n`);
  print(`This run: ${formatSeconds(secondsSince(0))}. Results: .cache/verify/${context.revision}/`);
  print(`${totals.passed} passed, ${totals.failed} failed, ${totals.skipped} skipped`);
  if (!signal.aborted) return totals.failed === 0 ? 0 : 1;
  print('Interrupted. Add --resume to continue.');
  return 128 + constants.signals[signal.reason];
}

function updateDurations(options) {
  const { revision } = findEarlierRun(root, options.durationsFrom);
  const results = openResults(resultDirectory(root, revision, 'release', seedOf(root, revision, 'release', env)));
  const count = saveDurations(selectSuites(options).suites, results);
  if (count === 0) throw new UsageError(`the commit ${revision} has no durations; run the release tier first`);
  print(`Updated ${count} records in ${durationsFile}.`);
}

// Each running task listens for both.
setMaxListeners(0, process, signal);
// npm forwards the signal of a terminal, so it can arrive twice.
for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => interruption.abort(name));

try {
  const options = parseOptions(process.argv.slice(2));
  if (options.help) print(usage);
  else if (options.durationsFrom !== undefined) updateDurations(options);
  else process.exitCode = await verify(options);
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  process.stderr.write(`verify: ${error.message}\n`);
  process.exitCode = 2;
}
