// Shows and logs the output of one attempt, with secrets hidden.
import type { StepPhase } from '../../core/events.ts';
import { factsTaskName } from '../../core/guest/ansible.ts';
import { MaskedLines } from '../../core/provision/masking.ts';
import type { Job, JobOutcome } from '../../core/provision/progress.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { JobContext } from './launch.ts';

const tailLines = 20;
const maxTailLineLength = 400;
/** Logs are truncated only between steps. */
const maxLoggedCharacters = 32 * 2 ** 20;

const ansibleMessages = {
  unknownPattern: 'Could not match supplied host pattern',
  skippedPlay: 'skipping: no hosts matched',
  task: 'TASK [',
} as const;

export class StepOutput {
  readonly #context: JobContext;
  readonly #job: Job;
  readonly #lines: MaskedLines;
  #tail: readonly string[] = [];
  #loggedCharacters = 0;
  #receivedCharacters = 0;
  readonly #seen = new Set<string>();

  constructor(context: JobContext, job: Job) {
    this.#context = context;
    this.#job = job;
    this.#lines = new MaskedLines(context.run.secrets.masked);
  }

  begin(phase: StepPhase): void {
    this.#announce(phase);
  }

  readonly add = (text: string): void => {
    this.#show(this.#lines.add(text));
  };

  /** Returns the receiver for one guest session. Each session sends the output from its beginning. */
  openSession(): (text: string) => void {
    let position = 0;
    return (text) => {
      const unseen = text.slice(this.#receivedCharacters - position);
      position += text.length;
      this.#receivedCharacters += unseen.length;
      if (unseen !== '') this.add(unseen);
    };
  }

  reportEarlierRun(): void {
    this.#show(['paddock: the guest has already run this step; taking over its result']);
  }

  reportLostConnection(): void {
    this.#show(['paddock: the connection was lost; reconnecting']);
  }

  /** The last lines. Call it after the step has ended. */
  tail(): string {
    this.#show(this.#lines.end());
    return this.#tail.map((line) => line.slice(0, maxTailLineLength)).join('\n');
  }

  /** True if Ansible reported an unknown host pattern and ran no task. It exits with 0 in that case. */
  matchedNoHost(): boolean {
    const { unknownPattern, skippedPlay, task } = ansibleMessages;
    return this.#seen.has(unknownPattern) && this.#seen.has(skippedPlay) && !this.#seen.has(task);
  }

  end(status: JobOutcome['status']): void {
    this.#show(this.#lines.end());
    if (status === 'absent') this.#announce('pending');
    else this.#announce(status === 'open' ? 'unfinished' : status);
  }

  #announce(phase: StepPhase): void {
    const { events, clock } = this.#context.ports;
    const { step } = this.#job.attempt;
    for (const { name: node } of this.#job.records) events.emit({ kind: 'provision_step', node, step, phase });
    this.#log(`--- ${clock.now()} step ${step}: ${phase}\n`);
  }

  #show(lines: readonly string[]): void {
    if (lines.length === 0) return;
    const { attempt, records } = this.#job;
    const nodes = records.map(({ name }) => name);
    for (const text of lines)
      this.#context.ports.events.emit({ kind: 'provision_output', nodes, step: attempt.step, text });
    for (const message of Object.values(ansibleMessages))
      if (lines.some((line) => line.includes(message) && !line.includes(factsTaskName))) this.#seen.add(message);
    this.#tail = [...this.#tail, ...lines.filter((line) => line.trim() !== '')].slice(-tailLines);
    if (this.#loggedCharacters > maxLoggedCharacters) return;
    const text = `${lines.join('\n')}\n`;
    this.#loggedCharacters += text.length;
    this.#log(this.#loggedCharacters > maxLoggedCharacters ? `${text}--- further output is not logged\n` : text);
  }

  #log(text: string): void {
    const { stepHost, layout } = this.#context.ports;
    for (const { folder } of this.#job.records)
      stepHost.appendLog(layout.absolute(labPaths.provisionLog(folder)), text);
  }
}
