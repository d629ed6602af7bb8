// Describes a converted Vagrantfile.
import { findingLines, findingsJson } from '../../convert/findings.ts';
import { oneLine } from '../../core/base/text.ts';
import { exitCodes } from '../../core/errors/classes.ts';
import type { ViewContext } from '../render.ts';
import type { SourceText } from './source-view.ts';
import type { VagrantSource } from './vagrantfile.ts';

export function describeVagrantfile(source: VagrantSource, { selected }: ViewContext): SourceText {
  const { from, provider, machines, findings, variables } = source;
  // The host link needs a lab on this machine, and Linux.
  const suggestsCommands = process.platform === 'linux' && selected?.remote?.server === undefined;
  const suggested = findings.filter(({ level, next }) => suggestsCommands && level === 'note' && next !== undefined);
  const commands = suggested.flatMap(({ next }) => (next === undefined ? [] : [[next.join(' '), next] as const]));
  const shown = findings.filter((finding) => !suggested.includes(finding));
  const differences = findingLines(shown, 'behavior');
  const names = (passed: boolean): string =>
    oneLine(variables.flatMap((variable) => (variable.passed === passed ? variable.name : [])).join(', '));
  const nodes = machines.filter(({ skipped }) => !skipped).length;
  return {
    origin: `${nodes} ${nodes === 1 ? 'node' : 'nodes'}, from the ${provider} settings`,
    exit: differences.length === 0 ? 0 : exitCodes.partial,
    json: {
      from,
      provider,
      complete: differences.length === 0,
      machines,
      variables,
      findings: findingsJson(findings),
    },
    next: (run) => [['plan'], ['up'], ...new Map(commands).values()].map(run),
    lines: [
      ...findingLines(shown, 'note'),
      ...(names(true) === ''
        ? []
        : [`note: the file read ${names(true)}; settings such as sizes and names may have the values`]),
      ...(names(false) === '' ? [] : [`note: the file read ${names(false)}, and got no value. To pass one, use --env`]),
      ...differences,
      ...(differences.length === 0
        ? []
        : ['The lab differs from the Vagrantfile. Review the lines that start with "differs".']),
    ],
  };
}
