// Runs the static checks and the test suites, from a fresh clone. Continues after a failure and ends with one line of counts.
import { join } from 'node:path';
import { cache, root } from './lib/checkout.mjs';
import { run } from './lib/run.mjs';
import { parseOptions, selectSuites, usage, UsageError } from './verify/options.mjs';
import { currentRevision, findEarlierRun } from './verify/revisions.mjs';
import { runStaticChecks } from './verify/static-checks.mjs';
import { runSuite } from './verify/suite.mjs';
import { openSystemPath } from './verify/system-path.mjs';

const system = openSystemPath(process.env.PATH);
process.once('exit', system.close);
const env = { ...process.env, PATH: system.path, PADDOCK_CACHE: cache, FORCE_COLOR: '0', NO_COLOR: '1' };
const totals = { passed: 0, failed: 0, skipped: 0 };
const summary = [];
const print = (line) => process.stdout.write(`${line}\n`);
const secondsSince = (startedMs) => ((performance.now() - startedMs) / 1000).toFixed(1);

/** Times a stage. `work` returns its counts, and notes for the summary. Returns true if the stage passed. */
async function stage(name, work) {
  const startedMs = performance.now();
  const { notes = [], ...counts } = await work();
  for (const key of Object.keys(totals)) totals[key] += counts[key] ?? 0;
  const outcome = counts.failed > 0 ? 'FAILED' : 'ok';
  const title = `${name} (${secondsSince(startedMs)} s)`;
  summary.push(`  ${outcome.padEnd(6)} ${title}`, ...notes.map((note) => `           ${note}`));
  print(`--- ${outcome}: ${title}`);
  return outcome === 'ok';
}

async function setUp(suites) {
  print('\n=== setup');
  const wanted = suites.some(({ needsDebian }) => needsDebian) ? '--full-tests' : '--tests';
  const options = { env, cwd: root, timeoutMs: 45 * 60_000, usesTerminal: true };
  const { status } = await run([join(root, 'scripts', 'setup.sh'), wanted], options);
  return status === 0 ? { passed: 1 } : { failed: 1 };
}

async function verify(options) {
  const { suites, hasStaticChecks } = selectSuites(options);
  const earlier = options.resumeFrom === undefined ? null : findEarlierRun(root, options.resumeFrom);
  const context = { checkout: root, revision: currentRevision(root), resume: options.resume, earlier };
  if (await stage('setup', () => setUp(suites))) {
    if (hasStaticChecks) await runStaticChecks(env, stage);
    for (const suite of suites) {
      print(`\n=== tests: ${suite.name}`);
      // The full tier also needs the user's micromamba.
      const PATH = suite.isFull ? `${env.PATH}:${process.env.PATH}` : env.PATH;
      await stage(`tests: ${suite.name}`, () => runSuite(suite, { ...context, env: { ...env, PATH } }));
    }
  }
  print(`\n${summary.join('\n')}\n\nTotal: ${secondsSince(0)} s. Results: .cache/verify/${context.revision}/`);
  print(`${totals.passed} passed, ${totals.failed} failed, ${totals.skipped} skipped`);
  return totals.failed === 0 ? 0 : 1;
}

for (const [signal, status] of Object.entries({ SIGINT: 130, SIGTERM: 143 })) {
  // `run` must forward the signal first.
  process.once(signal, () => {
    print('\nInterrupted. Add --resume to continue.');
    setImmediate(() => process.exit(status));
  });
}

try {
  const options = parseOptions(process.argv.slice(2));
  if (options.help) print(usage);
  else process.exitCode = await verify(options);
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  process.stderr.write(`verify: ${error.message}\n`);
  process.exitCode = 2;
}
