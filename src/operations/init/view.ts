import { basename } from 'node:path';
import { unreachable } from '../../core/base/primitives.ts';
import { takesManifest } from '../../core/commands/lines.ts';
import type { CommandFormatter } from '../../core/errors/classes.ts';
import { miniImage } from '../../core/manifest/presets.ts';
import { formatCommand } from '../../ui/errors.ts';
import type { FinalOutcome } from '../../ui/outcomes.ts';
import type { ViewContext, Views } from '../render.ts';
import type { Companion } from './companions.ts';
import type { InitResult, Source } from './init.ts';
import type { SourceText } from './source-view.ts';

const miniImageNote = `note: the image ${miniImage} has no package manager or Python. For Ubuntu, set vm_image: u24, vm_mem: 2GiB and vm_disk: 64GiB`;

export const views: Views = { init: (result, _request, context) => initOutcome(result, context) };

async function initOutcome({ file, path, source, written }: InitResult, context: ViewContext): Promise<FinalOutcome> {
  const { origin, exit, json, lines, warnings = [], next: suggest } = await describeSource(source, context);
  if (written === null) {
    const text = [`left ${file} unchanged (${origin})`, ...lines].join('\n');
    return { kind: 'result', exit, warnings, json: { file: path, ...json, next: [] }, text };
  }
  const { replaces, companions, newLab: lab, remote, manifestOptions, labName } = written;
  const options = { ...context.commandOptions, remote, ...manifestOptions };
  const run: CommandFormatter = (command) =>
    formatCommand(command, takesManifest(command) ? options : { ...options, lab: labName });
  const next = suggest?.(run) ?? [run(['plan']), run(['up'])];
  const beside = describeCompanions(companions);
  return {
    kind: 'result',
    exit,
    warnings: [...warnings, ...beside.warnings],
    json: { file: path, ...json, next, ...(lab !== null && { lab }), ...(companions.length > 0 && { companions }) },
    text: [
      `${replaces ? 'rewrote' : 'wrote'} ${file} (${origin})`,
      ...beside.lines,
      ...(lab === null ? [] : [`created lab ${lab} for this project`]),
      ...lines,
      ...(context.isRemedy ? [] : next.map((line) => `next: ${line}`)),
    ].join('\n'),
  };
}

async function describeSource(source: Source, context: ViewContext): Promise<SourceText> {
  switch (source.kind) {
    case 'preset': {
      const lines = source.image === miniImage ? [miniImageNote] : [];
      return { origin: source.name, exit: 0, json: { template: source.name }, lines };
    }
    case 'dev':
      return { origin: 'one node', exit: 0, json: { template: 'dev' }, lines: source.notes };
    case 'inventory':
      return (await import('./inventory-view.ts')).describeInventory(source, context);
    case 'vagrantfile':
      return (await import('./vagrantfile-view.ts')).describeVagrantfile(source, context);
    default:
      return unreachable(source);
  }
}

function describeCompanions(companions: readonly Companion[]): Record<'lines' | 'warnings', readonly string[]> {
  const [lines, warnings]: [string[], string[]] = [[], []];
  for (const { file, action } of companions) {
    if (action === 'written') lines.push(`wrote ${basename(file)} beside the manifest`);
    if (action === 'kept')
      warnings.push(
        `kept the existing ${file}, which differs from Paddock's version. The manifest's steps use it. To get Paddock's version, move the file and the new manifest away, and repeat init`,
      );
  }
  return { lines, warnings };
}
