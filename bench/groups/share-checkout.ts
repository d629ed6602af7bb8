// Times a developer's work in the checkout of a Debian node, and the same work on the node's disk. The node has the
// manifest that the build generates. It runs with the host's virtiofsd first, and then with version 1.13 and QEMU 10.
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { checkout } from '../../test/lab/checkout.ts';
import type { Lab } from '../../test/lab/open-lab.ts';
import { commandTimeoutMs, openDebianLab, rootSkipReason, run } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import type { Subject } from '../subject.ts';
import { targets } from '../targets.mjs';

const [packageCount, filesPerPackage, loadedPackages, trackedFiles] = [350, 20, 20, 3000];
/** The guest's copy of the checkout, and the archive of all packages. */
const [onDisk, dependencies] = ['/var/tmp/project', '/var/tmp/dependencies.tar'];
const execsPerRound = 5;
const common = { groups: ['share', 'checkout'], skipReason: rootSkipReason };

interface Project {
  /** Runs its commands in the checkout. */
  readonly lab: Lab;
  readonly directory: string;
}

interface Server {
  /** Ends the names of the rows and of the series. */
  readonly suffix: string;
  readonly open: (subject: Subject) => Promise<Project>;
}

const servers: readonly Server[] = [
  { suffix: '', open: openProject },
  { suffix: ', with virtiofsd 1.13', open: restartOnDebian13 },
];

export function checkoutSuite({ guestRounds }: Options): Suite {
  return servers.flatMap((server) => [
    reading(server, Math.min(guestRounds, 3)),
    unpacking(server, Math.min(guestRounds, 2)),
  ]);
}

function reading({ suffix, open }: Server, rounds: number): Measurement {
  const row = (name: string, series: string, baseline: string, target: { goal: number }) => ({
    name: `${name}${suffix}`,
    series: `${series}${suffix}`,
    baseline: `${baseline}${suffix}`,
    target,
  });
  const [start, status] = ['node app.js', 'changes=$(git status --porcelain); [ -z "$changes" ]'];
  return {
    ...common,
    rounds,
    rows: [
      row('Starting a Node.js program that loads 400 files of dependencies', 'start', 'startOnDisk', targets.nodeStart),
      row('git status of 3,000 files', 'status', 'statusOnDisk', targets.gitStatus),
      row('git status after the host ran it', 'statusAfterHost', 'statusOnDisk', targets.gitStatus),
      { name: `Repeated exec in the generated checkout${suffix}`, series: `exec${suffix}` },
    ],
    async open(subject) {
      const { lab, directory } = await subject.once(open);
      const record = async (series: string, place: string, work: string) =>
        subject.record(`${series}${suffix}`, await timeInGuest(lab, place, work));
      // Fills the page cache for both places, and gives the index of the copy the guest's inode numbers.
      await timeInGuest(lab, '.', `${start}; cd ${onDisk}; ${start}; ${status}`);
      const places = Object.entries({ start: '.', startOnDisk: onDisk });
      return async (round) => {
        for (const [series, place] of inTurns(places, round)) await record(series, place, start);
        git(directory, 'status');
        await record('statusAfterHost', '.', status);
        await record('status', '.', status);
        await record('statusOnDisk', onDisk, status);
        const startedMs = performance.now();
        for (let count = 0; count < execsPerRound; count += 1) await run(lab, ['exec', '--', 'true']);
        subject.record(`exec${suffix}`, (performance.now() - startedMs) / execsPerRound);
      };
    },
  };
}

function unpacking({ suffix, open }: Server, rounds: number): Measurement {
  const places = Object.entries({ [`unpack${suffix}`]: '.', [`unpackOnDisk${suffix}`]: onDisk });
  const [[series], [baseline]] = places;
  // A new directory saves the time of deleting the last one.
  const unpack = `tar -xf ${dependencies} -C "$(mktemp -d node_modules/.unpacked.XXXXXX)"; sync`;
  return {
    ...common,
    rounds,
    rows: [{ name: `Unpacking 7,000 files of dependencies${suffix}`, series, baseline, target: targets.unpacking }],
    async open(subject) {
      const { lab } = await subject.once(open);
      return async (round) => {
        for (const [name, place] of inTurns(places, round)) {
          // The server of a cached share would run out of descriptors for the files of the earlier rounds.
          await lab.guest('dev', 'sync; echo 2 >/proc/sys/vm/drop_caches', { sudo: true });
          subject.record(name, await timeInGuest(lab, place, unpack));
        }
      };
    },
  };
}

function inTurns<T>(items: readonly T[], round: number): readonly T[] {
  return round % 2 === 0 ? items : items.toReversed();
}

/** The guest takes the time, which excludes the SSH login. It first lets the cache of the share expire. */
async function timeInGuest(lab: Lab, directory: string, work: string): Promise<number> {
  const script = `cd "$0"; sleep 1.1; read -r from _ </proc/uptime; ${work}; read -r to _ </proc/uptime; echo "$from $to"`;
  const [from, to] = (await run(lab, ['exec', '--', 'sh', '-ec', script, directory])).split(' ').map(Number);
  return (to - from) * 1000;
}

async function openProject(subject: Subject): Promise<Project> {
  const opened = await openDebianLab(subject);
  const directory = join(opened.folder, 'project');
  const lab = opened.with({ cwd: directory, timeoutMs: commandTimeoutMs });
  writeSources(directory);
  git(directory, 'init');
  const image = ['--image', 'local-debian'];
  // A build without the preset offers this manifest instead.
  if ((await lab.run(['init', 'dev', ...image])).exit !== 0) await run(lab, ['init', '--share', ...image]);
  git(directory, 'add', '.');
  git(directory, '-c', 'user.name=Bench', '-c', 'user.email=bench@example.invalid', 'commit', '-m', 'Start');
  git(directory, 'repack', '-ad');
  await run(lab, ['up']);
  await lab.guest('dev', 'systemctl is-system-running --wait');

  await installTools(lab);
  const packages = join(lab.folder, 'packages');
  writePackages(packages);
  await sendArchive(lab, packages, `cat >${dependencies}`);
  await sendArchive(lab, directory, `mkdir ${onDisk}; tar -xC ${onDisk}`);
  const loaded = Array.from({ length: loadedPackages }, (_, index) => `./package-${index}`).join(' ');
  const install = `mkdir -p "$place/node_modules"; tar -xf ${dependencies} -C "$place/node_modules" ${loaded}`;
  await run(lab, ['exec', '--', 'sh', '-ec', `for place in . ${onDisk}; do ${install}; done; sync`]);
  return { lab, directory };
}

/** A second boot is quicker than the first boot of another node, and keeps the files. */
async function restartOnDebian13(subject: Subject): Promise<Project> {
  const { lab: earlier, directory } = await subject.once(openProject);
  await run(earlier, ['stop']);
  const host = await openDebianLab(subject, '', { qemu10: true });
  const lab = host.with({ env: earlier.env, cwd: directory, timeoutMs: commandTimeoutMs });
  await run(lab, ['start']);
  await lab.guest('dev', 'systemctl is-system-running --wait');
  return { lab, directory };
}

/** Sends this Node.js, and Debian's Git. The host unpacks the packages, because apt would take minutes in the guest. */
async function installTools(lab: Lab): Promise<void> {
  const repository = join(checkout, '.cache', 'packages', 'git');
  mkdirSync(dirname(repository), { recursive: true });
  const download = join(checkout, 'test', 'lab', 'packages', 'download.sh');
  execFileSync('sh', [download, repository, 'git'], { timeout: commandTimeoutMs });
  const installed = (await lab.guest('dev', "dpkg-query -Wf '${Package}\\n'")).split('\n');
  const root = join(lab.folder, 'tools');
  for (const file of readdirSync(repository).filter((name) => name.endsWith('.deb'))) {
    const [name] = file.split('_');
    // These commands of Git need neither Perl nor the manual.
    if (!installed.includes(name) && !/perl|-man$/u.test(name))
      execFileSync('dpkg-deb', ['--extract', join(repository, file), root]);
  }
  copyFileSync(process.execPath, join(root, 'usr', 'bin', 'node'));
  await sendArchive(lab, root, 'sudo tar -xC / --keep-directory-symlink --no-overwrite-dir; sudo ldconfig');
}

/** Runs the script in the guest, with an archive of the host's directory as its input. */
async function sendArchive(lab: Lab, directory: string, script: string): Promise<void> {
  const under = ['bash', '-o', 'pipefail', '-c', 'tar -cC "$0" . | "$@"', directory];
  await run(lab.with({ under }), ['exec', '--', 'sh', '-ec', script]);
}

function writeSources(directory: string): void {
  const program = `for (let index = 0; index < ${loadedPackages}; index += 1) require('package-' + index);\n`;
  const files = { 'package.json': '{ "name": "project" }\n', '.gitignore': 'node_modules\n', 'app.js': program };
  for (const [name, text] of Object.entries(files)) writeFile(join(directory, name), text);
  for (let index = 0; index < trackedFiles; index += 1)
    writeFile(join(directory, 'src', `area-${index % 15}`, `part-${index % 150}`, `${index}.js`), moduleText(index));
}

/** Loading a package reads all of its files. */
function writePackages(directory: string): void {
  for (let index = 0; index < packageCount; index += 1) {
    const name = `package-${index}`;
    const modules = Array.from({ length: filesPerPackage - 2 }, (_, each) => `./lib/${each}.js`);
    writeFile(join(directory, name, 'package.json'), JSON.stringify({ name, main: 'index.js' }));
    writeFile(join(directory, name, 'index.js'), modules.map((path) => `require('${path}');\n`).join(''));
    for (const path of modules) writeFile(join(directory, name, path), moduleText(index));
  }
}

/** About 4 KiB of JavaScript. */
function moduleText(seed: number): string {
  const line = (index: number) =>
    `exports.scale${index} = (values) => values.map((value) => value * ${seed + index});\n`;
  return Array.from({ length: 60 }, (_, index) => line(index)).join('');
}

function writeFile(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}

/** Ignores the configuration of the user, which could start a file monitor or sign the commit. */
function git(directory: string, ...args: string[]): void {
  const env = { PATH: process.env['PATH'], GIT_CONFIG_NOSYSTEM: '1' };
  execFileSync('git', args, { cwd: directory, env, stdio: ['ignore', 'ignore', 'pipe'] });
}
