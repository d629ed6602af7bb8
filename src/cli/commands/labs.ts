// Commands that manage the set of labs: `list`, `attach` and `forget`.
import type { LabSummary } from '../../api/list-labs.ts';
import { attachCommandFor, noServer } from '../../api/remote/locate.ts';
import { displaySize } from '../../core/base/text.ts';
import { plainCommand } from '../../core/errors/catalog.ts';
import { remoteLabsDirectory } from '../../core/remote/record.ts';
import { formatTable, type Terminal } from '../../ui/format.ts';
import { success } from '../../ui/outcomes.ts';
import { type ArgumentSpec, type Command } from '../command.ts';
import { resolvePath, flag, textOption } from '../options.ts';

const labArgument: ArgumentSpec = { name: 'lab', required: true, variadic: false, description: 'Lab name' };

const listCommand: Command = {
  name: 'list',
  summary: 'List all labs',
  details: 'An asterisk marks the lab that commands use in this directory.',
  arguments: [],
  options: [],
  examples: ['paddock list', 'paddock list --json'],
  async run({ environment, commandOptions, global: { remote = noServer } }) {
    const { listLabs } = await import('../../api/list-labs.ts');
    const labs = await listLabs(environment);
    if (!labs.ok) return labs;
    const lines = [listText(labs.value, commandOptions)];
    if (remote !== noServer)
      lines.push(
        `note: this list has only the labs that this machine knows. Those of ${remote} are the directories in its ~/${remoteLabsDirectory}`,
      );
    return success({ json: { labs: labs.value }, text: lines.join('\n') });
  },
};

const attachCommand: Command = {
  name: 'attach',
  summary: 'Attach a lab to a project directory',
  details:
    'Use it after moving a project, or to switch between the labs of a project. With --remote, attaches a lab of that server.',
  arguments: [
    labArgument,
    { name: 'directory', required: false, variadic: false, description: 'Project directory (default: .)' },
  ],
  options: [{ flags: '--as <name>', description: "With --remote, this machine's name for the server's lab" }],
  examples: ['paddock attach web', 'paddock attach api ../api', 'paddock attach web --remote me@server'],
  async run(invocation) {
    const [given = '', path = '.'] = invocation.arguments;
    const alias = textOption(invocation, 'as');
    const name = alias ?? given;
    const directory = resolvePath(invocation, path);
    if (!directory.ok) return directory;
    const { attachServer } = await import('../../api/remote/registry.ts');
    const names = { name, nameOnServer: alias === null ? null : given };
    const recorded = await attachServer(invocation.environment, names, invocation.global.remote ?? null);
    if (!recorded.ok) return recorded;
    const { attachLab } = await import('../../api/attach-lab.ts');
    const attached = await attachLab(invocation, name, directory.value);
    if (!attached.ok) return attached;
    const { project, previous, moved, switchedFrom } = attached.value;
    const change = previous === null || previous === project ? '' : ` (was ${previous})`;
    const lines = [`attached lab ${name} to ${project}${change}`];
    if (moved.length > 0) lines.push(`also attached the project's other labs: ${moved.join(', ')}`);
    if (switchedFrom !== null) lines.push(`commands there now use lab ${name} instead of lab ${switchedFrom}`);
    return success({ json: attached.value, text: lines.join('\n') });
  },
};

const forgetCommand: Command = {
  name: 'forget',
  summary: 'Remove an empty or remote lab from the list',
  details:
    'A purged remote lab stays in the list, so that its project keeps the server. Succeeds if no lab has the name.',
  arguments: [labArgument],
  options: [{ flags: '--detach', description: 'Forget a remote lab, and leave it as it is on its server' }],
  examples: ['paddock forget web', 'paddock forget web --detach'],
  async run(invocation) {
    const [name = ''] = invocation.arguments;
    const { forgetLab } = await import('../../api/attach-lab.ts');
    const forgotten = await forgetLab(invocation.environment, name, { detach: flag(invocation, 'detach') });
    if (!forgotten.ok) return forgotten;
    const { isKnown, remote } = forgotten.value;
    const lines = [isKnown ? `removed lab ${name} from the list` : `no lab is named ${name}, so the name is free`];
    if (remote !== null) {
      const attach = plainCommand(await attachCommandFor(invocation.env, remote, name));
      lines.push(`It stays on its server. To use it again, run: ${attach}`);
    }
    return success({ json: { lab: name }, text: lines.join('\n') });
  },
};

export const labCommands: readonly Command[] = [listCommand, attachCommand, forgetCommand];

function listText(labs: readonly LabSummary[], terminal: Terminal): string {
  if (labs.length === 0) return 'this machine knows no labs; run paddock init and paddock up to create one';
  const hasServers = labs.some(({ server }) => server !== undefined);
  const rows = labs.map((lab) => [
    `${lab.selected ? '*' : ' '} ${lab.name ?? lab.home}`,
    ...(hasServers ? [lab.server ?? '-'] : []),
    `${lab.state}${lab.hasUnfetchedWork ? ', unfetched work' : ''}`,
    ...(lab.server !== undefined && lab.state === 'unknown' && lab.nodes.length === 0
      ? ['-', '-']
      : [String(lab.nodes.length), displaySize(lab.diskBytes)]),
    `${lab.project ?? '-'}${lab.projectMissing ? ' (missing)' : ''}`,
  ]);
  const notes = labs.flatMap(({ name, home, note }) => (note === null ? [] : [`note: ${name ?? home}: ${note}`]));
  return [
    ...formatTable(['  LAB', ...(hasServers ? ['SERVER'] : []), 'STATE', 'NODES', 'DISK', 'PROJECT'], rows, terminal),
    ...notes,
  ].join('\n');
}
