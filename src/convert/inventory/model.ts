// The hosts and groups of an Ansible inventory, in the order in which Ansible lists them.
import { isImplicitGroup } from '../../core/state/groups.ts';
import type { Location } from '../files.ts';
import type { Options } from '../values.ts';

export interface Group {
  readonly hosts: string[];
  readonly children: string[];
  readonly vars: Record<string, unknown>;
}

export class Inventory {
  readonly groups = new Map<string, Group>();
  readonly hosts = new Map<string, Record<string, unknown>>();
  /** The first mention of each host that comes from a file. */
  readonly locations = new Map<string, Location>();
  /** A host counts each time that it is listed. */
  entryCount = 0;
  readonly #memberships = new Map<string, Set<string>>();

  group(name: string): Group {
    const group = this.groups.get(name) ?? { hosts: [], children: [], vars: {} };
    this.groups.set(name, group);
    return group;
  }

  hasGroup(name: string): boolean {
    return isImplicitGroup(name) || this.groups.has(name);
  }

  addHost(name: string, group: string | null, vars: Options = {}): void {
    this.entryCount += 1;
    this.hosts.set(name, { ...this.hosts.get(name), ...vars });
    const memberships = this.#memberships.get(name) ?? new Set();
    if (group === null || memberships.has(group)) return;
    this.#memberships.set(name, memberships.add(group));
    this.group(group).hosts.push(name);
  }

  /** Returns false if the group would contain itself. */
  addChild(parent: string, child: string): boolean {
    if (child === 'all' || this.#withDescendants(child).has(parent)) return false;
    const { children } = this.group(parent);
    if (!children.includes(child)) children.push(child);
    return true;
  }

  /** The value of `groups[name]` in a play: the group's own hosts, then those of its children, level by level. */
  members(name: string): readonly string[] {
    return [...new Set([...this.#withDescendants(name)].flatMap((each) => this.#ownHosts(each)))];
  }

  #ownHosts(name: string): readonly string[] {
    const listed = this.groups.get(name)?.hosts ?? [];
    if (name !== 'ungrouped') return listed;
    return [...listed, ...this.hosts.keys()].filter((host) =>
      [...(this.#memberships.get(host) ?? [])].every(isImplicitGroup),
    );
  }

  #withDescendants(name: string): ReadonlySet<string> {
    const found = new Set([name]);
    for (const each of found) for (const child of this.childrenOf(each)) found.add(child);
    return found;
  }

  /** `all` adopts every group that has no parent. */
  childrenOf(name: string): readonly string[] {
    const listed = this.groups.get(name)?.children ?? [];
    if (name !== 'all') return listed;
    const adopted = new Set(['all', ...[...this.groups.values()].flatMap(({ children }) => children)]);
    return ['ungrouped', ...listed, ...[...this.groups.keys()].filter((each) => !adopted.has(each))];
  }
}
