// Times work with dependencies in the checkout of a Debian node, and the same work on the node's disk. The node has the
// manifest that the build generates. It runs with the host's virtiofsd first, and then with version 1.13 and QEMU 10.
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Lab } from '../../test/lab/open-lab.ts';
import { commandTimeoutMs, openDebianLab, rootSkipReason, run } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import type { Subject } from '../subject.ts';

const [packageCount, filesPerPackage, loadedPackages] = [350, 20, 20];
/** The guest's copy of the checkout, and the archive of all packages. */
const [onDisk, dependencies] = ['/var/tmp/project', '/var/tmp/dependencies.tar'];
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

export function checkoutSuites({ guestRounds }: Options): Suite[] {
  const suite = servers.flatMap((server) => [
    starting(server, Math.min(guestRounds, 3)),
    unpacking(server, Math.min(guestRounds, 2)),
  ]);
  return [suite];
}

function starting({ suffix, open }: Server, rounds: number): Measurement {
  const places = Object.entries({ [`start${suffix}`]: '.', [`startOnDisk${suffix}`]: onDisk });
  const [[series], [baseline]] = places;
  const name = `Starting a Node.js program that loads 400 files of dependencies${suffix}`;
  const start = 'node app.js';
  return {
    ...common,
    rounds,
    rows: [{ name, series, baseline }],
    async open(subject) {
      const { lab } = await subject.once(open);
      // Fills the page cache for both places.
      await timeInGuest(lab, '.', [`${start}; cd ${onDisk}; ${start}`]);
      return async (round) => {
        for (const [each, place] of inTurns(places, round))
          subject.record(each, ...(await timeInGuest(lab, place, [start])));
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
    rows: [{ name: `Unpacking 7,000 files of dependencies${suffix}`, series, baseline }],
    async open(subject) {
      const { lab } = await subject.once(open);
      return async (round) => {
        for (const [name, place] of inTurns(places, round)) {
          // The server of a cached share would run out of descriptors for the files of the earlier rounds.
          await lab.guest('dev', 'sync; echo 2 >/proc/sys/vm/drop_caches', { sudo: true });
          subject.record(name, ...(await timeInGuest(lab, place, [unpack])));
        }
      };
    },
  };
}

export function inTurns<T>(items: readonly T[], round: number): readonly T[] {
  return round % 2 === 0 ? items : items.toReversed();
}

/** The guest takes the time of each script, which excludes the SSH login. It first lets the cache of a share expire. */
export async function timeInGuest(lab: Lab, directory: string, scripts: readonly string[]): Promise<number[]> {
  const timed = scripts.map(
    (work) => `sleep 1.1; read -r from _ </proc/uptime; ${work}; read -r to _ </proc/uptime; echo "$from $to"`,
  );
  const output = await run(lab, ['exec', '--', 'sh', '-ec', ['cd "$0"', ...timed].join('\n'), directory]);
  const times = output.trimEnd().split('\n');
  return times.map((line) => line.split(' ').map(Number)).map(([from, to]) => (to - from) * 1000);
}

async function openProject(subject: Subject): Promise<Project> {
  const opened = await openDebianLab(subject);
  const directory = join(opened.folder, 'project');
  const lab = opened.with({ cwd: directory, timeoutMs: commandTimeoutMs });
  writeSources(directory);
  execFileSync('git', ['init', '--quiet', directory]);
  const image = ['--image', 'local-debian', '--cpu', '1', '--mem', '4GiB'];
  await run(lab, ['init', 'dev', ...image]);
  // The guest has no package mirror.
  const manifest = join(directory, 'paddock.yml');
  writeFileSync(manifest, readFileSync(manifest, 'utf8').replace(/vm_packages: \[.*?\]/u, 'vm_packages: []'));
  await run(lab, ['up']);
  await lab.guest('dev', 'systemctl is-system-running --wait');

  await installNode(lab);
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

export async function installNode(lab: Lab): Promise<void> {
  const tools = join(lab.folder, 'tools');
  mkdirSync(tools);
  copyFileSync(process.execPath, join(tools, 'node'));
  await sendArchive(lab, tools, 'sudo tar -xC /usr/bin ./node');
}

/** Runs the script in the guest, with an archive of the host's directory as its input. */
export async function sendArchive(lab: Lab, directory: string, script: string): Promise<void> {
  const under = ['bash', '-o', 'pipefail', '-c', 'tar -cC "$0" . | "$@"', directory];
  await run(lab.with({ under }), ['exec', '--', 'sh', '-ec', script]);
}

function writeSources(directory: string): void {
  const program = `for (let index = 0; index < ${loadedPackages}; index += 1) require('package-' + index);\n`;
  const files = { 'package.json': '{ "name": "project" }\n', '.gitignore': 'node_modules\n', 'app.js': program };
  for (const [name, text] of Object.entries(files)) writeFile(join(directory, name), text);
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
export function moduleText(seed: number): string {
  const line = (index: number) =>
    `exports.scale${index} = (values) => values.map((value) => value * ${seed + index});\n`;
  return Array.from({ length: 60 }, (_, index) => line(index)).join('');
}

export function writeFile(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}
