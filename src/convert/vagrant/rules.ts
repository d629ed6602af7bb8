// Reports the settings of a Vagrantfile that have no translation.
import type { FindingKind, FindingLevel } from '../../core/report/reports.ts';
import type { Reporter } from '../findings.ts';
import type { Settings } from './settings.ts';

/** The first rule whose pattern matches the name of a setting applies. */
export type Rule = readonly [pattern: RegExp, level: FindingLevel, message: string];

export const notNeeded = 'left out, with no effect on the lab';
const noEquivalent = 'has no equivalent in Paddock. Check whether the lab depends on it';

/** A setting without a rule counts as a change of behavior. */
export function ruleFor(name: string, rules: readonly Rule[]): readonly [FindingLevel, string] {
  const [, level, message] = rules.find(([pattern]) => pattern.test(name)) ?? [null, 'behavior', noEquivalent];
  return [level, message];
}

/** Reports every option that the translation has not taken. A known feature that is switched off needs no translation. */
export function reportUntranslated(
  report: Reporter,
  settings: Settings,
  { kind, prefix, rules }: { readonly kind: FindingKind; readonly prefix: string; readonly rules: readonly Rule[] },
): void {
  for (const { name, value, at } of settings.untranslated()) {
    const isKnown = /\.enabled?$/u.test(name) || rules.some(([pattern]) => pattern.test(name));
    const isOff = isKnown && (value === false || value === '');
    const [level, message] = isOff ? (['note', notNeeded] as const) : ruleFor(name, rules);
    report[level](kind, `${prefix}${name}`, at, message);
  }
}
