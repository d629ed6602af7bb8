// Searches the text that provisions a machine: its inline scripts, and every file that its provisioners lead to.
import { posix } from 'node:path';
import { pathsInArguments } from '../../core/ansible/playbook-arguments.ts';
import { connectionVariable } from './ansible-inventory.ts';
import type { Machine, Provisioner } from './machine.ts';
import { below, type MachineContext, resolveHostPath } from './project.ts';
import { isMapping } from '../values.ts';
import { listOf, textOf } from './recording.ts';
import { type Line, SourceReader } from '../source-reader.ts';

const searched = new WeakMap<Machine, readonly Line[]>();

/** Projects keep an inventory under these names for `ansible-playbook -i`. */
const inventoryNames = /^(?:hosts|inventory)(?:\.(?:ini|ya?ml))?$/u;

/** Pass all machines for a question about playbooks, because the playbook of one machine can manage the others. */
export function mentions(contexts: readonly MachineContext[], pattern: RegExp): boolean {
  return contexts.some((context) =>
    searchedLines(context).some(({ text, user }) => user !== 'person' && text.search(pattern) >= 0),
  );
}

/** The files that the provisioners of any of these machines use. */
export function filesOfSteps(contexts: readonly MachineContext[]): ReadonlySet<string> {
  const files = new Set<string>();
  for (const context of contexts)
    for (const { user, at } of searchedLines(context)) if (user !== 'person') files.add(at.file);
  return files;
}

/** In the order of the provisioners, and without comments. */
export function searchedLines(context: MachineContext): readonly Line[] {
  const { machine, project, report } = context;
  const known = searched.get(machine);
  if (known !== undefined) return known;
  const reader = new SourceReader(project, guestPathMapper(context));
  for (const provisioner of machine.provisioners) {
    if (provisioner.type === 'shell') readShell(context, provisioner, reader);
    else if (provisioner.type === 'ansible' || provisioner.type === 'ansible_local')
      readAnsible(context, provisioner, reader);
  }
  const root = project.root;
  reader.user = 'person';
  for (const path of reader.readConfig(posix.join(root, 'ansible.cfg')).inventories) reader.readInventory(path);
  for (const name of project.list(root)) if (inventoryNames.test(name)) reader.readInventory(posix.join(root, name));
  const omitted = reader.firstOmitted.code ?? reader.firstOmitted.data;
  if (omitted !== null) {
    const message = 'the lab has too much text, so this and other files were not searched for device names and keys';
    report.note('script', 'search', { file: omitted, line: 0 }, message);
  }
  const lines = reader.lines();
  searched.set(machine, lines);
  return lines;
}

function readShell({ project }: MachineContext, { options }: Provisioner, reader: SourceReader): void {
  reader.user = 'shell';
  const path = options.text('path');
  const values = ['args', 'env'].flatMap((name) => listOf(options.take(name))).map(textOf);
  reader.readInline([...values, options.text('inline') ?? ''].join('\n'), options.at);
  if (path !== null) reader.readScript(resolveHostPath(project, path).absolute);
}

function readAnsible({ project }: MachineContext, { type, options }: Provisioner, reader: SourceReader): void {
  const isLocal = type === 'ansible_local';
  reader.user = isLocal ? 'ansible_local' : 'ansible';
  const locate = (path: string | null): readonly string[] => {
    if (path === null) return [];
    if (!isLocal) return [resolveHostPath(project, path).absolute];
    const mapped = reader.toHostPath(posix.resolve('/', options.text('provisioning_path') ?? '/vagrant', path));
    return mapped === null ? [] : [mapped];
  };
  const extraVars = options.take('extra_vars');
  const rawArguments = listOf(options.take('raw_arguments')).map(textOf);
  const variables = [extraVars, options.take('groups'), options.take('host_vars')].flatMap((each) => assignments(each));
  reader.readInline([...variables, ...rawArguments].join('\n'), options.at);
  const configs = locate(options.text('config_file') ?? 'ansible.cfg').map((path) => reader.readConfig(path));
  const named = [
    options.text('inventory_path'),
    typeof extraVars === 'string' ? extraVars.replace(/^@/u, '') : null,
    ...pathsInArguments(isLocal ? rawArguments.flatMap((each) => each.split(/[\s'"]+/u)) : rawArguments),
  ];
  for (const path of named.flatMap(locate)) reader.readInventory(path);
  // The host downloads the roles of the other provisioner, with the user's own keys.
  for (const path of isLocal ? locate(options.text('galaxy_role_file')) : []) reader.readText(path);
  const rolePaths = [...locate(options.text('galaxy_roles_path')), ...configs.flatMap((config) => config.rolePaths)];
  for (const path of locate(options.text('playbook'))) reader.readPlaybook(path, rolePaths);
}

/** One line for each variable, except those that the conversion leaves out. */
function assignments(value: unknown): readonly string[] {
  if (!isMapping(value)) return listOf(value).map(textOf);
  return Object.entries(value).flatMap(([name, inner]) =>
    connectionVariable.test(name) ? [] : [`${name}:`, ...assignments(inner)],
  );
}

/** Finds the host's file for a path in the guest, through the synced folders and the uploads. */
function guestPathMapper({ machine, project }: MachineContext): (path: string) => string | null {
  const folders = machine.folders
    .filter((options) => !options.flag('disabled'))
    .map((options) => [options.text('guestpath'), options.text('hostpath')] as const);
  const uploads = machine.provisioners
    .filter(({ type }) => type === 'file')
    .flatMap(({ options }) => {
      const [to, source] = [options.text('destination') ?? '.', options.text('source')];
      return [[to, source] as const, [posix.join(to, posix.basename(source ?? '')), source] as const];
    });
  const absolute = (path: string): string =>
    posix.resolve('/home/vagrant', path.replace(/^(?:~|\$HOME|\$\{HOME\})(?=\/|$)/u, '.'));
  const mounts = [...folders, ...uploads]
    .flatMap(([guest, host]) =>
      guest === null || host === null ? [] : { guest: absolute(guest), host: resolveHostPath(project, host).absolute },
    )
    .sort((a, b) => b.guest.length - a.guest.length);
  return (path) => {
    for (const { guest, host } of mounts) {
      const rest = below(guest, absolute(path));
      if (rest !== null && project.inspect(host + rest) !== null) return host + rest;
    }
    return null;
  };
}
