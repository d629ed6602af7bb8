// On a terminal, turns the advice of some errors into a question. run.ts follows the advice and repeats the command.
import { oneLine, shellQuote } from '../core/base/text.ts';
import { describeFailure } from '../core/errors/catalog.ts';
import type { NextCommand } from '../core/errors/classes.ts';
import { fail, failure, type Failure, ok, type Result } from '../core/errors/result.ts';
import { findCatalogImage } from '../core/image/catalog.ts';
import { askUser } from '../lab/compose.ts';
import { holdsHome } from '../lab/selection/selection.ts';
import { operations } from '../operations/call.ts';
import type { CallName } from '../operations/specs.ts';
import { commandArguments, formatCommand } from '../ui/errors.ts';
import type { Invocation } from './command.ts';

export interface Offer {
  /** The name of the suggested command. */
  readonly advice: string;
  /** Absent if `remedy` asks for itself. */
  readonly question?: string;
  /** The complete arguments of the command to run first. */
  readonly remedy?: readonly string[];
  /** A flag of `remedy`, without its dashes, which the user can choose as a third answer. */
  readonly variant?: string;
  /** Printed instead of the error if the user declines. */
  readonly alternative?: string;
  /** The manifest for the repeated command. */
  readonly file?: string;
}

type Proposal = Omit<Offer, 'advice'> | null;
/** `invocation` has the options of the commands that the failure suggests. */
type Rule = (next: NextCommand, invocation: Invocation) => Proposal | Promise<Proposal>;

/** By the failed command, and then by the command that it suggests. No remedy here may discard data. */
const rules: { readonly [Name in CallName]?: Readonly<Record<string, Rule>> } = {
  up: {
    init: offerManifest,
    setup: (next, { commandOptions }) => ({ remedy: commandArguments(next, commandOptions) }),
  },
  ssh: {
    start: beforeShell((node) => `Node ${node} is not running. Start it?`),
    resume: beforeShell((node) => `Node ${node} is suspended. Resume it?`),
    up: beforeShell(
      (node, line) => `${node === '' ? 'There is no lab yet' : `Node ${node} is not ready`}. Run ${line}?`,
    ),
  },
};

/** Returns null unless every failure suggests the same command first. */
export async function findOffer(
  command: CallName,
  failures: readonly Failure[],
  invocation: Invocation,
): Promise<Offer | null> {
  const [next = [], ...others] = failures.map((each) => describeFailure(each).next[0] ?? []);
  const [advice] = next;
  if (advice === undefined || others.some(([name]) => name !== advice)) return null;
  const proposal = await rules[command]?.[advice]?.(next, invocation);
  return proposal ? { advice, ...proposal } : null;
}

/** Precedes `up`, instead of following its error. Returns the lab to copy, if there is one and the user accepts. */
export async function offerCopy(invocation: Invocation): Promise<Result<string | null>> {
  const lab = await (await import('../lab/source-lab.ts')).findSource(invocation);
  if (lab === null) return ok(null);
  const question = `This repository has the lab ${lab.name} in ${oneLine(lab.project ?? '')}. Instead of building new nodes, copy its disks, including any secrets on them?`;
  const answer = await askUser(invocation.environment, question);
  if (answer === null) return fail(failure('declined', { command: 'up', typed: null, expected: 'y' }));
  return ok(answer === true ? lab.name : null);
}

/** A session with a command may be part of a script that runs in a terminal. */
function beforeShell(question: (node: string, commandLine: string) => string): Rule {
  return (next, { arguments: words, omitsNode, options, commandOptions }) => {
    if (words.length > (omitsNode ? 0 : 1) || options.forwardOnly === true) return null;
    const remedy = commandArguments(next, commandOptions);
    return { remedy, question: question(next[1] ?? '', oneLine(shellQuote(['paddock', ...remedy]))) };
  };
}

/** The advice to convert a Vagrantfile or an inventory stays an error, because a conversion has choices. */
async function offerManifest(next: NextCommand, invocation: Invocation): Promise<Proposal> {
  const { cwd, env, global, commandOptions } = invocation;
  if (next.includes('--from') || invocation.arguments.length > 0 || cwd === null) return null;
  // A project in the home directory would contain every other project.
  if (holdsHome(cwd, env)) return null;
  const defaults = await operations['dev defaults']({}, invocation);
  if (!defaults.ok) return null;
  const { file, image, checkout, isForServer } = defaults.value;
  const system = findCatalogImage(image)?.family.title ?? image;
  const place = checkout === cwd ? 'this directory' : oneLine(checkout ?? '');
  const kinds = isForServer
    ? ` that has none of your files (y) or a private copy of ${place} (p)`
    : ` that can edit ${place} (y) or has a private copy of it (p)`;
  const server = global.remote === undefined ? [] : ['--remote', global.remote];
  return {
    question: `There is no manifest here. Write ${file} with one ${system} node${checkout === null ? '' : kinds}, and start it?`,
    remedy: commandArguments(['init', 'dev', '--image', image, ...server], commandOptions),
    alternative: `Nothing was written. To write that manifest later, run: ${formatCommand(['init', 'dev'], commandOptions)}`,
    ...(checkout !== null && { variant: 'private' }),
    ...(file.includes('/') && { file }),
  };
}
