// Runs one command line, from parsing to output and exit status.
import { attempt } from '../core/base/primitives.ts';
import { oneLine } from '../core/base/text.ts';
import { columnsOf } from '../core/base/wrap.ts';
import { exitCodes } from '../core/errors/classes.ts';
import { failure, type Result } from '../core/errors/result.ts';
import type { Event } from '../core/events.ts';
import { imageVariable, repeatedImage } from '../core/manifest/image-override.ts';
import { checkLabAgents } from '../lab/agent.ts';
import { askUser, labRegistry } from '../lab/compose.ts';
import { describeLab, type Environment, type SelectedLab, type Streams } from '../lab/environment.ts';
import { chooseLab, type LabChoice } from '../lab/selection/selection.ts';
import { rejectOnStall } from '../lab/stall.ts';
import { describeUndecodableDirectory } from '../lab/working-directory.ts';
import { withLabAdvice } from '../operations/advice.ts';
import { finishCall } from '../operations/finish-call.ts';
import { describeException, openContext } from '../operations/open-context.ts';
import { suggestionContext } from '../operations/perform.ts';
import { type CallName, readsManifest, specs } from '../operations/specs.ts';
import { formatCommand } from '../ui/errors.ts';
import { escapeForTerminal } from '../ui/format.ts';
import { failedOutcome, failureOptions, type Output, success, withLabDetails } from '../ui/outcomes.ts';
import { eventLine } from '../ui/progress.ts';
import { toDisplayEvent } from '../ui/warnings.ts';
import { commands } from './command-table.ts';
import type { Command, CommandOutcome, GlobalOptions, Invocation, OutputFormat } from './command.ts';
import { type EventView, openEventView, withInterruptNotice } from './event-view.ts';
import type { Offer } from './offers.ts';
import { present, type Presentation, writeAll } from './output.ts';
import {
  type CommandInput,
  type CommandLine,
  findNonUtf8Argument,
  parseCommandLine,
  separateGuestCommand,
} from './parse.ts';
import { callName, runCommand } from './run-command.ts';

export { handleSignals } from '../lab/compose.ts';

interface CliHost {
  readonly process: Streams & { readonly env: Invocation['env']; cwd(): string };
  readonly signal: AbortSignal;
}

interface Execution extends Pick<Presentation, 'commandOptions'> {
  readonly outcome: CommandOutcome;
  readonly offer: Offer | null;
}

interface Attempt extends Pick<Invocation, 'isRemedy'> {
  /** The advice that has been offered for this command, and is not offered again. */
  readonly offered?: readonly string[];
}

interface Call {
  readonly command: Command;
  readonly invocation: Invocation;
}

interface CliPresentation extends Presentation {
  readonly global: GlobalOptions;
  /** The environment of the process, in which `--image` has replaced PADDOCK_IMAGE. */
  readonly env: Invocation['env'];
}

interface Context {
  readonly attempt: Attempt;
  readonly host: CliHost;
  readonly presentation: CliPresentation;
  /** Open progress views, which must be closed before the result is printed. */
  readonly views: EventView[];
  /** The selected lab. A failure to select it is reported only if the command asks for the lab's ports. */
  readonly choice: Result<LabChoice>;
}

/** Runs a command line and returns its exit status. An exception or a stall becomes `internal_error`. */
export async function runCli(argv: readonly string[], host: CliHost, attempt: Attempt = {}): Promise<number> {
  const line = readCommandLine(argv);
  const presentation = createPresentation(line, argv, host);
  const views: EventView[] = [];
  try {
    if (line.kind === 'help')
      return await present(success({ json: { help: line.text }, text: line.text }), presentation);
    if (line.kind === 'invalid') return await present(failedOutcome(line), presentation);
    if (line.kind === 'version')
      return await runCli(['version', ...(presentation.format === 'text' ? [] : [`--${presentation.format}`])], host);
    const { command, input } = line;
    const context = { host, presentation, views, attempt };
    const { outcome, commandOptions, offer } = await rejectOnStall(execute(command, { ...input, argv }, context));
    if (offer !== null && attempt.offered?.includes(offer.advice) !== true)
      return await followOffer(
        offer,
        { argv, name: command.name, outcome },
        { ...context, presentation: { ...presentation, commandOptions } },
      );
    return await rejectOnStall(present(outcome, { ...presentation, commandOptions }));
  } catch (error) {
    closeViews(views);
    const { problem, stack } = describeException(error);
    if (presentation.global.verbose) await writeAll(host.process.stderr, `${escapeForTerminal(stack)}\n`);
    return await present(
      { kind: 'failed', failures: [failure('internal_error', { problem })], report: null },
      presentation,
    );
  } finally {
    // A command that streams its output opens its view late.
    closeViews(views);
  }
}

/** Asks, runs the remedy, and repeats the command line. A refusal leaves the error that the question has replaced. */
async function followOffer(
  { advice, question, remedy, variant, file, alternative }: Offer,
  {
    argv,
    name,
    outcome,
  }: { readonly argv: readonly string[]; readonly name: CallName; readonly outcome: CommandOutcome },
  { host, presentation, attempt }: Omit<Context, 'choice'>,
): Promise<number> {
  const terminal = { streams: host.process, signal: host.signal };
  const answer = question === undefined || (await askUser(terminal, question, variant));
  if (answer === null) {
    const failures = [failure('declined', { command: name, typed: null, expected: 'y' })];
    return present(failedOutcome({ failures }), presentation);
  }
  if (answer === false) {
    if (alternative === undefined) return present(outcome, presentation);
    await writeAll(host.process.stderr, `${oneLine(alternative)}\n`);
    return exitCodes.usage;
  }
  if (remedy !== undefined) {
    const flags = answer === 'third' && variant !== undefined ? [`--${variant}`] : [];
    const exit = await runCli([...remedy, ...flags], host, { isRemedy: true });
    if (exit !== 0) return presentation.failureExit ?? exit;
  }
  const offered = [...(attempt.offered ?? []), advice];
  return runCli(file === undefined ? argv : [...argv, '-f', file], host, { ...attempt, offered });
}

async function execute(
  command: Command,
  { argv, ...typed }: CommandInput & { readonly argv: readonly string[] },
  context: Omit<Context, 'choice'>,
): Promise<Execution> {
  const { host, presentation, views } = context;
  const { global, streams } = presentation;
  const notify = async (event: Event): Promise<void> => {
    const line = eventLine(toDisplayEvent(event, presentation.commandOptions), false);
    await writeAll(streams.stderr, `${oneLine(line ?? '')}\n`);
  };
  const location = { ...processContext(host, presentation), home: global.home, lab: global.lab ?? null };
  const { input, lab } = await splitQualifiedNode(command, typed, location);
  const isDryRun = input.options.dryRun === true;
  const interactive = isInteractive(input, presentation);
  const name = callName(command, input);
  const choice = await chooseLab({
    ...location,
    lab,
    remote: global.remote ?? null,
    command: specs[name],
    words: argv,
    file: presentation.commandOptions.file,
    needsManifest: readsManifest(name),
    dryRun: isDryRun,
    notify,
  });
  const invocation = createInvocation(command, input, { ...context, choice });
  const ended = await runCommand(command, invocation);
  const outcome = await withAdvice(ended, { command, invocation });
  closeViews(views);
  if (!isDryRun) for (const event of await finishCall(name, invocation)) await notify(event);
  if (checksAgent(command, input, { outcome, interactive }) && !isDryRun && !host.signal.aborted)
    for (const event of await checkLabAgents(invocation)) await notify(event);
  const commandOptions = await suggestionOptionsAfter(outcome, { command, invocation });
  const mayOffer = interactive && outcome.kind === 'failed' && !host.signal.aborted;
  const offer = mayOffer
    ? await (await import('./offers.ts')).findOffer(command.name, outcome.failures, { ...invocation, commandOptions })
    : null;
  return {
    outcome: choice.ok ? nameLab(outcome, choice.value, { command, invocation }) : outcome,
    commandOptions,
    offer,
  };
}

/** A command in a node is checked only after it has failed on a terminal, so that it stays fast and scripts stay quiet. */
function checksAgent(
  { name, takesGuestCommand }: Command,
  input: CommandInput,
  { outcome, interactive }: { readonly outcome: CommandOutcome; readonly interactive: boolean },
): boolean {
  if (outcome.kind === 'failed') return false;
  if (takesGuestCommand !== true) return name === 'up' || (name === 'status' && input.options.check === true);
  // A shell and `ssh -A` have reported the agent at their start.
  const hasCommand = input.arguments.length > (input.omitsNode === true ? 0 : 1) && input.options.forwardAgent !== true;
  // The statuses in between are those of signals.
  const hasFailed =
    outcome.kind === 'passed_through' && outcome.exit !== 0 && (outcome.exit <= 128 || outcome.exit === 255);
  return interactive && hasCommand && hasFailed;
}

/** Adds the facts about the working directory and the list of labs that decide the suggestions of a failure. */
async function withAdvice(outcome: CommandOutcome, { command, invocation }: Call): Promise<CommandOutcome> {
  if (outcome.kind !== 'failed') return outcome;
  const problem = describeUndecodableDirectory(invocation.cwd);
  // Every path below the directory is wrong, which may be the cause of the failure.
  if (problem !== null && outcome.failures.every(({ reason }) => reason !== 'usage_error'))
    return { ...outcome, failures: [...outcome.failures, failure('usage_error', { problem })] };
  const failures = await withLabAdvice(outcome.failures, command.name, invocation);
  // The advice is then about no lab.
  const converts = invocation.selected?.selectedBy === 'directory' && failures.some((each) => each.convertFrom);
  if (!converts && !failures.some((each) => 'unknownLab' in each)) return { ...outcome, failures };
  return { ...outcome, failures, commandOptions: { ...invocation.commandOptions, lab: null } };
}

/** Rewrites `ssh NODE.LAB` as `--lab LAB ssh NODE` if that lab exists. Node names contain no dots. */
async function splitQualifiedNode(
  command: Command,
  input: CommandInput,
  location: Pick<Environment, 'env'> & { readonly lab: string | null },
): Promise<{ readonly input: CommandInput; readonly lab: string | null }> {
  const unchanged = { input, lab: location.lab };
  const [first = '', ...rest] = input.arguments;
  const [, node, lab] = /^([\w-]+)\.([\w-]+)$/u.exec(first) ?? [];
  if (command.takesGuestCommand !== true || input.omitsNode === true || input.options.all === true) return unchanged;
  if (node === undefined || lab === undefined) return unchanged;
  const labs = (location.lab ?? lab) === lab ? await labRegistry.read(location.env) : null;
  if (labs?.ok !== true || labs.value.every(({ name }) => name !== lab)) return unchanged;
  return { lab, input: { options: input.options, arguments: [node, ...rest] } };
}

function isInteractive({ options }: CommandInput, { streams, format }: Presentation): boolean {
  const isScripted = format !== 'text' || options.yes === true || options.expectPlan !== undefined;
  // The first use of stdin is slow, so it comes last.
  return !isScripted && streams.stderr.isTTY === true && streams.stdin.isTTY === true;
}

/** Returns the options for the commands that an outcome suggests. */
export async function suggestionOptionsAfter(
  outcome: CommandOutcome,
  { command, invocation }: Call,
): Promise<Presentation['commandOptions']> {
  if (outcome.kind !== 'failed') return invocation.commandOptions;
  const context = { ...suggestionContext(invocation), readsManifest: readsManifest(callName(command, invocation)) };
  return outcome.commandOptions ?? failureOptions(outcome.failures, context);
}

/** Adds the lab's details, and starts the text of some commands with the lab's name or its server. */
function nameLab(outcome: CommandOutcome, { lab }: LabChoice, { command, invocation }: Call): CommandOutcome {
  const name = callName(command, invocation);
  if (outcome.kind !== 'result' && outcome.kind !== 'failed') return outcome;
  const detailed = withLabDetails(outcome, name, lab);
  const heading = headingOf(lab, name, invocation.options.dryRun === true);
  if (heading === null) return detailed;
  const withHeading = <T extends Output>(output: T): T => ({ ...output, text: [heading, output.text].join('\n\n') });
  if (detailed.kind === 'result') return withHeading(detailed);
  return command.name === 'doctor' && detailed.report !== null
    ? { ...detailed, report: withHeading(detailed.report) }
    : detailed;
}

function headingOf(lab: SelectedLab, command: CallName, isDryRun: boolean): string | null {
  const { name, remote } = lab;
  if (command === 'doctor' || command === 'doctor --boot' || command === 'setup')
    return remote === undefined ? null : `server: ${remote.server}`;
  const mayDiscard = specs[command].discards === true || command === 'stop';
  // The directory may have selected a lab that the user did not expect.
  const isImplied = lab.selectedBy === 'directory' && lab.project !== null && command !== 'stop';
  const describesLab = command === 'status' || command === 'plan' || (mayDiscard && (isDryRun || isImplied));
  return describesLab && (name !== null || remote !== undefined) ? describeLab(lab) : null;
}

function closeViews(views: EventView[]): void {
  for (const view of views.splice(0)) view.close();
}

/** Rejects arguments that are not UTF-8, because Node has already replaced their invalid bytes. */
function readCommandLine(argv: readonly string[]): CommandLine {
  const position = findNonUtf8Argument(argv);
  if (position === null) return parseCommandLine(argv, commands);
  const problem = `argument ${position} is not valid UTF-8; pass the data on stdin or rename the file`;
  return { kind: 'invalid', failures: [failure('usage_error', { problem })], commandName: argv[0] ?? null };
}

function createPresentation(line: CommandLine, argv: readonly string[], host: CliHost): CliPresentation {
  const global = line.kind === 'run' ? line.global : scanGlobalOptions(argv);
  const file = line.kind === 'run' ? line.input.options.file : undefined;
  const name = line.kind === 'run' ? line.command.name : line.kind === 'invalid' ? line.commandName : null;
  // The `--image` of `init` has another meaning.
  const takesOverride = line.kind === 'run' && readsManifest(line.command.name);
  const option = takesOverride && line.input.options.image;
  const env = typeof option === 'string' ? { ...host.process.env, [imageVariable]: option } : host.process.env;
  const image = takesOverride ? repeatedImage(env) : undefined;
  return {
    global,
    env,
    format: global.format,
    streams: host.process,
    // The shell in which a suggestion is pasted may not have the PADDOCK_HOME of this command.
    commandOptions: {
      file: typeof file === 'string' ? file : null,
      image,
      home: global.home ?? (env['PADDOCK_HOME'] || null),
      columns: columnsOf(host.process.stdout),
    },
    color: supportsColor(host),
    failureExit: commands.find((command) => command.name === name)?.failureExit ?? null,
  };
}

function supportsColor({ process: { stdout, env } }: CliHost): boolean {
  return stdout.isTTY === true && (env['NO_COLOR'] ?? '') === '' && env['TERM'] !== 'dumb';
}

/** Finds the global options without the parser, so that even a usage error has the requested format. */
function scanGlobalOptions(argv: readonly string[]): GlobalOptions {
  const separated = separateGuestCommand(argv, commands);
  const end = separated.indexOf('--');
  const args = end === -1 ? separated : separated.slice(0, end);
  const format: OutputFormat = args.includes('--json') ? 'json' : args.includes('--yaml') ? 'yaml' : 'text';
  const verbose = args.includes('-v') || args.includes('--verbose');
  const home = args.indexOf('--home');
  return { format, verbose, home: home === -1 ? null : (args[home + 1] ?? null) };
}

function createInvocation(
  command: Command,
  input: CommandInput,
  { host, presentation, views, choice, attempt }: Context,
): Invocation {
  const { color, global, streams } = presentation;
  // Suggested commands repeat `--remote` until the lab remembers its server.
  const remote = choice.ok && choice.value.lab.remote?.isRecorded !== true ? (global.remote ?? null) : null;
  const lab = choice.ok ? choice.value.labOption : null;
  const commandOptions = { ...presentation.commandOptions, lab, remote };
  const shared = processContext(host, presentation);
  const environment: Environment = {
    ...shared,
    streams,
    home: global.home,
    ...(choice.ok && { selected: choice.value.lab }),
    async openEvents() {
      const live = command.showsProgress === true && global.format === 'text';
      const options = { stderr: streams.stderr, env: shared.env, verbose: global.verbose, live };
      const opened = await openEventView(options);
      // A guest command decides for itself what Ctrl-C means.
      const view =
        views.length === 0 && command.takesGuestCommand !== true ? withInterruptNotice(opened, host.signal) : opened;
      views.push(view);
      return {
        emit: (event) => {
          view.emit(toDisplayEvent(event, commandOptions));
        },
      };
    },
  };
  return {
    ...input,
    ...openContext(choice, environment),
    global,
    commandOptions,
    color,
    verbose: global.verbose,
    formatCommand: (next) => formatCommand(next, commandOptions),
    labOptions: { lab: global.lab ?? null, remote: global.remote ?? null },
    ...(global.format === 'text' && { onNotice: (text) => void streams.stderr.write(`${text}\n`) }),
    ...(attempt.isRemedy && { isRemedy: true }),
  };
}

function processContext(host: CliHost, { env }: CliPresentation): Pick<Environment, 'env' | 'cwd' | 'signal'> {
  return { env, cwd: workingDirectory(host), signal: host.signal };
}

/** Returns null if the directory has been deleted. Most commands work without it. */
function workingDirectory(host: CliHost): string | null {
  return attempt(() => host.process.cwd());
}
