// The names that shell completion offers. Contacts no server, probes no VM and verifies no image.
import { imageFamilies } from '../core/image/publishers.ts';
import { noLabName } from '../core/state/paths.ts';
import { labRegistry, readImageAliases } from './compose.ts';
import type { OperationContext } from './context.ts';

/** A failure gives fewer names. A shell would split or expand a name that is not plain, such as a URL. */
export async function namesToComplete(kind: 'labs' | 'images', context: OperationContext): Promise<readonly string[]> {
  if (kind === 'labs') {
    const labs = await labRegistry.read(context.env);
    return labs.ok ? labs.value.map(({ name }) => name) : [];
  }
  const aliases = await readImageAliases({
    env: context.env,
    cwd: context.cwd,
    home: labRegistry.directoryOf(context.env, noLabName),
  });
  const names = [...aliases, ...imageFamilies.map(({ name }) => name)];
  return [...new Set(names)].filter((name) => /^[\w.@-]+$/u.test(name));
}
