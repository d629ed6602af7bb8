// Merges Ansible's `group_vars/` and `host_vars/` files into a parsed inventory.
import { fail, failure, type Failure, ok, type Result } from '../errors/result.ts';
import { collectErrors, collectNotices } from './diagnostics.ts';
import { type Assignment, type FileContext, type Manifest, readVars } from './inventory.ts';
import type { LookAlike } from './look-alikes.ts';
import { ignoredValue, standsInForServers } from './real-inventory.ts';
import { isVariableName } from './variables.ts';
import { readYaml } from './yaml.ts';
import { mergedEntries } from './yaml-tree.ts';

/** The groups and hosts whose vars files apply, by directory. */
export type VarsOwners = Readonly<Record<VarsFile['directory'], ReadonlySet<string>>>;

export interface VarsFile {
  readonly directory: 'group_vars' | 'host_vars';
  /** The group name or host key. */
  readonly owner: string;
  /** The path in messages. */
  readonly file: string;
  readonly text: string;
}

/** Starts a file that git-crypt has locked. */
export const gitCryptHeader = '\0GITCRYPT\0';

/** Ansible does not load the files of a group without hosts. */
export function varsOwners({ groups, hosts }: Manifest): VarsOwners {
  const used = new Set(['all', ...hosts.map(({ group }) => group)]);
  for (const name of used) for (const parent of groups.get(name)?.parents ?? []) used.add(parent);
  return { group_vars: used, host_vars: new Set(hosts.map(({ key }) => key)) };
}

/** Adds the variables of `group_vars/` and `host_vars/`. Among the files of one owner, the last wins. */
export function withVarsFiles(manifest: Manifest, files: readonly VarsFile[]): Result<Manifest> {
  const { notify, notices } = collectNotices(manifest.notices);
  const { value, errors } = collectErrors(manifest.errors, (report) => {
    const groups = new Map(manifest.groups);
    const hosts = [...manifest.hosts];
    const lookAlikes = [...manifest.lookAlikes];
    const isForServers = standsInForServers(manifest);
    const warn = (error: Failure): void => {
      if ('at' in error) notify(ignoredValue(error));
      else report(error);
    };
    for (const source of files) {
      const { directory, owner, file } = source;
      const read = parseVarsFile(source, { report: isForServers ? warn : report, notify }, lookAlikes);
      const vars = isForServers ? usableInLab(read, source, manifest) : read;
      const group = groups.get(owner);
      if (directory === 'host_vars') hosts.push({ key: owner, group: 'all', at: { file, line: 1, column: 1 }, vars });
      else if (group !== undefined) groups.set(owner, { ...group, vars: [...group.vars, ...vars] });
    }
    return { groups, hosts, lookAlikes };
  });
  return value === null ? fail(...errors) : ok({ ...manifest, ...value, errors, notices: notices() });
}

/** Drops the invalid values, and those that the host's entry sets, so that the project's files never need an edit. */
function usableInLab(
  vars: readonly Assignment[],
  { directory, owner }: VarsFile,
  { hosts }: Manifest,
): readonly Assignment[] {
  const entries = directory === 'host_vars' ? hosts.filter(({ key }) => key === owner) : [];
  const own = new Set(entries.flatMap((entry) => entry.vars.map(({ name }) => name)));
  if (!own.has('vm_address')) own.clear();
  return vars.filter(({ name, value }) => !isVariableName(name) || (value !== undefined && !own.has(name)));
}

/** Adds the look-alike characters of the file to `lookAlikes`. */
function parseVarsFile(
  { directory, owner, file, text }: VarsFile,
  { report, notify }: Omit<FileContext, 'locate'>,
  lookAlikes: LookAlike[],
): readonly Assignment[] {
  const at = { file, line: 1, column: 1 };
  if (text.startsWith('$ANSIBLE_VAULT;') || text === gitCryptHeader) {
    const tool = text === gitCryptHeader ? 'git-crypt' : 'Ansible Vault';
    const message = `skipped this ${tool} file; its variables do not affect the lab`;
    notify({ level: 'note', reason: 'vault_skipped', at, message });
    return [];
  }
  const yaml = readYaml(text, file, notify);
  if (!yaml.ok) {
    for (const error of yaml.failures) report(error);
    return [];
  }
  const { root, locate } = yaml.value;
  lookAlikes.push(...yaml.value.lookAlikes);
  if (root === null || (root.kind === 'list' && root.items.length === 0)) return [];
  if (root.kind !== 'map') {
    report(failure('not_a_mapping', { at, what: 'the file', shown: 'a list or a single value', example: 'vm_cpu: 2' }));
    return [];
  }
  const isAll = directory === 'group_vars' && owner === 'all';
  const subject = directory === 'host_vars' || isAll ? owner : `group ${owner}`;
  const entries = mergedEntries(root, { locate, report, keys: 'any' });
  return readVars(entries, { locate, report, notify, subject, where: file, isAll, isVarsFile: true });
}
