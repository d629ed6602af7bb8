// Measures Paddock's overhead as the median ratio to a baseline. Reports missed goals, and exits with 1 only if a result
// breaks its limit. Usage: npm run bench [-- GROUP...]. docs/performance.md describes the groups and the variables.
// The `simulation` group has no row there. Every commit writes the whole state, so its bytes grow with the square of the
// number of nodes. A higher parallel limit reduces them, because nodes that advance together share a commit.
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { build } from 'esbuild';
import { program, root } from '../scripts/lib/checkout.mjs';
import { formatRow, median, ratioRow, timeRow } from './rows.mjs';
import { exitCode, targets } from './targets.mjs';

// Node.js parses these certificates at startup. That slows `node -e 0` and Paddock alike, which flatters every ratio.
delete process.env.NODE_EXTRA_CA_CERTS;

const rounds = countFromEnv('BENCH_ROUNDS', { fallback: 31, minimum: 1 });
const guestRounds = countFromEnv('BENCH_GUEST_ROUNDS', { fallback: 5, minimum: 0 });
const guests = countFromEnv('BENCH_GUESTS', { fallback: 4, minimum: 1 });
/** Boot times vary too much for fewer samples. */
const minimumBoots = 3;

/** The groups of one suite share their baseline or their guests. */
const suites = [
  { groups: ['version', 'plan'], measure: startupRows },
  { groups: ['package'], measure: packageRows },
  { groups: ['commit'], measure: commitRows },
  { groups: ['memory'], measure: memoryRows },
  { groups: ['simulation'], measure: simulationRows },
  { groups: ['up', 'noop-up'], measure: upRows, bootsGuests: true },
  { groups: ['exec', 'restore', 'resume', 'clone', 'vagrant-up', 'vagrant'], measure: debianRows, bootsGuests: true },
  { groups: ['library'], measure: libraryRows, bootsGuests: true },
  { groups: ['restore-scale'], measure: restoreScaleRows, bootsGuests: true },
  { groups: ['provision'], measure: provisionRows, bootsGuests: true },
  { groups: ['ansible'], measure: ansibleRows, bootsGuests: true },
  { groups: ['cache'], measure: cacheRows, bootsGuests: true },
  { groups: ['node-cache', 'purge'], measure: cachedNodeRows, bootsGuests: true },
  { groups: ['rebuild-node'], measure: rebuiltNodeRows, bootsGuests: true },
  { groups: ['molecule'], measure: moleculeRows, bootsGuests: true },
  { groups: ['share'], measure: shareRows, bootsGuests: true },
  { groups: ['remote'], measure: remoteRows, bootsGuests: true },
  { groups: ['network'], measure: networkRows, bootsGuests: true },
  { groups: ['gateway'], measure: gatewayRows, bootsGuests: true },
];
const allGroups = suites.flatMap((suite) => suite.groups);
const selected = process.argv.length > 2 ? process.argv.slice(2) : allGroups;
const unknown = selected.filter((group) => !allGroups.includes(group));
if (unknown.length > 0) exitWithUsage(`unknown group ${unknown.join(', ')}. Choose from: ${allGroups.join(', ')}`);

mkdirSync(join(root, '.cache'), { recursive: true });
const work = mkdtempSync(join(root, '.cache', 'bench-'));
process.on('exit', () => rmSync(work, { recursive: true, force: true }));
runNode([join(root, 'scripts', 'build.mjs'), '--if-stale']);

const results = [];
for (const suite of suites) {
  const groups = suite.groups.filter((group) => selected.includes(group));
  if (groups.length === 0 || (suite.bootsGuests && guestRounds === 0)) continue;
  const rows = await suite.measure(groups);
  for (const row of rows) print(formatRow(row));
  results.push(...rows);
}
process.exitCode = exitCode(results);

function startupRows(groups) {
  const plan = (count) => [program, '--home', join(work, 'home'), 'plan', '-f', writeManifest(count)];
  const commands = [
    { group: 'version', name: '--version', args: [program, '--version'], target: targets.version, samples: [] },
    { group: 'plan', name: 'plan, 3 nodes', args: plan(3), target: targets.smallPlan, samples: [] },
    { group: 'plan', name: 'plan, 200 nodes', args: plan(200), target: targets.largePlan, samples: [] },
  ].filter(({ group }) => groups.includes(group));
  const baseline = [];
  for (let round = 0; round < rounds; round += 1) {
    baseline.push(timeNode(['-e', '0']));
    for (const { args, samples } of commands) samples.push(timeNode(args));
  }
  return commands.map(({ name, samples, target }) => ratioRow(name, { samples, baseline, target }));
}

/** Runs both installations as a shell would, so each pays for its own launcher. */
function packageRows() {
  const directory = join(work, 'package');
  const find = (suffix) =>
    join(
      directory,
      readdirSync(directory).find((name) => name.endsWith(suffix)),
    );
  runNode([join(root, 'scripts', 'package.mjs'), '--format', 'tar.gz', '--output', directory]);
  runCommand(['tar', '-xzf', find('.tar.gz'), '-C', directory]);
  runCommand(['npm', 'pack', '--pack-destination', directory], { cwd: root });
  runCommand(['npm', 'install', '--global', '--prefix', join(directory, 'npm'), find('.tgz')]);
  const packaged = join(find(process.arch), 'bin', 'paddock');
  symlinkSync(packaged, join(directory, 'link'));

  const args = ['--home', join(work, 'home'), 'plan', '-f', writeManifest(3)];
  const env = { ...process.env, PATH: `${dirname(process.execPath)}${delimiter}${process.env.PATH}` };
  const [baseline, direct, linked] = [[], [], []];
  for (let round = 0; round < rounds; round += 1) {
    baseline.push(timeCommand([join(directory, 'npm', 'bin', 'paddock'), ...args], { env }));
    direct.push(timeCommand([packaged, ...args], { env }));
    linked.push(timeCommand([join(directory, 'link'), ...args], { env }));
  }
  return [
    ratioRow('plan from the package', { samples: direct, baseline, target: targets.packagedPlan }),
    ratioRow('plan from the package, through a link', { samples: linked, baseline }),
    { name: 'size of the archive', detail: `${(statSync(find('.tar.gz')).size / 2 ** 20).toFixed(1)} MiB` },
  ];
}

async function commitRows() {
  const { commit, plain } = await runProgram('commit', join(work, 'commit'));
  return [ratioRow('state commit, 20 nodes', { samples: commit, baseline: plain, target: targets.commit })];
}

async function memoryRows() {
  const { peakBytes } = await runProgram('memory', 20, program);
  return [{ name: 'peak memory of up, 20 nodes', value: peakBytes / 2 ** 20, target: targets.memory }];
}

/** Compares `up` on mini guests with running the same QEMU and ssh commands directly. */
async function upRows(groups) {
  const boots = Math.max(minimumBoots, guestRounds);
  const many = await runProgram('guests', guests, boots, ...groups);
  const rows = [];
  if (groups.includes('up')) {
    const one = await runProgram('guests', 1, boots, 'up');
    rows.push(
      ratioRow('up, 1 new node', { samples: one.up, baseline: one.byHand, target: targets.up }),
      ratioRow(`up, ${guests} new nodes`, { samples: many.up, baseline: many.byHand, target: targets.up }),
    );
  }
  if (groups.includes('noop-up')) {
    const name = `up, ${guests} running nodes`;
    rows.push(ratioRow(name, { samples: many.settled, baseline: many.logins, target: targets.noopUp }));
  }
  return rows;
}

async function debianRows(groups) {
  // On its own, a round of `vagrant-up` is one pair of boots.
  const boots = groups.every((group) => group === 'vagrant-up') ? guestRounds : minimumBoots;
  const { paddock, vagrant, logins, skipReason } = await runProgram('debian', guestRounds, boots, ...groups);
  const rows = [];
  if (groups.includes('exec')) {
    rows.push(ratioRow('repeated exec true', { samples: paddock.exec, baseline: logins, target: targets.exec }));
  }
  if (['restore', 'resume', 'clone'].some((group) => groups.includes(group)))
    rows.push(timeRow('first up, Debian', paddock.firstUp));
  if (groups.includes('restore')) {
    rows.push(
      firstUpRow('restore until answer', paddock.restore, paddock.firstUp),
      firstExecRow('restore', paddock),
      timeRow('restore until exit', paddock.restoreExit),
      timeRow('restore --no-wait until answer', paddock.noWait),
      timeRow('restore --no-wait until exit', paddock.noWaitExit),
    );
  }
  if (groups.includes('resume')) rows.push(firstUpRow('resume until answer', paddock.resume, paddock.firstUp));
  if (groups.includes('clone')) {
    const second = { samples: paddock.secondCloneWritten, baseline: paddock.secondClone, target: targets.secondClone };
    rows.push(
      firstUpRow('clone until answer', paddock.clone, paddock.firstUp, targets.clone),
      firstExecRow('clone', paddock),
      timeRow('first clone, 2 GiB written', paddock.firstCloneWritten),
      ratioRow('second clone, 2 GiB written', second),
    );
  }
  if (skipReason !== null) print(`skipped Vagrant: ${skipReason}`);
  else if (groups.some((group) => group.startsWith('vagrant'))) {
    const firstUp = { samples: paddock.firstUp, baseline: vagrant.firstUp, target: targets.upAgainstVagrant };
    rows.push(ratioRow('Vagrant: first up', firstUp));
    if (groups.includes('vagrant')) rows.push(...vagrantRows(paddock, vagrant));
  }
  return rows;
}

/** The boots precede all rounds, so every round has their median as its baseline. */
function firstUpRow(name, samples, firstUps, target = targets.restoreOrResume) {
  return ratioRow(name, { samples, baseline: samples.map(() => median(firstUps)), target });
}

function firstExecRow(command, times) {
  const [samples, baseline] = [times[`${command}FirstExec`], times[`${command}RepeatedExec`]];
  return ratioRow(`first exec after a ${command}`, { samples, baseline, target: targets.firstExec });
}

function vagrantRows(paddock, vagrant) {
  const row = (name, samples, baseline, target) => ratioRow(`Vagrant: ${name}`, { samples, baseline, target });
  return [
    row('up with nothing to do', paddock.noopUp, vagrant.noopUp),
    row('status', paddock.status, vagrant.status),
    row('remote command', paddock.remote, vagrant.remote),
    row('restore until answer', paddock.restore, vagrant.restore, targets.restoreAgainstVagrant),
    row('restore --no-wait until answer', paddock.noWait, vagrant.restore),
    row('restore --no-wait until exit', paddock.noWaitExit, vagrant.restoreExit, targets.noWaitAgainstVagrant),
  ];
}

async function libraryRows() {
  const { exec: samples, ssh: baseline } = await runProgram('library', rounds);
  return [ratioRow('repeated exec in the library', { samples, baseline, target: targets.libraryExec })];
}

async function restoreScaleRows() {
  const [small, large] = await runProgram('restore-scale', guestRounds, 2, 20);
  const spreadRow = (name, samples) => ({
    ...timeRow(name, samples),
    value: Math.max(...samples),
    target: targets.spread,
  });
  return [
    ratioRow('restore, 20 nodes against 2', {
      samples: large.restore,
      baseline: small.restore,
      target: targets.restoreScale,
    }),
    spreadRow('first to last of 20 guests to pause', large.pause),
    spreadRow('first to last of 20 guests to continue', large.wake),
  ];
}

async function provisionRows() {
  const { steps, logins, finished, noSteps } = await runProgram('provision', guests, guestRounds);
  return [
    ratioRow(`10 short steps, ${guests} nodes`, { samples: steps, baseline: logins, target: targets.steps }),
    ratioRow('up with 10 finished steps', { samples: finished, baseline: noSteps, target: targets.finishedSteps }),
  ];
}

async function ansibleRows() {
  const { wrapped, plain } = await runProgram('ansible', rounds);
  return [
    ratioRow('ansible-playbook with one debug task', { samples: wrapped, baseline: plain, target: targets.ansible }),
  ];
}

async function cacheRows() {
  const { firstUp, cold, warm, edited, phases, checkpointBytes } = await runProgram('cache', guestRounds);
  return [
    firstUpRow('up --cache of examples/postgres, cold', [cold], [firstUp], targets.firstCache),
    firstUpRow('up --cache of examples/postgres, warm', warm, [firstUp], targets.warmCache),
    firstUpRow('recreate --cache of examples/postgres, edited', edited, [firstUp], targets.editedCache),
    ...phaseRows(phases),
    { name: 'checkpoints of examples/postgres', detail: `${(checkpointBytes / 2 ** 20).toFixed(0)} MiB` },
  ];
}

async function rebuiltNodeRows() {
  const { booted, cached, phases } = await runProgram('rebuilt-node', guestRounds);
  const name = 'recreate NODE --cache until answer, against recreate NODE';
  return [firstUpRow(name, cached, [booted], targets.rebuiltNode), ...phaseRows(phases)];
}

function phaseRows(rebuilds) {
  return Object.keys(rebuilds[0]).map((phase) =>
    timeRow(
      `  ${phase}`,
      rebuilds.map((times) => times[phase]),
    ),
  );
}

async function cachedNodeRows(groups) {
  const { firstUp, warm, purge, stopAndPurge } = await runProgram('cached-node', guestRounds);
  const rows = {
    'node-cache': firstUpRow('up --cache of one node until answer', warm, [firstUp], targets.nodeCache),
    purge: ratioRow('purge of a running node', { samples: purge, baseline: stopAndPurge, target: targets.purge }),
  };
  return groups.map((group) => rows[group]);
}

async function moleculeRows() {
  if (spawnSync('micromamba', ['--version']).status !== 0) {
    print('skipped Molecule: its installation needs micromamba');
    return [];
  }
  const { first, cached, paddockAlone } = await runProgram('molecule', guestRounds);
  return [
    firstUpRow('molecule create after destroy', cached, [first], targets.moleculeCreate),
    timeRow('the same up without Molecule', paddockAlone),
  ];
}

async function shareRows() {
  const { disk: baseline, cached, uncached } = await runProgram('share', guestRounds);
  return [
    ratioRow('find in a share with cache: true', { samples: cached, baseline, target: targets.cachedShare }),
    ratioRow('find in a default share', { samples: uncached, baseline }),
  ];
}

async function remoteRows() {
  if (process.platform !== 'linux' || process.getuid() !== 0) {
    print('skipped remote status: its server needs root on Linux');
    return [];
  }
  const { shared, newLogin, baseline } = await runProgram('remote', rounds);
  return [
    ratioRow('remote status, 50 ms round trip', { samples: shared, baseline, target: targets.remoteStatus }),
    ratioRow('remote status with a new login', { samples: newLogin, baseline }),
  ];
}

/** Reports how the engine's own cost grows from 20 to 200 simulated nodes. */
async function simulationRows() {
  const rows = [];
  for (const cpus of [2, 64]) {
    const small = await runProgram('scale', join(work, `scale-20-${cpus}`), 20, cpus);
    const large = await runProgram('scale', join(work, `scale-200-${cpus}`), 200, cpus);
    const describe = ({ durationMs, writtenBytes }) =>
      `${(durationMs / 1000).toFixed(2)} s and ${(writtenBytes / 2 ** 20).toFixed(1)} MiB`;
    for (const [command, cost] of Object.entries(large)) {
      const detail = `20 nodes: ${describe(small[command])}, 200 nodes: ${describe(cost)}`;
      rows.push({
        name: `simulated ${command}, ${cpus} CPUs`,
        value: cost.durationMs / small[command].durationMs,
        detail,
      });
    }
  }
  return rows;
}

/** Compares the throughput of the switch with that of a kernel bridge at MTU 1500, and two paths through it with others. */
async function networkRows() {
  if (process.platform !== 'linux' || process.getuid() !== 0) {
    print('skipped node-to-node TCP: its kernel bridge baseline needs root on Linux');
    return [];
  }
  const count = Math.max(2, guests);
  const { user, jumbo, bridge, inventory, added, forward, hostLink } = await runProgram('network', count, guestRounds);
  const name = `node-to-node TCP, ${count} nodes`;
  const common = { baseline: bridge, unit: 'MiB/s' };
  return [
    ratioRow(name, { ...common, samples: user, target: targets.network }),
    ratioRow(`${name}, vm_mtu: 9000`, { ...common, samples: jumbo, target: targets.jumboNetwork }),
    ratioRow(`${name}, added network`, {
      ...common,
      baseline: inventory,
      samples: added,
      target: targets.addedNetwork,
    }),
    ratioRow('TCP over the host link', { ...common, baseline: forward, samples: hostLink, target: targets.hostLink }),
  ];
}

async function gatewayRows() {
  if (process.platform !== 'linux' || process.getuid() !== 0) {
    print('skipped the gateway: the network namespace of its server needs root on Linux');
    return [];
  }
  const { management, gateway, filter } = await runProgram('gateway', guestRounds);
  const unit = 'MiB/s';
  return [
    ratioRow('download through the gateway', { baseline: management, samples: gateway, unit, target: targets.gateway }),
    ratioRow('download from a listed name', { baseline: gateway, samples: filter, unit, target: targets.filter }),
  ];
}

function writeManifest(count) {
  const hosts = Array.from(
    { length: count },
    (_, index) => `        10.10.10.${index + 9}: { nodename: node-${index + 1}, vm_cpu: 1, vm_mem: 256 }`,
  );
  const file = join(work, `${count}-nodes.yml`);
  writeFileSync(
    file,
    `all:\n  vars: { vm_image: local-mini }\n  children:\n    lab:\n      hosts:\n${hosts.join('\n')}\n`,
  );
  return file;
}

/** Bundles and runs a program from bench, and returns its JSON result. */
async function runProgram(name, ...args) {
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
  const stdout = runNode([outfile, ...args.map(String)]);
  // The result is the last line. A first run also prints the progress of the image build.
  return JSON.parse(stdout.trimEnd().split('\n').at(-1));
}

function timeNode(args) {
  return timeCommand([process.execPath, ...args]);
}

function timeCommand(argv, options = {}) {
  const started = performance.now();
  runCommand(argv, { ...options, stdio: ['ignore', 'ignore', 'pipe'] });
  return performance.now() - started;
}

function runNode(args) {
  return runCommand([process.execPath, ...args]);
}

function runCommand([command, ...args], options = {}) {
  const defaults = { stdio: ['ignore', 'pipe', 'pipe'], encoding: 'utf8' };
  const { status, stdout, stderr } = spawnSync(command, args, { ...defaults, ...options });
  if (status !== 0) throw new Error(`${command} ${args.join(' ')} exited with ${status}: ${stderr}`);
  return stdout;
}

function countFromEnv(name, { fallback, minimum }) {
  const text = process.env[name] || String(fallback);
  if (!/^\d+$/u.test(text) || Number(text) < minimum) {
    exitWithUsage(`${name} is ${text}, but must be an integer of at least ${minimum}`);
  }
  return Number(text);
}

function exitWithUsage(message) {
  process.stderr.write(`${message}\n`);
  process.exit(2);
}

function print(line) {
  process.stdout.write(`${line}\n`);
}
