// Logs the problems of a lab's service, which may run for months.
const maxProblems = 100;

export type ProblemLog = (problem: string) => void;

/** Writes each text once, and only a limited number of texts. */
export function problemLog(write: (line: string) => unknown): ProblemLog {
  const logged = new Set<string>();
  return (problem) => {
    if (logged.has(problem) || logged.size >= maxProblems) return;
    logged.add(problem);
    write(`lab service: ${problem}\n`);
  };
}

const logToStderr = problemLog((line) => process.stderr.write(line));

/** The service's stderr is its log. */
export function logException(activity: string, error: unknown): void {
  logToStderr(`${activity} has failed (${error instanceof Error ? (error.stack ?? error.message) : String(error)})`);
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
