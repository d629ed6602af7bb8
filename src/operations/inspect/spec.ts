// The operations that read a lab, and that reconcile its state.
import {
  cliOnly,
  defineOperation,
  flag,
  internal,
  labChange,
  list,
  parsed,
  Problem,
  query,
  required,
  text,
  types,
} from '../define.ts';
import { dryRunOf, nodes, optionalNode, yes } from '../fields.ts';

export const logSources = ['serial', 'qemu', 'provision', 'network', 'events'] as const;
export const defaultLogLines = 100;
export const maxLogLines = 100_000;

/** A name is part of a file name. */
const recordNamePattern = /^\w[\w.+-]{0,63}$/u;

const recovery = { dryRun: dryRunOf('Show the findings without updating the state'), yes };

/** With `follow`, the operation passes the log and its additions to `onLog` until the signal aborts. */
const log = { lines: internal(defaultLogLines), follow: internal(false) };

export const inspectSpecs = {
  status: defineOperation(query, {
    updatesRegistry: true,
    pointsOut: 'missing lab',
    summary: 'Show the status of each node',
    arguments: { nodes },
    options: {
      check: flag('Also log in to each running node, correct its clock and name its failed units'),
      exitCode: cliOnly(flag('With --check, exit with status 10 unless all are healthy')),
    },
    rules: [({ check, exitCode }) => exitCode && !check && '--exit-code requires --check'],
    examples: ['paddock status', 'paddock status --check', 'paddock status meta --json'],
  }),
  // Its records are no part of the state.
  changes: defineOperation(query, {
    summary: 'Show what has changed inside the guests since a record',
    details:
      'Compares packages, services, ports, accounts, mounts, kernel settings, firewall rules and files. --save alone only records. With another of these options, the command compares first.',
    arguments: { nodes },
    options: {
      save: text('name', 'Record the guests, and replace any record of this name'),
      since: text('name', 'Compare with this record instead of the latest'),
      until: text('name', 'Compare this record instead of the running guests'),
      patch: flag('Show the changed lines of text files that all users can read'),
      showPrivate: flag('Like --patch, but include files that may hold secrets'),
      all: flag('Fold nothing, and also list the noise'),
      ignore: list('pattern', 'Treat matching paths and names as noise', {
        library: types.anyList,
        doc: 'Paths and names to treat as noise, in the syntax of .gitignore.',
      }),
      exitCode: cliOnly(flag('Exit with status 10 unless all nodes are unchanged')),
    },
    rules: [
      ({ save, until }) =>
        save !== null && until !== null && '--save records the running guests, so it cannot be used with --until',
      ({ save }) =>
        save !== null &&
        !recordNamePattern.test(save) &&
        `invalid record name ${JSON.stringify(save)}. Use up to 64 letters, digits and underscores, with . + or - between them`,
    ],
    examples: [
      'paddock changes --save before',
      'paddock changes --patch web',
      'paddock changes --since upgraded --until fresh --ignore /var/lib/postgresql',
    ],
  }),
  groups: defineOperation(query, {
    summary: 'List the groups of the lab and their nodes',
    details: 'A group can be used in place of a node name. Run up after changing the groups in the manifest.',
    examples: ['paddock groups', 'paddock groups --json'],
  }),
  logs: defineOperation(query, {
    summary: 'Show the console, QEMU, step, network or event log',
    details:
      'Use the source serial for a node that does not boot, provision for a failed step, qemu for a VM that does not start, network for the destinations that the gateway refused, and events for the changes to the lab.',
    arguments: {
      node: text(
        'node',
        'Node name (default: the control node). network and events also take a group, and default to all nodes',
      ),
    },
    options: {
      source: parsed(
        text('source', `One of ${logSources.join(', ')} (default: serial)`),
        'serial',
        (name) =>
          logSources.find((each) => each === name) ??
          new Problem(`--source ${name}: expected one of ${logSources.join(', ')}`),
      ),
      lines: parsed(
        text('number', `Number of recent lines to show (default: ${defaultLogLines}; all for network)`, { short: 'n' }),
        null,
        (given) => {
          const count = Number(given);
          if (Number.isInteger(count) && count >= 0 && count <= maxLogLines) return count;
          return new Problem(`--lines ${given}: expected a whole number up to ${maxLogLines}, for example 200`);
        },
      ),
      follow: cliOnly(flag('Print new lines until interrupted', { short: 'f' })),
    },
    rules: [
      ({ follow }, { format }) => follow && format !== undefined && '--follow cannot be used with --json or --yaml',
    ],
    examples: [
      'paddock logs',
      'paddock logs meta --follow',
      'paddock logs meta --source provision -n 20',
      'paddock logs --source network',
      'paddock logs --source events --follow',
    ],
  }),
  history: defineOperation(query, {
    summary: 'List past operations, newest first',
    examples: ['paddock history', 'paddock history --json'],
  }),
  'history show': defineOperation(query, {
    summary: 'Show the inputs, steps and failures of an operation',
    arguments: { id: required(text('id', 'Operation UUID or a prefix of it')) },
    examples: ['paddock history show 1f0c9a4e'],
  }),
  recover: defineOperation(labChange, {
    summary: 'Reconcile the state after an interrupted command',
    details: 'Does not start, stop or delete anything.',
    arguments: { nodes },
    options: {
      dryRun: recovery.dryRun,
      adopt: flag('Rebuild lost or damaged state from existing VMs and disks, after confirmation', {
        selects: 'adopt',
      }),
      yes,
      accept: flag('Confirm that unverifiable steps left nothing behind'),
    },
    rules: [
      ({ nodes, accept }) => nodes !== null && !accept && 'node names can only be used with --accept',
      ({ adopt, accept }) => adopt && accept && '--adopt cannot be used with --accept',
    ],
    examples: [
      'paddock recover --dry-run',
      'paddock recover',
      'paddock recover --accept node-1',
      'paddock recover --adopt',
    ],
  }),

  adopt: defineOperation({ ...labChange, reportedAs: 'recover' }, { options: recovery }),
  'event log': defineOperation(query, { options: { node: internal<string | null>(null), ...log } }),
  'node log': defineOperation(query, {
    reportedAs: 'logs',
    options: { node: optionalNode(''), source: internal<'serial' | 'qemu' | 'provision'>('serial'), ...log },
  }),
  'network log': defineOperation(query, { options: { nodes, ...log, lines: internal(maxLogLines) } }),
  summary: query,
  'group members': defineOperation(query, { options: { name: internal('') } }),
  'node names': query,
  'manifest path': query,
};
