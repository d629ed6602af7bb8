// Shows and logs the output of one attempt, with secrets hidden.
import type { HandlerOutcomes } from '../../core/ansible/lost-handlers.ts';
import type { StepPhase } from '../../core/events.ts';
import { MaskedLines } from '../../core/provision/masking.ts';
import { type PlaybookReport, reportPrefix, ReportReader } from '../../core/ansible/playbook-report.ts';
import type { Job, JobOutcome } from '../../core/provision/progress.ts';
import { describeRehearsal } from '../../core/ansible/rehearsal-report.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { JobContext } from './launch.ts';

const color = /\p{Cc}\[[\d;]*m/gu;
const tailLines = 20;
const maxTailLineLength = 400;
/** Logs are truncated only between steps. */
const maxLoggedCharacters = 32 * 2 ** 20;

export class StepOutput {
  readonly #context: JobContext;
  readonly #job: Job;
  readonly #lines: MaskedLines;
  #tail: readonly string[] = [];
  #loggedCharacters = 0;
  #receivedCharacters = 0;
  readonly #report = new ReportReader((text) => this.#lines.hide(text));

  constructor(context: JobContext, job: Job) {
    this.#context = context;
    this.#job = job;
    this.#lines = new MaskedLines(context.run.secrets.masked, {
      prefix: reportPrefix,
      read: (line) => {
        const onTerminal = this.#report.read(line) ?? '';
        if (onTerminal !== '') this.#logOutput(onTerminal);
      },
    });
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
    return this.#tail.map((line) => line.replaceAll(color, '').slice(0, maxTailLineLength)).join('\n');
  }

  matchedNoHost(): boolean {
    return this.#report.matchedNoHost;
  }

  /** Undefined if Ansible has reported nothing. */
  playbook(): PlaybookReport | undefined {
    const report = this.#report.finish(this.#job.records);
    return Object.values(report).some((value) => Array.isArray(value) && value.length > 0) ? report : undefined;
  }

  /** Undefined if no playbook has run on a host. A play can reach other nodes than those of its step. */
  handlers(): HandlerOutcomes | undefined {
    const handlers = this.#report.handlers(Object.values(this.#context.state.nodes));
    return handlers.hosts.length === 0 ? undefined : handlers;
  }

  end(status: JobOutcome['status']): void {
    this.#show(this.#lines.end());
    const report = this.playbook();
    const lines = report === undefined ? [] : describeRehearsal(report, this.#context.run.provisioning.policy);
    if (lines.length > 0) this.#log(`${lines.join('\n')}\n`);
    if (status === 'absent') this.#announce('pending');
    else this.#announce(status === 'open' ? 'unfinished' : status);
  }

  #announce(phase: StepPhase): void {
    const { events, clock } = this.#context.ports;
    const { step } = this.#job.attempt;
    const view = this.#job.terminal === true && ({ terminal: true } as const);
    for (const { name: node } of this.#job.records) events.emit({ kind: 'provision_step', node, step, phase, ...view });
    this.#log(
      `--- ${clock.now()} step ${step}${this.#job.addedArguments ? ' (with added arguments)' : ''}: ${phase}\n`,
    );
  }

  #show(lines: readonly string[]): void {
    if (lines.length === 0) return;
    const { attempt, records } = this.#job;
    const nodes = records.map(({ name }) => name);
    for (const text of lines)
      this.#context.ports.events.emit({ kind: 'provision_output', nodes, step: attempt.step, text });
    this.#tail = [...this.#tail, ...lines.filter((line) => line.trim() !== '')].slice(-tailLines);
    this.#logOutput(`${lines.join('\n')}\n`);
  }

  #logOutput(text: string): void {
    if (this.#loggedCharacters > maxLoggedCharacters) return;
    this.#loggedCharacters += text.length;
    this.#log(this.#loggedCharacters > maxLoggedCharacters ? `${text}--- further output is not logged\n` : text);
  }

  #log(text: string): void {
    const { stepHost, layout } = this.#context.ports;
    for (const { folder } of this.#job.records)
      stepHost.appendLog(layout.absolute(labPaths.provisionLog(folder)), text);
  }
}
