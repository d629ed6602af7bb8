// Reports the hosts outside `--limit` to which the nodes' plays delegate tasks, or whose facts they read.
import type { Location } from '../files.ts';
import type { Reporter } from '../findings.ts';
import type { Line } from '../source-reader.ts';
import type { Inventory } from './model.ts';
import { selectByPattern } from './patterns.ts';
import { type AnsibleTask, keywordOf, scalarsOf } from './tasks.ts';

const reference =
  /\b(?:groups|hostvars)(?:\[[\s\\'"]*['"]([^\\'"]+)[\s\\'"]+\]|\.(\w+))(\[-?\d+\]|\.0|\s*\|\s*first)?/gu;
/** A host without a node keeps its connection variables. */
const factOfOtherHost = /\bhostvars\b(?!\[\s*inventory_hostname\s*\]).*\bansible_(?!(?:ssh_)?(?:host|port|user)\b)/u;
/** The distance in lines within which a loop is taken to supply the host of `hostvars[item]`. */
const loopDistance = 5;

interface HostSearch {
  readonly inventory: Inventory;
  readonly lines: readonly Line[];
  readonly tasks: readonly AnsibleTask[];
  /** The servers that have no node. */
  readonly absent: ReadonlySet<string>;
}

/** Gives one finding for each host or group, at its first use. */
export function checkNeededHosts({ inventory, lines, tasks, absent }: HostSearch, report: Reporter): void {
  const seen = new Set<string>();
  const check = (patterns: readonly string[], at: Location, use: string): void => {
    for (const pattern of patterns) {
      if (seen.has(pattern)) continue;
      seen.add(pattern);
      const [first, ...others] = selectByPattern(inventory, pattern).filter((host) => absent.has(host));
      if (first === undefined) continue;
      const [name, hosts] =
        others.length === 0
          ? [first, 'this host, which has']
          : [pattern, `${others.length + 1} hosts of this group, which have`];
      report.behavior('inventory', name, at, `${use} ${hosts} no node. Add ${name} to --limit`);
    }
  };
  for (const task of tasks) {
    const delegate = keywordOf(task, 'delegate_to');
    if (delegate === '') continue;
    const loop = /\bitem\b/u.test(delegate) ? (task.entries.get('loop') ?? task.entries.get('with_items')) : undefined;
    for (const text of [delegate, ...scalarsOf(loop?.value).map((item) => item.text)])
      check(absent.has(text) ? [text] : patternsIn(text), task.at, 'a task is delegated to');
  }
  for (const [index, { text, at }] of lines.entries()) {
    if (!factOfOtherHost.test(text)) continue;
    const loops = lines
      .slice(Math.max(0, index - loopDistance), index + loopDistance + 1)
      .filter((line) => line.at.file === at.file && /\bfor \w+ in\b|\b(?:loop|with_items):/u.test(line.text));
    const named = patternsIn(text);
    check(named.length > 0 ? named : loops.flatMap((line) => patternsIn(line.text)), at, 'a play reads the facts of');
  }
}

/** For example, `groups.db | first` gives `db[0]`. */
function patternsIn(text: string): readonly string[] {
  return [...text.matchAll(reference)].map(
    ([, quoted, plain = '', index = '']) => (quoted ?? plain) + index.replace(/^[^[].*/u, '[0]'),
  );
}
