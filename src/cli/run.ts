// Runs one command line, from parsing to output and exit status.
import { compose, composeNewFiles, composeReadOnly, composeSshConfig } from '../api/compose.ts';
import type { Environment, Streams } from '../api/environment.ts';
import { oneLine } from '../core/base/text.ts';
import { failure, type Result } from '../core/errors/result.ts';
import type { DisplayEvent, Event } from '../core/events.ts';
import { warning } from '../core/warnings/catalog.ts';
import { escapeForTerminal } from '../ui/format.ts';
import { eventLine } from '../ui/progress.ts';
import { toDisplayEvent } from '../ui/warnings.ts';
import { commands } from './command-table.ts';
import {
  type ArgumentSpec,
  type Command,
  type CommandOutcome,
  type GlobalOptions,
  type Invocation,
  type OutputFormat,
  success,
} from './command.ts';
import { userSshConfig } from './commands/connections.ts';
import { versionCommand } from './commands/setup.ts';
import { type EventView, openEventView, withInterruptNotice } from './event-view.ts';
import { chooseLab, type LabChoice, splitQualifiedNode, withLabDetails } from './lab-choice.ts';
import { runCommand } from './node-arguments.ts';
import { suggestionOptionsAfter } from './outcomes.ts';
import { present, type Presentation, writeAll } from './output.ts';
import {
  type CommandInput,
  type CommandLine,
  findNonUtf8Argument,
  parseCommandLine,
  separateGuestCommand,
} from './parse.ts';

interface CliHost {
  readonly process: Streams & { readonly env: Invocation['env']; cwd(): string };
  readonly signal: AbortSignal;
  /** Replaces the progress view, and receives the warnings and notes that would be printed. */
  readonly onEvent?: (event: DisplayEvent) => void;
  /** `--lab` only repeats an earlier selection by directory, so it does not count as the user's choice. */
  readonly labInferred?: boolean;
  /** Replaces the prompts. */
  readonly approver?: Environment['approver'];
}

interface Execution extends Pick<Presentation, 'commandOptions'> {
  readonly outcome: CommandOutcome;
}

interface CliPresentation extends Presentation {
  readonly global: GlobalOptions;
}

interface Context {
  readonly host: CliHost;
  readonly presentation: CliPresentation;
  /** Open progress views, which must be closed before the result is printed. */
  readonly views: EventView[];
  /** The selected lab. A failure to select it is reported only if the command asks for the lab's ports. */
  readonly choice: Result<LabChoice>;
}

/** Runs a command line and returns its exit status. An exception becomes `internal_error`. */
export async function runCli(argv: readonly string[], host: CliHost): Promise<number> {
  const line = readCommandLine(argv);
  const presentation = createPresentation(line, argv, host);
  const views: EventView[] = [];
  try {
    if (line.kind === 'help')
      return await present(success({ document: { help: line.text }, text: line.text }), presentation);
    if (line.kind === 'invalid')
      return await present({ kind: 'failed', failures: line.failures, report: null }, presentation);
    const { command, input } =
      line.kind === 'run' ? line : { command: versionCommand, input: { arguments: [], options: {} } };
    const { outcome, commandOptions } = await execute(command, input, { host, presentation, views });
    return await present(outcome, { ...presentation, commandOptions });
  } catch (error) {
    closeViews(views);
    const { problem, stack } = describeException(error);
    if (presentation.global.verbose) await writeAll(host.process.stderr, `${escapeForTerminal(stack)}\n`);
    return present({ kind: 'failed', failures: [failure('internal_error', { problem })], report: null }, presentation);
  }
}

/** Runs a parsed command for the library, and returns its outcome instead of printing it. */
export function runEmbedded(line: Extract<CommandLine, { kind: 'run' }>, host: CliHost): Promise<Execution> {
  const command = line.command.takesGuestCommand === true ? onOneNode(line.command) : line.command;
  return execute(command, line.input, { host, presentation: createPresentation(line, [], host), views: [] });
}

/** The library returns the output of one guest command, so a group must have one node. */
function onOneNode(command: Command): Command {
  const specs = command.arguments.map(
    (spec): ArgumentSpec => (spec.selects === 'nodes' ? { ...spec, selects: 'node' } : spec),
  );
  return { ...command, arguments: specs };
}

async function execute(
  command: Command,
  input: CommandInput,
  { host, presentation, views }: Omit<Context, 'choice'>,
): Promise<Execution> {
  const { global, streams } = presentation;
  const notify = (event: Event): Promise<void> => showNotice(host, toDisplayEvent(event, presentation.commandOptions));
  const request = await splitQualifiedNode({ ...processContext(host), command, input, global, streams, notify });
  const choice = await chooseLab(request);
  const invocation = createInvocation(command, request.input, { host, presentation, views, choice });
  const outcome = await runCommand(command, invocation);
  closeViews(views);
  if (command.changesLab === true) await updateSshConfig(command, invocation, notify);
  const commandOptions = await suggestionOptionsAfter(outcome, { command, invocation });
  const detailed = choice.ok ? withLabDetails(outcome, choice.value, request) : outcome;
  return { outcome: detailed, commandOptions };
}

/** Shows a warning or a note while no progress view is open. */
async function showNotice({ onEvent, process }: CliHost, event: DisplayEvent): Promise<void> {
  if (onEvent !== undefined) onEvent(event);
  else await writeAll(process.stderr, `${oneLine(eventLine(event, 'normal') ?? '')}\n`);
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
  const file = line.kind === 'run' ? line.input.options['file'] : undefined;
  const name = line.kind === 'run' ? line.command.name : line.kind === 'invalid' ? line.commandName : null;
  return {
    global,
    format: global.format,
    streams: host.process,
    commandOptions: { file: typeof file === 'string' ? file : null, home: global.home },
    color: supportsColor(host) ? 'color' : 'plain',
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
  { host, presentation, views, choice }: Context,
): Invocation {
  const { color, global, streams } = presentation;
  const commandOptions = { ...presentation.commandOptions, lab: choice.ok ? choice.value.labOption : null };
  const shared = processContext(host);
  const openView = async (): Promise<EventView['emit']> => {
    const mode = command.showsProgress === true && global.format === 'text' ? 'live' : 'lines';
    const options = { stderr: streams.stderr, env: shared.env, verbose: global.verbose, mode } as const;
    const view = withInterruptNotice(await openEventView(options), host.signal);
    views.push(view);
    return (event) => {
      view.emit(event);
    };
  };
  const environment: Environment = {
    ...shared,
    streams,
    home: global.home,
    ...(choice.ok && {
      selected: host.labInferred === true ? { ...choice.value.lab, selectedBy: 'directory' } : choice.value.lab,
    }),
    async openEvents() {
      const show = host.onEvent ?? (await openView());
      return {
        emit: (event) => {
          show(toDisplayEvent(event, commandOptions));
        },
      };
    },
    ...(host.approver !== undefined && { approver: host.approver }),
  };
  return {
    ...input,
    ...shared,
    global,
    commandOptions,
    ...(choice.ok && choice.value.conflict !== null && { otherProject: choice.value.conflict }),
    color,
    environment,
    newFiles: composeNewFiles,
    readOnlyPorts: () => (choice.ok ? composeReadOnly(environment) : choice),
    sshConfigPorts: () => (choice.ok ? composeSshConfig(environment) : choice),
    ports: () => (choice.ok ? compose(environment) : Promise.resolve(choice)),
  };
}

function processContext(host: CliHost): Pick<Environment, 'env' | 'cwd' | 'signal'> {
  return { env: host.process.env, cwd: workingDirectory(host), signal: host.signal };
}

/** Returns null if the directory has been deleted. Most commands work without it. */
function workingDirectory(host: CliHost): string | null {
  try {
    return host.process.cwd();
  } catch {
    return null;
  }
}

/** Failures are only warnings, because the command itself has already finished. */
async function updateSshConfig(
  command: Command,
  { env, sshConfigPorts }: Invocation,
  notify: (event: Event) => Promise<void>,
): Promise<void> {
  const ports = sshConfigPorts();
  if (!ports.ok) return;
  const { refreshSshConfig } = await import('../engine/commands/access.ts');
  const failures = await refreshSshConfig(ports.value, { command: command.name, config: userSshConfig(env).path });
  for (const cause of failures)
    await notify({ kind: 'warning', node: null, warning: warning('ssh_config_not_updated', { causes: [cause] }) });
}

export function describeException(error: unknown): { readonly problem: string; readonly stack: string } {
  if (!(error instanceof Error)) return { problem: String(error), stack: '' };
  const [line = ''] = error.message.split('\n');
  return { problem: line, stack: error.stack ?? '' };
}
