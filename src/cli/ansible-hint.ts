// Formats the command that runs a playbook against the lab.
import { join, relative } from 'node:path';
import { manifestVariable, packageRoot } from '../api/environment.ts';
import { shellQuote } from '../core/base/text.ts';
import type { Invocation } from './command.ts';

/**
 * Names the inventory script by its path, because it is not on PATH after `npx paddock`. The script takes no options, so
 * variables repeat those of this invocation.
 */
export function playbookCommand(
  manifestPath: string,
  { commandOptions, cwd }: Pick<Invocation, 'commandOptions' | 'cwd'>,
): string {
  const { file, home, lab = null } = commandOptions;
  const variables = { PADDOCK_HOME: home, PADDOCK_LAB: home === null ? lab : null, [manifestVariable]: file };
  const assignments = Object.entries(variables).flatMap(([name, value]) =>
    value === null ? [] : [`${name}=${shellQuote([value])}`],
  );
  const manifest = file ?? (cwd === null ? manifestPath : relative(cwd, manifestPath));
  const script = join(packageRoot(), 'dist', 'paddock-inventory.cjs');
  return [...assignments, shellQuote(['ansible-playbook', '-i', manifest, '-i', script, 'PLAYBOOK'])].join(' ');
}
