// The types of the views, which turn the result of an operation into the text and the JSON of the CLI and the library.
import type { CommandRequest, RepeatableCommand } from '../core/commands/lines.ts';
import type { OperationContext } from '../lab/context.ts';
import {
  type FailedOutcome,
  type FinalOutcome,
  operationOutcome,
  success,
  type SuggestionContext,
} from '../ui/outcomes.ts';
import type { OperationName, ResultOf } from './call.ts';
import type { ChangeResult } from './other-operations.ts';
import type { OptionsOf } from './specs.ts';

export interface Caller extends OperationContext, Pick<SuggestionContext, 'commandOptions'> {
  /** Whether stdout may use color. */
  readonly color: boolean;
  readonly verbose: boolean;
  /** Absent for the library, which gets no advice about a command line. */
  readonly global?: { readonly format: 'text' | 'json' | 'yaml' };
  /** The user has accepted an offer to run this command before another, so it need not name a next step. */
  readonly isRemedy?: true;
}

export interface ViewContext extends Caller, SuggestionContext {
  readonly command: OperationName;
  /** Empty if the lab cannot be read. */
  readonly findNodeNames: () => Promise<readonly string[]>;
}

/** The context of a command whose failure suggests it again. */
export interface ChangeViewContext extends Omit<ViewContext, 'command'> {
  readonly command: RepeatableCommand & OperationName;
}

export type View<Name extends OperationName> = (
  result: ResultOf<Name>,
  request: OptionsOf<Name>,
  context: Name extends RepeatableCommand ? ChangeViewContext : ViewContext,
) => FinalOutcome | Promise<FinalOutcome>;

/** Without a view, the result is the JSON, and there is no text. */
export type Views = { readonly [Name in OperationName]?: View<Name> };

/** Adds advice to the failure of an operation that has no result. */
export type FailureView<Name extends OperationName> = (
  outcome: FailedOutcome,
  request: OptionsOf<Name>,
  context: ViewContext,
) => Promise<FailedOutcome>;

export type FailureViews = { readonly [Name in OperationName]?: FailureView<Name> };

/** The exit status for changes or problems, with `--exit-code`. */
export const findingsExit = 10;

/** The view of an operation whose JSON is its result. */
export function withText<Value, Request>(
  text: (result: Value, request: Request, context: ViewContext) => string,
): (result: Value, request: Request, context: ViewContext) => FinalOutcome {
  return (result, request, context) => success({ json: result, text: text(result, request, context) });
}

export function changeView(
  { report, scope }: ChangeResult,
  options: CommandRequest,
  context: ChangeViewContext,
): Promise<FinalOutcome> {
  return operationOutcome(context.command, report, { ...context, arguments: scope ?? [], options });
}

/** Prints the list that the command's confirmation would show. */
export function previewView(
  { lines }: { readonly lines: readonly string[] },
  _request: unknown,
  { command }: ViewContext,
): FinalOutcome {
  const summary = lines.length === 0 ? 'nothing to do' : 'dry run, nothing was changed';
  return success({ json: { dryRun: true, command, lines }, text: [...lines, `${command}: ${summary}`].join('\n') });
}
