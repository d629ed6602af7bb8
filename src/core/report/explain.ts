// Looks up reason codes and manifest variables for `paddock explain`.
import { nearestName } from '../base/text.ts';
import { failureTexts } from '../errors/catalog.ts';
import { exitCodes, type FailureClass, type FailureText, type RemainingChanges } from '../errors/classes.ts';
import type { Reason } from '../errors/result.ts';
import { documentedVariables, type VariableHelp, variableHelp } from '../manifest/variables.ts';

export type Explanation =
  | ({ readonly kind: 'variable'; readonly name: string } & VariableHelp)
  | {
      readonly kind: 'reason';
      readonly name: string;
      readonly class: FailureClass;
      readonly exit: number;
      readonly left: RemainingChanges;
      /** What the reason means and what to do about it. */
      readonly says: string;
      /** Arguments of the commands that usually help, with placeholders such as `<node>`. */
      readonly next: readonly (readonly string[])[];
    };

/** Returns null if the name is neither a variable nor a reason code. */
export function explain(name: string): Explanation | null {
  const descriptor = documentedVariables.get(name);
  if (descriptor !== undefined) return { kind: 'variable', name, ...variableHelp(descriptor) };
  if (!Object.hasOwn(failureTexts, name)) return null;
  const text: FailureText<never> = failureTexts[name as Reason];
  return {
    kind: 'reason',
    name,
    class: text.class,
    exit: exitCodes[text.class],
    left: text.left,
    says: text.explanation,
    next: (text.commands ?? []).map((command) => command.split(' ')),
  };
}

export function listTopics(): { readonly variables: readonly string[]; readonly reasons: readonly string[] } {
  return { variables: [...documentedVariables.keys()], reasons: Object.keys(failureTexts).toSorted() };
}

export function nearestTopic(typed: string): string | null {
  const { variables, reasons } = listTopics();
  return nearestName(typed, [...variables, ...reasons]);
}
