import { displaySize } from '../../core/base/text.ts';
import { plainCommand } from '../../core/errors/catalog.ts';
import { remoteLabsDirectory } from '../../core/remote/record.ts';
import { attachServer } from '../../lab/remote/registry.ts';
import { attachCommandFor, noServer } from '../../lab/selection/selection.ts';
import { resolvePath } from '../../lab/working-directory.ts';
import { attachLab, forgetLab } from '../../operations/labs/attach.ts';
import { type LabSummary, listLabs } from '../../operations/labs/list.ts';
import { formatTable, type Terminal } from '../../ui/format.ts';
import { success } from '../../ui/outcomes.ts';
import type { HandWritten } from '../command.ts';

export const commands: HandWritten = {
  async list(_request, { environment, commandOptions, global: { remote = noServer } }) {
    const labs = await listLabs(environment);
    if (!labs.ok) return labs;
    const lines = [listText(labs.value, commandOptions)];
    if (remote !== noServer)
      lines.push(
        `note: this list has only the labs that this machine knows. Those of ${remote} are the directories in its ~/${remoteLabsDirectory}`,
      );
    return success({ json: { labs: labs.value }, text: lines.join('\n') });
  },
  async attach({ lab: given, directory: path, as: alias }, invocation) {
    const name = alias ?? given;
    const directory = resolvePath(invocation, path ?? '.');
    if (!directory.ok) return directory;
    const names = { name, nameOnServer: alias === null ? null : given };
    const recorded = await attachServer(invocation.environment, names, invocation.global.remote ?? null);
    if (!recorded.ok) return recorded;
    const attached = await attachLab(invocation, name, directory.value);
    if (!attached.ok) return attached;
    const { project, previous, moved, switchedFrom } = attached.value;
    const change = previous === null || previous === project ? '' : ` (was ${previous})`;
    const lines = [`attached lab ${name} to ${project}${change}`];
    if (moved.length > 0) lines.push(`also attached the project's other labs: ${moved.join(', ')}`);
    if (switchedFrom !== null) lines.push(`commands there now use lab ${name} instead of lab ${switchedFrom}`);
    return success({ json: attached.value, text: lines.join('\n') });
  },
  async forget({ lab: name, detach }, invocation) {
    const forgotten = await forgetLab(invocation.environment, name, { detach });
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

function listText(labs: readonly LabSummary[], terminal: Terminal): string {
  if (labs.length === 0) return 'this machine knows no labs; run paddock init and paddock up to create one';
  const hasServers = labs.some(({ server }) => server !== undefined);
  const rows = labs.map((lab) => [
    `${lab.selected ? '*' : ' '} ${lab.name ?? lab.home}`,
    ...(hasServers ? [lab.server ?? '-'] : []),
    `${lab.state}${lab.isWorkUnknown ? ', work unknown' : lab.hasUnfetchedWork ? ', unfetched work' : ''}`,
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
