// Runs each measurement on both builds in alternation, and prints its rows when its last round ends.
import { isFailure, type Row } from './comparison.ts';
import { reportRow } from './report.ts';
import { type Build, Subject } from './subject.ts';

type Round = (round: number) => unknown;

export interface Measurement {
  /** Any of these groups selects the measurement. */
  readonly groups: readonly string[];
  readonly rows: readonly Row[];
  readonly rounds: number;
  /** Why this host cannot run the measurement, or null. */
  readonly skipReason?: () => string | null;
  /** Why only this build runs the measurement. */
  readonly aloneReason?: string;
  /** Prepares one build, and returns the function that records the samples of a round. */
  readonly open: (subject: Subject) => Round | Promise<Round>;
}

/** Measurements that run in order, and share one subject for each build. */
export type Suite = readonly Measurement[];

interface Session {
  readonly print: (line: string) => void;
  readonly progress: (line: string) => void;
  readonly signal: AbortSignal;
}

/** A line of the final summary. */
interface Finding {
  readonly kind: 'FAILED' | 'uncertain goal' | 'not compared' | 'not judged' | 'skipped';
  readonly text: string;
}

/** `builds` starts with this build. Returns whether the run has passed. */
export async function runSuites(
  suites: readonly Suite[],
  builds: readonly Build[],
  session: Session,
): Promise<boolean> {
  const findings: Finding[] = [];
  const all = suites.flat();
  for (const suite of suites) {
    const subjects = builds.map((build) => new Subject(build));
    for (const measurement of suite) {
      if (session.signal.aborted) break;
      const title = `${all.indexOf(measurement) + 1}/${all.length} ${measurement.rows[0].name}`;
      const progress = (line: string) => session.progress(`${title}: ${line}`);
      findings.push(...(await measure(measurement, subjects, { ...session, progress })));
    }
    for (const subject of subjects) {
      for (const error of await subject.close()) findings.push({ kind: 'FAILED', text: `cleanup: ${error}` });
    }
  }
  session.print('');
  for (const { kind, text } of findings.toSorted((a, b) => b.kind.localeCompare(a.kind)))
    session.print(`${kind}: ${text}`);
  return !session.signal.aborted && findings.every(({ kind }) => kind !== 'FAILED');
}

async function measure(measurement: Measurement, subjects: readonly Subject[], session: Session): Promise<Finding[]> {
  const { rows, aloneReason } = measurement;
  const title = rows[0].name;
  const skipReason = measurement.skipReason?.() ?? null;
  if (skipReason !== null) {
    session.progress(`skipped, because ${skipReason}`);
    return [{ kind: 'skipped', text: `${title} (${skipReason})` }];
  }
  const [current, other] = subjects;
  const failed = await runRounds(measurement, aloneReason === undefined ? subjects : [current], session);
  const findings: Finding[] = failed.has(current) ? [{ kind: 'FAILED', text: `${title} (did not finish)` }] : [];
  const reason = failed.has(other) ? `${other.build.name} could not run it` : aloneReason;
  for (const row of rows) {
    const report = reportRow(row, reason === undefined ? subjects : [current]);
    if (report === null) continue;
    session.print(report.text);
    if (isFailure(report.verdict)) findings.push({ kind: 'FAILED', text: `${row.name} (${report.verdict})` });
    if (report.goal !== null && report.goal.verdict !== 'met') {
      const kind = report.goal.verdict === 'missed' ? 'FAILED' : 'uncertain goal';
      findings.push({ kind, text: `${row.name} (${report.goal.text})` });
    }
    if (report.verdict === 'too few samples') findings.push({ kind: 'not judged', text: row.name });
    if (other && reason && !row.isDetail) findings.push({ kind: 'not compared', text: `${row.name} (${reason})` });
  }
  return findings;
}

/** Returns the subjects that failed. This build continues without the other one, which may lack a feature. */
async function runRounds(measurement: Measurement, subjects: readonly Subject[], session: Session) {
  const failed = new Set<Subject>();
  const attempt = async (subject: Subject, activity: string, work: () => unknown) => {
    if (failed.has(subject) || failed.has(subjects[0])) return;
    session.progress(`${activity}, ${subject.build.name}`);
    try {
      await unlessAborted(work, session.signal);
    } catch (error) {
      failed.add(subject);
      session.print(`${subject.build.name} could not run "${measurement.rows[0].name}": ${String(error).trim()}`);
    }
  };
  const rounds = new Map<Subject, Round>();
  for (const subject of subjects) {
    await attempt(subject, 'preparing', async () => rounds.set(subject, await measurement.open(subject)));
  }
  for (let round = 0; round < measurement.rounds; round += 1) {
    for (const subject of round % 2 === 0 ? subjects : subjects.toReversed()) {
      await attempt(subject, `round ${round + 1}/${measurement.rounds}`, () => rounds.get(subject)(round));
    }
  }
  return failed;
}

function unlessAborted(work: () => unknown, signal: AbortSignal): Promise<unknown> {
  signal.throwIfAborted();
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason);
    signal.addEventListener('abort', abort);
    Promise.resolve()
      .then(work)
      .then(resolve, reject)
      .finally(() => signal.removeEventListener('abort', abort));
  });
}
