// On a terminal, turns the advice of some errors into a question. run.ts follows the advice and repeats the command.
import { relative } from 'node:path';
import { findCheckoutManifest } from '../api/selection/checkout.ts';
import { oneLine } from '../core/base/text.ts';
import { describeFailure } from '../core/errors/catalog.ts';
import type { NextCommand } from '../core/errors/classes.ts';
import type { Failure } from '../core/errors/result.ts';
import { findCatalogImage } from '../core/image/catalog.ts';
import type { CallName } from '../core/traits.ts';
import type { Invocation } from './command.ts';
import { projectFile } from './commands/setup.ts';
import { projectImage, sharedCheckout } from './init-share.ts';

export interface Offer {
  /** The name of the suggested command. */
  readonly advice: string;
  /** Absent if `remedy` asks for itself. */
  readonly question?: string;
  readonly remedy?: NextCommand;
  /** The manifest for the repeated command. */
  readonly file?: string;
}

type Proposal = Omit<Offer, 'advice'> | null;
type Rule = (next: NextCommand, invocation: Invocation) => Proposal | Promise<Proposal>;

/** By the failed command, and then by the command that it suggests. No remedy here may discard data. */
const rules: { readonly [Name in CallName]?: Readonly<Record<string, Rule>> } = {
  up: {
    init: offerManifest,
    setup: (remedy) => ({ remedy }),
  },
  ssh: {
    start: beforeShell((node) => `Node ${node} is not running. Start it?`),
    resume: beforeShell((node) => `Node ${node} is suspended. Resume it?`),
    up: beforeShell((node) => `${node === '' ? 'There is no lab yet' : `Node ${node} is not ready`}. Run paddock up?`),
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

/** A session with a command may be part of a script that runs in a terminal. */
function beforeShell(question: (node: string) => string): Rule {
  return (remedy, { arguments: words, mayOmitNode, options }) => {
    const opensShell = words.length <= (mayOmitNode ? 0 : 1) && options['forwardOnly'] !== true;
    return opensShell ? { remedy, question: question(remedy[1] ?? '') } : null;
  };
}

/** The advice to convert a Vagrantfile or an inventory stays an error, because a conversion has choices. */
async function offerManifest(next: NextCommand, invocation: Invocation): Promise<Proposal> {
  const { cwd, global } = invocation;
  const image = projectImage(invocation);
  if (next.length > 1 || invocation.arguments.length > 0 || cwd === null || !image.ok) return null;
  const existing = await findCheckoutManifest(invocation);
  if (existing !== null)
    return { file: existing, question: `There is no manifest here. Start the nodes of ${relative(cwd, existing)}?` };
  const [file, shared] = [projectFile(invocation), sharedCheckout(invocation)];
  const system = findCatalogImage(image.value)?.family.title ?? image.value;
  const access = shared === null ? '' : ` that can edit ${shared === cwd ? 'this directory' : oneLine(shared)}`;
  return {
    question: `There is no manifest here. Write ${file} with one ${system} node${access}, and start it?`,
    remedy: [
      'init',
      '--share',
      '--image',
      image.value,
      ...(global.remote === undefined ? [] : ['--remote', global.remote]),
    ],
    ...(file.includes('/') && { file }),
  };
}
