// Runs the static checks and the test suites, from a fresh clone. Continues after a failure and ends with one line of counts.
import { closeSync, mkdirSync, openSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { cache, root } from './lib/checkout.mjs';
import { run } from './lib/run.mjs';
import { countResults } from './lib/test-results.mjs';

const bin = (name) => join(root, 'node_modules', '.bin', name);
const results = join(root, '.cache', 'verify');
const minute = 60_000;

/** Each check uses one core, so the lanes run in parallel. Output is buffered to avoid interleaving. */
const lanes = [
  [
    ['lint', [bin('eslint'), '--max-warnings', '0', '.'], 10 * minute],
    ['format', [bin('biome'), 'format', '.'], 2 * minute],
  ],
  [
    ['types', [bin('tsc'), '-p', '.'], 5 * minute],
    ['types of the core', [bin('tsc'), '-p', 'src/core'], 5 * minute],
    ['import directions', [bin('depcruise'), '--config', '.dependency-cruiser.cjs', 'src'], 2 * minute],
    ['unused code', [bin('knip')], 2 * minute],
    ['shell scripts', ['sh', '-c', 'git ls-files -z "*.sh" .ci/run | xargs -0 shellcheck -x -P SCRIPTDIR'], 2 * minute],
  ],
];

/** `--full` adds all tests on real VMs and replaces the crash sample with every crash point. */
const { full } = parseArgs({ options: { full: { type: 'boolean', default: false } } }).values;

/** Vitest projects, cheapest first. The timeouts catch hangs: they are several times the usual duration. */
const suites = [
  ['unit', 15 * minute],
  ['compat', 15 * minute],
  ['contract', 20 * minute],
  ['sequence', 20 * minute],
  ['crash', (full ? 240 : 20) * minute],
  ['smoke', 15 * minute],
  ...(full ? ['real', 'wide'].map((name) => [name, 360 * minute]) : []),
];

const env = {
  ...process.env,
  PADDOCK_CACHE: cache,
  FORCE_COLOR: '0',
  NO_COLOR: '1',
  PADDOCK_TEST_FULL: full ? '1' : '0',
};
const totals = { passed: 0, failed: 0, skipped: 0 };
const summary = [];

function recordOutcome(name, outcome, startedMs) {
  const seconds = ((Date.now() - startedMs) / 1000).toFixed(1);
  summary.push(`  ${outcome.padEnd(6)} ${name} (${seconds} s)`);
  process.stdout.write(`--- ${outcome}: ${name} (${seconds} s)\n`);
}

async function check([name, argv, timeoutMs]) {
  const startedMs = Date.now();
  const file = join(results, `${name}.txt`);
  const into = openSync(file, 'w');
  const { status } = await run(argv, { env, cwd: root, timeoutMs, into });
  closeSync(into);
  totals[status === 0 ? 'passed' : 'failed'] += 1;
  process.stdout.write(`\n=== ${name}\n${readFileSync(file, 'utf8')}`);
  recordOutcome(name, status === 0 ? 'ok' : 'FAILED', startedMs);
}

async function checkLane(checks) {
  for (const each of checks) await check(each);
}

async function suite([name, timeoutMs]) {
  const startedMs = Date.now();
  const file = join(results, `${name}.json`);
  process.stdout.write(`\n=== tests: ${name}\n`);
  const argv = [
    bin('vitest'),
    'run',
    '--project',
    name,
    '--reporter=default',
    '--reporter=json',
    `--outputFile.json=${file}`,
  ];
  const { status } = await run(argv, { env, cwd: root, timeoutMs });
  const counted = countResults(readReport(file), status);
  for (const key of Object.keys(totals)) totals[key] += counted[key];
  for (const test of counted.unexpectedSkips) process.stdout.write(`unexpected skip: ${test}\n`);
  recordOutcome(`tests: ${name}`, counted.failed === 0 ? 'ok' : 'FAILED', startedMs);
}

function readReport(file) {
  try {
    return JSON.parse(readFileSync(file, 'utf8'));
  } catch {
    return { testResults: [] };
  }
}

rmSync(results, { recursive: true, force: true });
mkdirSync(results, { recursive: true });
process.stdout.write('\n=== setup\n');
const startedMs = Date.now();
const { status } = await run([join(root, 'scripts', 'setup.sh'), '--tests'], {
  env,
  cwd: root,
  timeoutMs: 15 * minute,
});
totals[status === 0 ? 'passed' : 'failed'] += 1;
recordOutcome('setup', status === 0 ? 'ok' : 'FAILED', startedMs);
if (status === 0) {
  await Promise.all(lanes.map(checkLane));
  for (const each of suites) await suite(each);
}
process.stdout.write(`\n${summary.join('\n')}\n\n`);
process.stdout.write(`${totals.passed} passed, ${totals.failed} failed, ${totals.skipped} skipped\n`);
process.exit(totals.failed === 0 ? 0 : 1);
