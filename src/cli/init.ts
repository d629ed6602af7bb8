// `init`: writes a new manifest, and gives its project a lab.
import { dirname, join, relative } from 'node:path';
import { oneLine } from '../core/base/text.ts';
import { takesManifest } from '../core/commands/lines.ts';
import type { CommandFormatter } from '../core/errors/classes.ts';
import { type Result, usageError } from '../core/errors/result.ts';
import { directories } from '../lab/compose.ts';
import { findCheckout, initProject, labOption, type LabQuery, selectLab } from '../lab/selection/selection.ts';
import { resolvePath } from '../lab/working-directory.ts';
import { formatCommand, type InvocationOptions } from '../ui/errors.ts';
import type { CommandResult, Invocation } from './command.ts';
import type { Companion } from './init-companions.ts';
import type { InitInvocation, NewManifest } from './init-settings.ts';

const defaultFile = 'paddock.yml';

export async function init(invocation: InitInvocation): Promise<CommandResult> {
  const file = invocation.request.file ?? (invocation.request.preset === 'dev' ? projectFile(invocation) : defaultFile);
  if (file === '-') return usageError('init cannot write to stdout; specify a file, for example -f lab.yml');
  const path = resolvePath(invocation, file);
  if (!path.ok) return path;
  const manifest = await buildManifest(invocation, path.value);
  if (!manifest.ok) return manifest;
  const { text, origin, exit, json, lines, replaces = false, warnings = [] } = manifest.value;
  const warn = (messages: readonly string[]): void => {
    for (const message of messages) invocation.environment.streams.stderr.write(`warning: ${oneLine(message)}\n`);
  };
  if (text === null) {
    warn(warnings);
    const summary = `left ${file} unchanged (${origin})`;
    return {
      kind: 'result',
      exit,
      json: { file: path.value, ...json, next: [] },
      text: [summary, ...lines].join('\n'),
    };
  }
  const location = {
    env: invocation.env,
    cwd: invocation.cwd,
    home: invocation.global.home,
    lab: invocation.global.lab ?? null,
  };
  const { describeCompanions, writeCompanions } = await import('./init-companions.ts');
  const companions: Companion[] = [];
  const create = async (): Promise<Result<unknown>> => {
    const files = invocation.newFiles();
    const created = await writeCompanions(files, dirname(path.value), manifest.value);
    if (!created.ok) return created;
    companions.push(...created.value);
    return files[replaces ? 'replace' : 'create'](path.value, text);
  };
  const { remote: server = null } = invocation.global;
  const written = await initProject(location, { path: path.value, server, create });
  if (!written.ok) return written;
  const beside = describeCompanions(companions);
  warn([...warnings, ...beside.warnings]);
  const lab = written.value.isNew ? written.value.name : null;
  const remote = written.value.remote?.isRecorded === true ? null : server;
  const { commandOptions, labName } = await optionsAfterInit(
    { ...location, file, path: path.value },
    { ...invocation.commandOptions, remote },
  );
  const run: CommandFormatter = (command) =>
    formatCommand(command, takesManifest(command) ? commandOptions : { ...commandOptions, lab: labName });
  const next = manifest.value.next?.(run) ?? [run(['plan']), run(['up'])];
  return {
    kind: 'result',
    exit,
    json: {
      file: path.value,
      ...json,
      next,
      ...(lab !== null && { lab }),
      ...(companions.length > 0 && { companions }),
    },
    text: [
      `${replaces ? 'rewrote' : 'wrote'} ${file} (${origin})`,
      ...beside.lines,
      ...(lab === null ? [] : [`created lab ${lab} for this project`]),
      ...lines,
      ...(invocation.isRemedy ? [] : next.map((line) => `next: ${line}`)),
    ].join('\n'),
  };
}

/** The options with which a command finds the new manifest, and the name with which one without `-f` finds its lab. */
async function optionsAfterInit(
  { path, file, ...location }: LabQuery & { readonly file: string; readonly path: string },
  options: InvocationOptions,
): Promise<{ readonly commandOptions: InvocationOptions; readonly labName: string | null }> {
  const query = { ...location, file: options.file, allowNew: true };
  const usual = await selectLab(query);
  const isFound = usual.ok && directories.realPath(usual.value.lab.manifest ?? '/') === directories.realPath(path);
  const complete = isFound ? query : { ...query, file };
  const selected = await selectLab(complete);
  const labName = selected.ok ? await labOption(selected.value.lab, complete) : location.lab;
  const lab = selected.ok && selected.value.lab.selectedBy === 'name' ? labName : location.lab;
  return { commandOptions: { ...options, file: complete.file, lab }, labName };
}

/** The manifest of `init dev`, relative to the working directory. */
export function projectFile(invocation: Invocation): string {
  const root = findCheckout(invocation);
  return root === null ? defaultFile : join(relative(directories.realPath(invocation.cwd ?? root), root), defaultFile);
}

async function buildManifest(invocation: InitInvocation, path: string): Promise<Result<NewManifest>> {
  const { preset, from } = invocation.request;
  if (preset === 'dev') return (await import('./init-dev.ts')).manifestOfProject(invocation, path);
  if (invocation.request.private)
    return usageError('--private needs the preset dev, and takes no --from. Run paddock init dev --private');
  if (from === null) return (await import('./init-settings.ts')).manifestOfPreset(invocation);
  return (await import('./init-from.ts')).convertedManifest(invocation, { from, manifest: path });
}
