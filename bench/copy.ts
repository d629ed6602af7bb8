// Measures a command that loads saved memory: its time, its phases, and the work that it causes in the guest.
import { createInterface } from 'node:readline';
import { checkExit } from '../test/lab/commands.ts';
import type { Lab } from '../test/lab/open-lab.ts';
import type { Row } from './comparison.ts';
import { commandTimeoutMs } from './labs.ts';
import type { Subject } from './subject.ts';

/** A phase ends with the last progress line that matches, or with the first if `endsAtFirst` is set. */
const phases = [
  { name: 'checks and new files', end: /: (?:stopping the VM|pausing the old VM|starting QEMU)$/u, endsAtFirst: true },
  { name: 'stopping or pausing the old guests', end: /: starting QEMU$/u, endsAtFirst: true },
  { name: 'loading the memory', end: /: starting QEMU: complete$/u },
  { name: 'guest setup and deletions', end: /^operation \S+: complete$/u },
  { name: 'steps', end: /: step \S+: done$/u },
  { name: 'checks before the save', end: /^saving the lab to the cache$/u },
  { name: 'saving the lab', end: /^saved the lab as template /u },
];
const exitPhase = 'last checks and exit';
const acceptedLine = /\[(\d+)\]: Accepted publickey /u;
const closedLine = /\[(\d+)\]: Connection (?:closed|reset) by /u;

/** The first command in a copy. Its process ID ends the count of processes. */
export const answerScript = 'echo $$';

interface Copy {
  readonly lab: Lab;
  readonly args: readonly string[];
  readonly node: string;
  /** The lab that answers, if the command creates another one. */
  readonly target?: Lab;
  /** Also counts logins and processes. The node of `lab` must be running, and descend from the memory that is loaded. */
  readonly countsWork?: boolean;
}

/** The rows of `runInPhases`. */
export function phaseRows(series: string): Row[] {
  const names = [...phases.map(({ name }) => name), exitPhase];
  return names.map((name) => ({ name, series: `${series}.${name}`, isDetail: true, isOptional: true }));
}

/** The detail rows of `measureCopy`. */
export function copyRows(series: string): Row[] {
  return [
    ...phaseRows(series),
    { name: 'the first command', series: `${series}.answer`, isDetail: true },
    { name: 'SSH logins', series: `${series}.logins`, unit: 'count', isDetail: true },
    { name: 'SSH connections without a login', series: `${series}.abandoned`, unit: 'count', isDetail: true },
    { name: 'guest processes', series: `${series}.processes`, unit: 'count', isDetail: true },
  ];
}

/** Records the time until the node answers as `SERIES`, and its two parts as `SERIES.exit` and `SERIES.answer`. */
export async function measureCopy(subject: Subject, series: string, copy: Copy) {
  const { lab, args, node, target = lab, countsWork } = copy;
  const before = countsWork ? await readSshJournal(lab, node) : '';
  const { result, answer } = await subject.time(series, async () => ({
    result: await runInPhases(subject, series, lab, args),
    answer: await subject.time(`${series}.answer`, () => target.guest(node, answerScript)),
  }));
  if (countsWork) {
    const counts = countGuestWork(before, await readSshJournal(target, node), Number(answer));
    for (const [name, count] of Object.entries(counts)) subject.record(`${series}.${name}`, count);
  }
  return result;
}

/** Records the command's time as `SERIES.exit`, and each phase that occurred. Returns the command's JSON result. */
export async function runInPhases(subject: Subject, series: string, lab: Lab, args: readonly string[]) {
  const command = [...args, '--json', '--verbose'];
  const startMs = performance.now();
  const { child, finished } = lab.start(command, { timeoutMs: commandTimeoutMs });
  const lines: { text: string; atMs: number }[] = [];
  createInterface(child.stderr).on('line', (text) => lines.push({ text, atMs: performance.now() - startMs }));
  const { stdout, elapsedMs } = checkExit(command, await finished);
  let previousMs = 0;
  for (const { name, end, endsAtFirst } of phases) {
    const line = lines.filter(({ text }) => end.test(text)).at(endsAtFirst ? 0 : -1);
    if (line === undefined || line.atMs <= previousMs) continue;
    subject.record(`${series}.${name}`, line.atMs - previousMs);
    previousMs = line.atMs;
  }
  subject.record(`${series}.${exitPhase}`, elapsedMs - previousMs);
  subject.record(`${series}.exit`, elapsedMs);
  return JSON.parse(stdout);
}

/** Throws unless the nodes of a `recreate --cache` came from a checkpoint and ran further steps. */
export function requireCheckpoint({ cache }): void {
  if (cache.result !== 'prefix') throw new Error(`recreate did not use a checkpoint: ${cache.message}`);
}

/**
 * Both journals are the same up to the save, so the logins that only `after` has followed the load. Linux assigns
 * process IDs in order, also to threads. `processes` is NaN if the journal shows no such login.
 */
export function countGuestWork(before: string, after: string, answerPid: number) {
  const earlier = new Set(before.split('\n'));
  const added = after.split('\n').filter((line) => !earlier.has(line));
  const pidsOf = (lines: string[], pattern: RegExp) =>
    lines.map((line) => Number(pattern.exec(line)?.[1])).filter((pid) => pid < answerPid);
  const logins = pidsOf(added, acceptedLine);
  const sessions = pidsOf(after.split('\n'), acceptedLine);
  const abandoned = new Set(pidsOf(added, closedLine).filter((pid) => !sessions.includes(pid)));
  const processes = logins.length === 0 ? Number.NaN : answerPid - Math.min(...logins) + 1;
  return { logins: logins.length, abandoned: abandoned.size, processes };
}

function readSshJournal(lab: Lab, node: string): Promise<string> {
  return lab.guest(node, 'journalctl --merge --quiet -o short-monotonic -t sshd -t sshd-session', { sudo: true });
}
