// Describes a converted inventory, or the entries that an existing manifest lacks.
import { describeFindings, findingLines, findingsJson, foldFindings } from '../../convert/findings.ts';
import type { PlaybookRun } from '../../convert/inventory/playbooks.ts';
import { shellQuote } from '../../core/base/text.ts';
import { type CommandFormatter, exitCodes } from '../../core/errors/classes.ts';
import { adviseOnOverlap, describeOverlap } from '../../core/network/subnet-overlap.ts';
import { assignments } from '../../ui/playbook-advice.ts';
import type { ViewContext } from '../render.ts';
import type { InventorySource } from './inventory.ts';
import type { SourceText } from './source-view.ts';

export function describeInventory(source: InventorySource, { verbose, commandOptions }: ViewContext): SourceText {
  const { from, exists, text, machines, run, findings, internet } = source;
  const format = verbose ? describeFindings : foldFindings;
  const [remarks, differences] = [findingLines(findings, 'note', format), findingLines(findings, 'behavior', format)];
  const complete = differences.length === 0 && !(exists && text !== '');
  const nodes = `${machines.length} ${machines.length === 1 ? 'node' : 'nodes'}`;
  const shared = { exit: complete ? 0 : exitCodes.partial, warnings: overlapWarnings(source) };
  const json = { from, complete, written: !exists, machines, internet, findings: findingsJson(findings) };
  const lines = [
    ...remarks,
    ...differences,
    ...(differences.length === 0 ? [] : ['Review the lines that start with "differs" before you run a playbook.']),
  ];
  if (!verbose && remarks.length + differences.length < findings.length)
    lines.push('To list every place, repeat init with --verbose.');
  if (run !== undefined) {
    const next: SourceText['next'] = (formatter) => firstCommands(run, commandOptions.file === null, formatter);
    return { ...shared, origin: `${nodes}, from the inventory`, json, lines: [...notesOn(source), ...lines], next };
  }
  const advice = source.ignored.map(
    (name) => `note: the manifest may have edits, so --${name} has no effect. Set vm_${name} there`,
  );
  if (text !== '') lines.push('Add these lines to the same sections of the manifest:', ...text.trimEnd().split('\n'));
  return {
    ...shared,
    origin: machines.length === 0 ? 'no new hosts' : `it lacks ${nodes}`,
    json: { ...json, additions: text },
    lines: [...advice, ...lines],
  };
}

function notesOn({ assumedImage: image, internet, isRehearsal }: InventorySource): readonly string[] {
  const notes: string[] = [];
  if (image !== null)
    notes.push(
      `note: an inventory names no system, so the nodes use ${image}. To change that, repeat init with --image`,
    );
  if (Array.isArray(internet)) notes.push(`note: outside the lab, the nodes reach only: ${internet.join(', ')}`);
  notes.push(
    isRehearsal
      ? 'note: each run skips and lists the tasks that would act on this computer. To run them, repeat init with --no-rehearsal'
      : 'note: a search cannot find every task that acts on this computer. To skip them at run time, repeat init with --rehearsal',
  );
  return notes;
}

/** `--cidr` cannot move the nodes of a manifest that `init` leaves alone. */
function overlapWarnings({ overlapping, exists }: InventorySource): readonly string[] {
  if (overlapping.length === 0) return [];
  if (exists) return [adviseOnOverlap(overlapping)];
  return [
    `${describeOverlap(overlapping)}. To move the nodes, repeat init with --cidr and an unused private /24 network`,
  ];
}

/** Before `up`, the Ansible commands find the manifest only under a usual name. */
function firstCommands(
  { env, installs, args }: PlaybookRun,
  hasUsualName: boolean,
  run: CommandFormatter,
): readonly string[] {
  const play = assignments(env) + run(['ansible-playbook', ...args]);
  const [check, up] = [`${play} --syntax-check`, run(['up'])];
  return [
    ...installs.map((words) => assignments(env) + shellQuote(['ansible-galaxy', ...words])),
    ...(hasUsualName ? [check, up] : [up, check]),
    play,
  ];
}
