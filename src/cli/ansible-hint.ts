// Formats the command that runs a playbook against the lab.
import { existsSync, realpathSync } from 'node:fs';
import { isAbsolute, join, relative } from 'node:path';
import { manifestVariable, packageRoot } from '../api/environment.ts';
import { shellQuote } from '../core/base/text.ts';
import type { Invocation } from './command.ts';

const scriptName = 'paddock-inventory';

/** The inventory script takes no options, so variables repeat those of this invocation. */
export function playbookCommand(
  manifestPath: string,
  { commandOptions, cwd, env }: Pick<Invocation, 'commandOptions' | 'cwd' | 'env'>,
): string {
  const { file, home, lab = null } = commandOptions;
  const variables = { PADDOCK_HOME: home, PADDOCK_LAB: home === null ? lab : null, [manifestVariable]: file };
  const assignments = Object.entries(variables).flatMap(([name, value]) =>
    value === null ? [] : [`${name}=${shellQuote([value])}`],
  );
  const manifest = file ?? (cwd === null ? manifestPath : relative(cwd, manifestPath));
  const script = inventoryScriptWord(env['PATH'] ?? '', cwd);
  return [...assignments, shellQuote(['ansible-playbook', '-i', manifest]), '-i', script, 'PLAYBOOK'].join(' ');
}

/** Ansible needs a path. Where possible, this shell word finds one that also fits other versions and machines. */
function inventoryScriptWord(searchPath: string, cwd: string | null): string {
  const root = packageRoot();
  // In a package, only the launcher knows the runtime.
  const own = existsSync(join(root, 'runtime'))
    ? join(root, '..', '..', 'bin', scriptName)
    : join(root, 'dist', `${scriptName}.cjs`);
  const found = searchPath
    .split(':')
    .map((directory) => join(directory, scriptName))
    .find((path) => isAbsolute(path) && existsSync(path));
  if (found === undefined || !existsSync(own) || realpathSync(found) !== realpathSync(own)) return shellQuote([own]);
  // npx and npm scripts put this directory on PATH only while they run.
  if (!found.includes('/node_modules/.bin/')) return `"$(command -v ${scriptName})"`;
  return shellQuote([cwd !== null && found.startsWith(`${cwd}/`) ? relative(cwd, found) : found]);
}
