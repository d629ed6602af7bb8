// Turns JSON documents into the lines that the fixtures hold.
import type { Finished } from '../lab/run-command.ts';

/** Flattens a JSON document into paths and values. All items of an array share one path unless they have a name. */
export function flatten(value: unknown, path = ''): (readonly [string, unknown])[] {
  if (value === null || typeof value !== 'object') return [[path, value]];
  const children = Array.isArray(value)
    ? value.flatMap((item: { name?: string } | null) => flatten(item, `${path}[${item?.name ?? ''}]`))
    : Object.entries(value).flatMap(([key, item]) => flatten(item, `${path}.${key}`));
  return [[path, value], ...children];
}

/** Lists the values at the matching paths. */
export function valuesOf(document: unknown, paths: RegExp): string[] {
  return flatten(document)
    .filter(([path, value]) => paths.test(path) && (value === null || typeof value !== 'object'))
    .map(([path, value]) => `${path} = ${JSON.stringify(value)}`);
}

/** Lists each key, and its type where it has a value. The values of the codes that scripts branch on are listed too. */
export function keysOf(document: unknown): string[] {
  return flatten(document)
    .slice(1)
    .flatMap(([namedPath, value]) => {
      const path = namedPath.replaceAll(/\[.*?\]/gu, '[]');
      if (value === null) return [path];
      if (/^\.(reason|class|status|nodes\[\]\.outcome)$/u.test(path)) return [`${path} = ${JSON.stringify(value)}`];
      return [`${path} ${Array.isArray(value) ? 'array' : typeof value}`];
    });
}

/** Collects the exit code and the JSON keys of commands in `lines`. A stage names the state of the lab. */
export function observeCommands(run: (...args: string[]) => Promise<Finished>) {
  const lines: string[] = [];
  const observe = async (stage: string, commands: string[]) => {
    for (const command of commands) {
      const { exit, stdout } = await run('--json', ...command.split(' '));
      const observed = [`exit ${exit}`, ...keysOf(JSON.parse(stdout))];
      lines.push(...observed.map((line) => `${stage}: ${command}: ${line}`));
    }
  };
  return { lines, observe };
}
