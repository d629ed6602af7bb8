// Measures Paddock's overhead as the median ratio to a baseline. Exits with 1 if any result misses its target.
// Usage: npm run bench [-- NAME...]
// For a shorter run, lower BENCH_ROUNDS, BENCH_GUEST_ROUNDS (0 skips VMs) or BENCH_GUESTS (nodes in the larger lab).
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { program, root } from '../scripts/lib/checkout.mjs';

const rounds = Number(process.env.BENCH_ROUNDS ?? 31);
const guestRounds = Number(process.env.BENCH_GUEST_ROUNDS ?? 5);
const guests = Number(process.env.BENCH_GUESTS ?? 4);
const debianNames = ['exec', 'restore', 'resume', 'vagrant'];
const names = ['version', 'plan', 'commit', 'memory', 'up', 'noop-up', ...debianNames, 'network'];
const selected = new Set(process.argv.length > 2 ? process.argv.slice(2) : names);
const unknown = [...selected].filter((name) => !names.includes(name));
if (unknown.length > 0) {
  process.stderr.write(`unknown benchmark ${unknown.join(', ')}. Choose from: ${names.join(', ')}\n`);
  process.exit(2);
}
mkdirSync(join(root, '.cache'), { recursive: true });
const work = mkdtempSync(join(root, '.cache', 'bench-'));
process.on('exit', () => rmSync(work, { recursive: true, force: true }));

function writeManifest(name, count) {
  const hosts = Array.from(
    { length: count },
    (_, index) => `        10.10.10.${index + 9}: { nodename: node-${index + 1}, vm_cpu: 1, vm_mem: 256 }`,
  );
  const file = join(work, name);
  writeFileSync(
    file,
    `all:\n  vars: { vm_image: local-mini }\n  children:\n    lab:\n      hosts:\n${hosts.join('\n')}\n`,
  );
  return file;
}

const home = join(work, 'home');
const plan = (file) => [program, '--home', home, 'plan', '-f', file];

const benchmarks = [
  { id: 'version', name: 'cold start: paddock --version', args: [program, '--version'], limit: 1.25 },
  { id: 'plan', name: 'plan, 3 nodes', args: plan(writeManifest('three.yml', 3)), limit: 2 },
  { id: 'plan', name: 'plan, 200 nodes', args: plan(writeManifest('many.yml', 200)), limit: 4 },
]
  .filter(({ id }) => selected.has(id))
  .map((benchmark) => ({ ...benchmark, times: [] }));

function time(benchmark) {
  const started = process.hrtime.bigint();
  const { status, stderr } = spawnSync(process.execPath, benchmark.args, { stdio: ['ignore', 'ignore', 'pipe'] });
  if (status !== 0) throw new Error(`${benchmark.name} exited with ${status}: ${stderr}`);
  return Number(process.hrtime.bigint() - started) / 1e6;
}

function median(times) {
  return [...times].sort((a, b) => a - b)[times.length >> 1];
}

/** Bundles and runs a program from bench, and returns its JSON result. */
async function runPerfProgram(name, ...args) {
  // Must be this deep: the helpers in test/lab expect the checkout two directories up.
  const outfile = join(work, `${name}.mjs`);
  await build({
    absWorkingDir: root,
    entryPoints: [`bench/${name}.program.ts`],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    external: ['esbuild'],
    banner: { js: "import{createRequire as __cr}from'node:module';const require=__cr(import.meta.url);" },
    define: { PADDOCK_VERSION: '"bench"', 'import.meta.dirname': JSON.stringify(join(root, 'test', 'fakes')) },
    logLevel: 'warning',
  });
  const { status, stdout, stderr } = spawnSync(process.execPath, [outfile, ...args], { encoding: 'utf8' });
  if (status !== 0) throw new Error(`the ${name} bench exited with ${status}: ${stderr}`);
  // The result is the last line. A first run also prints the progress of the image build.
  return JSON.parse(stdout.trimEnd().split('\n').at(-1));
}

/** Divides each sample by the baseline from the same round, which cancels out changes in machine load. */
function compareToBaseline(name, { times, base, limit }) {
  const ratios = times.map((each, index) => each / base[index]);
  return { name, shown: `${median(times).toFixed(1)} ms`, value: median(ratios), limit };
}

function startupRows() {
  if (benchmarks.length === 0) return [];
  const base = { name: 'node -e 0', args: ['-e', '0'], times: [] };
  for (let round = 0; round < rounds; round += 1) {
    for (const benchmark of [base, ...benchmarks]) benchmark.times.push(time(benchmark));
  }
  process.stdout.write(`node -e 0: ${median(base.times).toFixed(1)} ms, median of ${rounds} interleaved rounds\n`);
  return benchmarks.map(({ name, times, limit }) => compareToBaseline(name, { times, base: base.times, limit }));
}

/** Compares `up` on mini guests with running the same QEMU and ssh commands directly. */
async function upRows() {
  if (!selected.has('up') && !selected.has('noop-up')) return [];
  const rows = [];
  const many = await runPerfProgram(
    'guests',
    String(guests),
    String(guestRounds),
    selected.has('up') ? 'boot' : 'noop',
  );
  if (selected.has('up')) {
    const one = await runPerfProgram('guests', '1', String(guestRounds), 'boot');
    rows.push(
      compareToBaseline('up, 1 mini node', { times: one.up, base: one.byHand, limit: 1.1 }),
      compareToBaseline(`up, ${guests} mini nodes`, { times: many.up, base: many.byHand, limit: 1.1 }),
    );
  }
  if (selected.has('noop-up'))
    rows.push(compareToBaseline(`up, ${guests} running nodes`, { times: many.settled, base: many.logins, limit: 0.9 }));
  return rows;
}

async function debianRows() {
  const wanted = debianNames.filter((name) => selected.has(name));
  if (wanted.length === 0) return [];
  const { paddock, vagrant, logins, skipReason } = await runPerfProgram('debian', String(guestRounds), ...wanted);
  if (paddock.firstUp) process.stdout.write(`first up, Debian: ${paddock.firstUp[0].toFixed(1)} ms\n`);
  if (skipReason !== null) process.stdout.write(`skipped Vagrant: ${skipReason}\n`);
  else if (selected.has('vagrant')) printPeerComparison(paddock, vagrant);
  const firstUp = Array(guestRounds).fill(paddock.firstUp?.[0]);
  return [
    { id: 'exec', name: 'repeated exec true, Debian', base: logins, limit: 0.5 },
    { id: 'restore', name: 'snapshot restore, Debian', base: firstUp, limit: 0.1 },
    { id: 'resume', name: 'resume, Debian', base: firstUp, limit: 0.1 },
  ]
    .filter(({ id }) => selected.has(id))
    .map(({ id, name, base, limit }) => compareToBaseline(name, { times: paddock[id], base, limit }));
}

/** The comparison has no targets, so it does not affect the exit code. */
function printPeerComparison(paddock, vagrant) {
  const labels = {
    firstUp: 'first up',
    noopUp: 'no-op up',
    status: 'status',
    remote: 'remote command',
    restore: 'snapshot restore',
  };
  for (const [id, name] of Object.entries(labels)) {
    const { shown, value } = compareToBaseline(name, { times: paddock[id], base: vagrant[id] });
    const figures = `${value.toFixed(2)} of Vagrant's ${median(vagrant[id]).toFixed(1)} ms`;
    process.stdout.write(`peer   ${name.padEnd(30)} ${shown.padStart(12)}  ${figures}\n`);
  }
}

/** Compares the throughput of the switch with that of a kernel bridge, so a higher ratio is better. */
async function networkRows() {
  if (process.platform !== 'linux' || process.getuid() !== 0) {
    process.stdout.write('skipped node-to-node TCP: its kernel bridge baseline needs root on Linux\n');
    return [];
  }
  const { user, bridge } = await runPerfProgram('network', String(guests), String(guestRounds));
  process.stdout.write(`kernel bridge: ${median(bridge).toFixed(1)} MiB/s\n`);
  const row = compareToBaseline(`node-to-node TCP, ${Math.max(2, guests)} nodes`, {
    times: user,
    base: bridge,
    limit: 0.65,
  });
  return [{ ...row, shown: `${median(user).toFixed(1)} MiB/s`, bound: 'least' }];
}

function meetsTarget({ value, limit, bound }) {
  return bound === 'least' ? value >= limit : value <= limit;
}

async function commitRow() {
  const { commit, plain } = await runPerfProgram('commit', join(work, 'commit'));
  return compareToBaseline('state commit, 20 nodes', { times: commit, base: plain, limit: 10 });
}

async function memoryRow() {
  const { peakBytes } = await runPerfProgram('memory', '20', program);
  const value = peakBytes / 2 ** 20;
  return { name: 'peak memory of up, 20 nodes', shown: 'MiB', value, limit: 150 };
}

const built = spawnSync(process.execPath, [join(root, 'scripts', 'build.mjs'), '--if-stale'], { encoding: 'utf8' });
if (built.status !== 0) throw new Error(built.stderr);
const rows = startupRows();
if (selected.has('commit')) rows.push(await commitRow());
if (selected.has('memory')) rows.push(await memoryRow());
if (guestRounds > 0) rows.push(...(await upRows()));
if (guestRounds > 0) rows.push(...(await debianRows()));
if (guestRounds > 0 && selected.has('network')) rows.push(...(await networkRows()));

for (const { name, shown, value, limit, bound = 'most' } of rows) {
  const verdict = meetsTarget({ value, limit, bound }) ? 'ok' : 'MISSED';
  const figures = `${value.toFixed(2)} of at ${bound} ${limit.toFixed(2)}`;
  process.stdout.write(`${verdict.padEnd(6)} ${name.padEnd(30)} ${shown.padStart(12)}  ${figures}\n`);
}
process.exit(rows.every(meetsTarget) ? 0 : 1);
