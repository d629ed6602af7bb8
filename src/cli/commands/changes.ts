// `changes`: shows what has changed inside the guests.
import { operations } from '../../api/operations.ts';
import type { Command } from '../command.ts';
import { flag, listOption, nodesArgument, selectedNodes, textOption } from '../options.ts';

const changedExit = 10;

export const changesCommand: Command = {
  name: 'changes',
  summary: 'Show what has changed inside the guests since a record',
  details:
    'Compares packages, services, ports, accounts, mounts, kernel settings, firewall rules and files. --save alone only records. With another of these options, the command compares first.',
  arguments: [nodesArgument],
  options: [
    { flags: '--save <name>', description: 'Record the guests, and replace any record of this name' },
    { flags: '--since <name>', description: 'Compare with this record instead of the latest' },
    { flags: '--until <name>', description: 'Compare this record instead of the running guests' },
    { flags: '--patch', description: 'Show the changed lines of text files that all users can read' },
    { flags: '--show-private', description: 'Like --patch, but include files that may hold secrets' },
    { flags: '--all', description: 'Fold nothing, and also list the noise' },
    { flags: '--ignore <pattern>', description: 'Treat matching paths and names as noise', repeatable: true },
    { flags: '--exit-code', description: 'Exit with status 10 unless all nodes are unchanged' },
  ],
  examples: [
    'paddock changes --save before',
    'paddock changes --patch web',
    'paddock changes --since upgraded --until fresh --ignore /var/lib/postgresql',
  ],
  async run(invocation) {
    const [save, since, until] = ['save', 'since', 'until'].map((name) => textOption(invocation, name) ?? undefined);
    const [patch, showPrivate, all] = ['patch', 'showPrivate', 'all'].map((name) => flag(invocation, name));
    const setsExit = flag(invocation, 'exitCode');
    const options = { save, since, until, patch, showPrivate, all, ignore: listOption(invocation, 'ignore') };
    const report = await operations.changes(
      { ...options, nodes: selectedNodes(invocation), compare: setsExit },
      invocation,
    );
    if (!report.ok) return report;
    const { changesText } = await import('../../ui/changes.ts');
    const exit = setsExit && report.value.nodes.some(({ status }) => status !== 'unchanged') ? changedExit : 0;
    const text = changesText(report.value, invocation);
    return {
      kind: 'result',
      exit,
      json: report.value,
      text,
      ...((patch === true || showPrivate === true) && { verbatim: true }),
    };
  },
};
