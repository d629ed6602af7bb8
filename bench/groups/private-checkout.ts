// Compares the private checkout of a Debian node with a `git clone` on its disk, and with Git over a plain SSH login.
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { parseDocument } from 'yaml';
import { guestFiles } from '../../src/core/checkouts/model.ts';
import { fastKeyExchange } from '../../src/core/guest/ssh.ts';
import { checkExit } from '../../test/lab/commands.ts';
import type { Lab } from '../../test/lab/open-lab.ts';
import { packageSourceUserData, startPackageProxy } from '../../test/lab/packages/package-proxy.ts';
import { spawnCommand } from '../../test/lab/run-command.ts';
import { commandTimeoutMs, debianWarmMiB, openDebianLab, rootSkipReason, run, warmMemory } from '../labs.ts';
import type { Options } from '../options.ts';
import type { Measurement, Suite } from '../runner.ts';
import type { Subject } from '../subject.ts';
import { installNode, inTurns, timeInGuest, writeFile } from './share-checkout.ts';

const [checkout, onDisk] = ['/src', '/var/tmp/project'];
const loadedFiles = 400;
const status = 'changes=$(git status --porcelain); [ -z "$changes" ]';
const ssh = `ssh -F ../ssh-config ${fastKeyExchange.map((word) => `'${word}'`).join(' ')}`;

interface Project {
  /** Runs its commands in the checkout. */
  readonly lab: Lab;
  readonly directory: string;
}

/** A measurement without the fields that all have in common. */
interface Work extends Pick<Measurement, 'rows' | 'rounds'> {
  readonly open: (subject: Subject, project: Project) => ReturnType<Measurement['open']>;
}

interface Repeated {
  readonly series: string;
  /** Shell text for the guest. */
  readonly work: string;
  readonly pairs: number;
}

export function privateCheckoutSuites({ guestRounds }: Options): Suite[] {
  return [sizeSuite('private-small', 2880, guestRounds), sizeSuite('private-large', 50_000, Math.min(guestRounds, 2))];
}

/** The clones come first, before other work fills the guest's memory. `working` needs the clone that `copying` leaves. */
function sizeSuite(group: string, files: number, rounds: number): Suite {
  const openOnce = (subject: Subject) => openProject(subject, files);
  return [cloning(rounds), fetching(4 * rounds), copying(rounds), working(rounds)].map((work) => ({
    groups: ['private', group],
    skipReason: rootSkipReason,
    aloneReason: 'release 0.11 has no private checkout',
    rounds: work.rounds,
    rows: work.rows.map((row) => ({ ...row, name: `${row.name}, with ${files.toLocaleString('en')} files` })),
    open: async (subject) => work.open(subject, await subject.once(openOnce)),
  }));
}

function cloning(rounds: number): Work {
  return {
    rounds,
    rows: [{ name: 'clone of a private node', series: 'clone', baseline: 'firstUp' }],
    open:
      (subject, { lab }) =>
      async () => {
        await lab.guest('dev', 'touch /dev/shm/marker');
        warmMemory(debianWarmMiB);
        await subject.time('clone', async () => {
          await run(lab, ['clone', 'try']);
          // Fails if the clone has booted.
          await run(lab, ['exec', 'dev.try', '--', 'rm', '/dev/shm/marker']);
        });
        await run(lab, ['purge', '--lab', 'try', '--yes']);
      },
  };
}

function fetching(rounds: number): Work {
  const urls = Object.entries({ fetch: 'paddock::project', sshFetch: `dev:${checkout}` });
  const commit = 'git rev-parse HEAD >result; git add result; git commit -qm Result; git rev-parse HEAD';
  return {
    rounds,
    rows: [{ name: 'git fetch of one commit', series: 'fetch', baseline: 'sshFetch' }],
    open: (subject, project) => async (round) => {
      for (const [series, url] of inTurns(urls, round)) {
        const made = await project.lab.guest('dev', commit, { errexit: true });
        await subject.time(series, () => onHost(project, `git fetch -q ${url} main:result`));
        if ((await onHost(project, 'git rev-parse result')) !== made) throw new Error(`${url} did not send its commit`);
      }
    },
  };
}

function copying(rounds: number): Work {
  const sides = [
    { series: 'copy', place: checkout, timeCopy: timePrivateCopy },
    { series: 'gitClone', place: onDisk, timeCopy: timeGitClone },
  ];
  return {
    rounds,
    rows: [
      { name: 'Making the private copy', series: 'copy', baseline: 'gitClone' },
      { name: 'The first git status after the copy', series: 'copy.status', baseline: 'gitClone.status' },
      { name: 'The copy and its first git status', series: 'copy.total', baseline: 'gitClone.total' },
    ],
    open: (subject, project) => async (round) => {
      for (const { series, place, timeCopy } of inTurns(sides, round)) {
        const copyMs = await timeCopy(project, round);
        const [statusMs] = await timeInGuest(project.lab, place, [status]);
        subject.record(series, copyMs);
        subject.record(`${series}.status`, statusMs);
        subject.record(`${series}.total`, copyMs + statusMs);
      }
    },
  };
}

/** Makes guest setup repeat the copy without a boot: the guest loses its marker, and the node gets another alias. */
async function timePrivateCopy({ lab, directory }: Project, round: number): Promise<number> {
  await moveAway(lab, [directory, guestFiles(checkout).marker]);
  editNode(directory, { vm_alias: [`round-${round}`] });
  const command = ['up', '--verbose'];
  const { child, finished } = lab.start(command);
  const lines: { text: string; atMs: number }[] = [];
  createInterface(child.stderr).on('line', (text) => lines.push({ text, atMs: performance.now() }));
  const { stderr } = checkExit(command, await finished);
  const start = lines.findIndex(({ text }) => text.includes('waiting for the copy of'));
  const end = lines.slice(start).find(({ text }) => text.endsWith(': complete'));
  if (start < 0 || end === undefined) throw new Error(`up made no copy:\n${stderr}`);
  return end.atMs - lines[start].atMs;
}

/** The guest's Git reads from the host's through one login, so the host needs no SSH server. */
async function timeGitClone(project: Project): Promise<number> {
  await moveAway(project.lab, [onDisk]);
  const clone = `git clone -q fd::3,4 ${onDisk} 3<&0 4>&1`;
  const startedMs = performance.now();
  await onHost(project, `git upload-pack . <../pipe | ${ssh} dev '${clone}' >../pipe`);
  return performance.now() - startedMs;
}

/** A rename saves the time of a deletion. Both sides start without unwritten data. */
async function moveAway(lab: Lab, paths: readonly string[]): Promise<void> {
  const script = 'for path; do [ ! -e "$path" ] || mv "$path" "$(mktemp -d -p /var/tmp)"; done; sync';
  await run(lab, ['exec', '--', 'sudo', 'sh', '-ec', script, 'sh', ...paths]);
}

function working(rounds: number): Work {
  return {
    rounds,
    rows: [
      { name: 'git status in a private checkout', series: 'status', baseline: 'statusOnDisk' },
      { name: 'Starting Node.js in a private checkout', series: 'start', baseline: 'startOnDisk' },
    ],
    async open(subject, { lab }) {
      await installNode(lab);
      await lab.guest('dev', `for place in ${checkout} ${onDisk}; do cd $place; ${status}; node app.js; done; sync`);
      return async () => {
        await timeInBothPlaces(subject, lab, { series: 'status', work: status, pairs: 8 });
        await timeInBothPlaces(subject, lab, { series: 'start', work: 'node app.js', pairs: 4 });
      };
    },
  };
}

/** One session alternates between the places, because a busy host changes its speed by more than the places differ. */
async function timeInBothPlaces(subject: Subject, lab: Lab, { series, work, pairs }: Repeated): Promise<void> {
  const places = Object.entries({ [series]: checkout, [`${series}OnDisk`]: onDisk });
  const turns = Array.from({ length: pairs }, (_, pair) => inTurns(places, pair)).flat();
  const script = `for place; do cd "$place"; from=$EPOCHREALTIME; ${work}; echo "$from $EPOCHREALTIME"; done`;
  const output = await lab.output(['exec', '--', 'bash', '-ec', script, 'bash', ...turns.map(([, place]) => place)]);
  for (const [index, line] of output.trimEnd().split('\n').entries()) {
    const [from, to] = line.split(' ').map(Number);
    subject.record(turns[index][0], (to - from) * 1000);
  }
}

/** The first `up` boots the node, copies the checkout and installs Git. */
async function openProject(subject: Subject, files: number): Promise<Project> {
  const opened = await openDebianLab(subject);
  const [directory, bin] = ['project', 'bin'].map((name) => join(opened.folder, name));
  const env = { PADDOCK_HOME: undefined, PATH: `${bin}:${opened.env['PATH']}`, GIT_SSH_COMMAND: ssh };
  const lab = opened.with({ cwd: directory, env, timeoutMs: commandTimeoutMs });
  const project = { lab, directory };
  mkdirSync(bin);
  symlinkSync(join(dirname(subject.build.program), 'git-remote-paddock.cjs'), join(bin, 'git-remote-paddock'));
  writeFile(join(lab.folder, '.gitconfig'), '[user]\nname = Bench\nemail = bench@example.invalid\n[gc]\nauto = 0\n');
  writeSources(directory, files);
  await onHost(project, 'git init -b main; git add .; git commit -qm Start; git repack -ad; mkfifo ../pipe');

  const proxy = await startPackageProxy(lab, ['git']);
  subject.defer(proxy.close);
  writeFileSync(join(directory, 'user-data.yml'), packageSourceUserData);
  await run(lab, ['init', 'dev', '--private', '--image', 'local-debian', '--cpu', '1', '--mem', '2GiB']);
  editNode(directory, { vm_packages: ['git'], vm_proxy: proxy.url, vm_user_data: 'user-data.yml' });
  warmMemory(debianWarmMiB);
  await subject.time('firstUp', () => run(lab, ['up']));
  await lab.guest('dev', `systemctl is-system-running --wait; ${status}`);
  writeFileSync(join(lab.folder, 'ssh-config'), await run(lab, ['ssh-config']));
  return project;
}

function editNode(directory: string, variables: Record<string, unknown>): void {
  const path = join(directory, 'paddock.yml');
  const manifest = parseDocument(readFileSync(path, 'utf8'));
  for (const [name, value] of Object.entries(variables)) manifest.setIn(['all', 'hosts', '10.10.10.10', name], value);
  writeFileSync(path, String(manifest));
}

/** Runs a script in the host's checkout, on the lab's network. Returns its output. */
async function onHost({ lab, directory }: Project, script: string): Promise<string> {
  const [program, ...args] = [...lab.enterNetwork, 'sh', '-ec', script];
  const { finished } = spawnCommand([program, ...args], { cwd: directory, env: lab.env, timeoutMs: commandTimeoutMs });
  return checkExit([script], await finished).stdout;
}

function writeSources(directory: string, files: number): void {
  const pathOf = (index: number) => `src/area-${index % 15}/part-${Math.floor(index / 300)}/${index}.js`;
  const paths = Array.from({ length: files - 2 }, (_, index) => pathOf(index));
  for (const path of paths) writeFile(join(directory, path), sourceText(path));
  const program = paths.slice(0, loadedFiles).map((path) => `require('./${path}');\n`);
  writeFile(join(directory, 'app.js'), program.join(''));
  writeFile(join(directory, '.gitignore'), 'paddock.yml\nuser-data.yml\n');
}

/** About 2 KiB of JavaScript. The names make it compress to a quarter, like real source code. */
function sourceText(seed: string): string {
  const names = createHash('shake256', { outputLength: 330 }).update(seed).digest('hex').match(/.{30}/gu) ?? [];
  return names.map((name) => `exports.scale_${name} = (values) => values.map((value) => value * 2);\n`).join('');
}
