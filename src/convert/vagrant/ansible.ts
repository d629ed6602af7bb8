// Translates the ansible and ansible_local provisioners.
import { posix } from 'node:path';
import { stringify } from 'yaml';
import { shellQuote } from '../../core/base/text.ts';
import { extractLimit } from '../../core/ansible/playbook-arguments.ts';
import type { FindingLevel } from '../../core/report/reports.ts';
import { isLocalConnection, localNames } from '../../core/manifest/this-computer.ts';
import { Inventory } from '../inventory/model.ts';
import { selectByPattern } from '../inventory/patterns.ts';
import { readInventories } from '../inventory/sources.ts';
import { addGeneratedInventory, connectionVariable } from './ansible-inventory.ts';
import type { Provisioner } from './machine.ts';
import { type MachineContext, resolveHostPath } from './project.ts';
import { isMapping, type Options } from '../values.ts';
import { isTruthy, listOf, textOf } from './recording.ts';
import type { Settings } from './settings.ts';
import { missingFile, type StepContent } from './shell.ts';

/** What the playbooks of a lab have in common. The provisioners add to it. */
export interface AnsibleLab {
  /** The groups and host variables of the manifest, by machine name. */
  readonly inventory: Inventory;
  /** The other names under which an inventory can list each machine. */
  readonly aliases: ReadonlyMap<string, readonly string[]>;
  /** The `inventory_hostname` of the machines that the project's own inventory lists. */
  readonly hostKeys: Map<string, string>;
  /** The machines whose ansible_local playbook manages other machines. */
  readonly controllers: Set<string>;
}

export function translateAnsible(
  context: MachineContext,
  { options }: Provisioner,
  lab: AnsibleLab,
): StepContent | null {
  const { machine, project, report } = context;
  const playbook = resolveHostPath(project, options.text('playbook') ?? '');
  if (playbook.file?.kind !== 'file') {
    report.behavior('provisioner', `ansible ${playbook.written}`, options.at, missingFile);
    return null;
  }
  const toManifestPath = (path: string): string => resolveHostPath(project, path).written;
  const inventoryPath = options.text('inventory_path');
  if (inventoryPath === null) addInventory(context, options, lab);
  const raw = extractLimit(listOf(options.take('raw_arguments')).map(textOf));
  const { machines, hasLocalhost } = selectHosts(context, { options, limit: limitOf(options, raw.limit) }, lab);
  const extraVars = options.take('extra_vars');
  const variables = isMapping(extraVars) ? withoutConnection(context, options, extraVars) : {};
  const args = [
    ...(inventoryPath === null ? [] : ['--inventory', toManifestPath(inventoryPath)]),
    ...playbookArguments(options, toManifestPath),
    ...raw.others,
  ];
  const galaxy = galaxyArguments(context, options);
  const env = hostEnvironment(context, options);
  return {
    label: posix.parse(playbook.written).name,
    ...(machines.join() === machine.name ? { scope: 'ordered' } : { scope: 'shared', machines }),
    fields: {
      playbook: playbook.written,
      ...(!hasLocalhost && { localhost: false }),
      ...(galaxy !== null && { galaxy }),
      ...(args.length > 0 && { args }),
      ...(Object.keys(variables).length > 0 && { extra_vars: variables }),
      ...(Object.keys(env).length > 0 && { env }),
      ...(options.flag('become', 'sudo') && { become: true }),
    },
  };
}

function addInventory(context: MachineContext, options: Settings, { inventory }: AnsibleLab): void {
  const before = new Map([...inventory.groups].map(([name, group]) => [name, JSON.stringify(group)]));
  addGeneratedInventory(inventory, options.take('groups'), options.take('host_vars'));
  for (const [name, vars] of inventory.hosts) inventory.hosts.set(name, withoutConnection(context, options, vars));
  const message = 'the provisioners define this group differently, and the manifest has their union. Check it';
  for (const [name, text] of before)
    if (JSON.stringify(inventory.groups.get(name)) !== text)
      context.report.behavior('provisioner', `ansible groups ${name}`, options.locate('groups'), message);
}

function withoutConnection({ report }: MachineContext, options: Settings, vars: Options): Record<string, unknown> {
  const entries = Object.entries(vars);
  for (const [name] of entries.filter(([each]) => connectionVariable.test(each)))
    report.note('provisioner', name, options.at, 'was left out, because Paddock sets the connection of each node');
  return Object.fromEntries(entries.filter(([name]) => !connectionVariable.test(name)));
}

/** A limit in `raw_arguments` comes later on the command line, and wins. Null stands for the machine itself. */
function limitOf(options: Settings, rawLimit: string | null): string | null {
  const limit = options.take('limit');
  return rawLimit ?? (isTruthy(limit) ? listOf(limit).map(textOf).join(',') : null);
}

/** The hosts within the limit. The machines are in the order of their definitions. */
function selectHosts(
  context: MachineContext,
  { options, limit }: { readonly options: Settings; readonly limit: string | null },
  lab: AnsibleLab,
): { readonly machines: readonly string[]; readonly hasLocalhost: boolean } {
  const { machine, report } = context;
  const tell = (level: FindingLevel, message: string): void => {
    report[level]('provisioner', 'ansible limit', options.locate('limit'), message);
  };
  const isGenerated = options.text('inventory_path') === null;
  const inventory = isGenerated ? lab.inventory : (readOwnInventory(context, options, lab) ?? new Inventory());
  if (limit === null) return { machines: [machine.name], hasLocalhost: false };
  const selected = selectByPattern(inventory, limit);
  const names = [...lab.aliases.keys()];
  const keyOf = (name: string): string => (isGenerated ? name : (lab.hostKeys.get(name) ?? name));
  const machines = names.filter((name) => selected.includes(keyOf(name)));
  const others = selected.filter((host) => !machines.map(keyOf).includes(host));
  const varsOf = (host: string): Options => inventory.hosts.get(host) ?? {};
  const skipped = others.filter(
    (host) => !localNames.includes(host) && isLocalConnection(varsOf(host)['ansible_connection']),
  );
  if (skipped.length > 0) tell('behavior', `a step runs no plays for ${skipped.join(', ')}. Use localhost in them`);
  if (machines.some((name) => names.indexOf(name) > names.indexOf(machine.name)))
    tell('note', 'also reaches the later machines, because all nodes are up before the first step');
  if (machines.length === 0) tell('behavior', 'selects no machine. Set hosts in the step');
  return {
    machines: machines.length > 0 ? machines : [machine.name],
    hasLocalhost: others.some((host) => isLocalhost(host, varsOf(host))),
  };
}

/** With a port, the name stands for a machine behind a forward. */
function isLocalhost(host: string, vars: Options): boolean {
  return localNames.includes(host) && (vars['ansible_port'] ?? vars['ansible_ssh_port']) === undefined;
}

/** The file stays in use. The manifest must list each node under the name that it has there. */
function readOwnInventory({ project, report }: MachineContext, options: Settings, lab: AnsibleLab): Inventory | null {
  const { absolute } = resolveHostPath(project, options.text('inventory_path') ?? '');
  const tell = (message: string): void => {
    report.behavior('provisioner', 'ansible inventory_path', options.locate('inventory_path'), message);
  };
  options.take('groups', 'host_vars');
  const { inventory, problems } = readInventories(project, [absolute]);
  if (problems.length > 0) {
    tell('is not a valid static inventory. Give the hosts of the manifest the names that this inventory uses');
    if (inventory.hosts.size === 0) return null;
  }
  const others: string[] = [];
  for (const [host, vars] of inventory.hosts) {
    const names = [host, textOf(vars['ansible_host'] ?? vars['ansible_ssh_host'])];
    const matches = [...lab.aliases].filter(([name, aliases]) =>
      [name, ...aliases].some((each) => names.includes(each)),
    );
    const [name] = matches.find(([each]) => each === host) ?? matches[0] ?? [];
    if (name !== undefined && (lab.hostKeys.get(name) ?? host) === host) lab.hostKeys.set(name, host);
    else if (!isLocalhost(host, vars) && !isLocalConnection(vars['ansible_connection'])) others.push(host);
  }
  if (others.length > 0) tell(`playbooks reach each node under one name, and cannot reach ${others.join(', ')}`);
  return inventory;
}

/** The options that both provisioners pass to ansible-playbook in the same way. */
function playbookArguments(options: Settings, toPath: (path: string) => string): readonly string[] {
  const extraVars = options.take('extra_vars');
  const list = (name: string): string => listOf(options.take(name)).map(textOf).join(',');
  const vaultFile = options.text('vault_password_file');
  const values = {
    '--extra-vars': typeof extraVars === 'string' ? `@${toPath(extraVars.replace(/^@/u, ''))}` : null,
    '--become-user': options.text('become_user', 'sudo_user'),
    '--vault-password-file': vaultFile === null ? null : toPath(vaultFile),
    '--tags': list('tags'),
    '--skip-tags': list('skip_tags'),
    '--start-at-task': options.text('start_at_task'),
  };
  const verbose = options.text('verbose');
  return [
    ...Object.entries(values).flatMap(([flag, value]) => (value === null || value === '' ? [] : `${flag}=${value}`)),
    ...(verbose === null ? [] : [`-${/v+/u.exec(verbose)?.[0] ?? 'v'}`]),
  ];
}

function hostEnvironment({ project }: MachineContext, options: Settings): Record<string, string> {
  const isElsewhere = posix.dirname(project.manifest) !== project.root;
  const hasDefault = isElsewhere && resolveHostPath(project, 'ansible.cfg').file !== null;
  const config = options.text('config_file') ?? (hasDefault ? 'ansible.cfg' : null);
  const rolesPath = options.text('galaxy_roles_path');
  const written = (path: string): string => resolveHostPath(project, path).written;
  return {
    ...(config !== null && { ANSIBLE_CONFIG: written(config) }),
    ...(rolesPath !== null && { ANSIBLE_ROLES_PATH: written(rolesPath) }),
  };
}

/** On the host, Vagrant splits the command at spaces and runs it without a shell. */
function galaxyArguments({ project, report }: MachineContext, options: Settings): readonly string[] | null {
  const command = galaxyCommand(options);
  if (command === null) return null;
  const tell = (name: string, message: string): void => {
    report.behavior('provisioner', `ansible ${name}`, options.locate(name), message);
  };
  const [program, ...words] = command.template
    .trim()
    .split(/ +/u)
    .map((word) => command.fill(word, (path) => resolveHostPath(project, path).written));
  if (resolveHostPath(project, command.roleFile).file?.kind !== 'file')
    tell('galaxy_role_file', 'the file does not exist. Create it');
  if (program === 'ansible-galaxy') return words;
  tell('galaxy_command', `a step can run only ansible-galaxy. First run: ${shellQuote([program ?? '', ...words])}`);
  return null;
}

interface GalaxyCommand {
  readonly roleFile: string;
  readonly template: string;
  /** Replaces the placeholders in a part of the template. */
  readonly fill: (text: string, toPath: (path: string) => string) => string;
}

/** Null without a role file. */
function galaxyCommand(options: Settings): GalaxyCommand | null {
  const roleFile = options.text('galaxy_role_file');
  const template =
    options.text('galaxy_command') ??
    'ansible-galaxy install --role-file=%{role_file} --roles-path=%{roles_path} --force';
  const rolesPath =
    options.text('galaxy_roles_path') ?? posix.join(posix.dirname(options.text('playbook') ?? ''), 'roles');
  if (roleFile === null) return null;
  const fill: GalaxyCommand['fill'] = (text, toPath) =>
    text.replace(/%\{(role_file|roles_path)\}|%%/gu, (_, name?: string) =>
      name === undefined ? '%' : toPath(name === 'role_file' ? roleFile : rolesPath),
    );
  return { roleFile, template, fill };
}

/** As in Vagrant, Ubuntu gets the version in Ansible's PPA, which is years newer than its own. */
const installAnsible = `if ! command -v ansible-playbook >/dev/null; then
  if command -v apt-get >/dev/null; then
    if grep -qx ID=ubuntu /etc/os-release; then sudo -E add-apt-repository -y ppa:ansible/ansible; fi
    sudo -E apt-get update -q && sudo -E DEBIAN_FRONTEND=noninteractive apt-get install -qy ansible
  else
    sudo -E dnf install -qy epel-release || true
    sudo -E dnf install -qy ansible || sudo -E dnf install -qy ansible-core
  fi
fi`;

/** The playbook runs in the guest, from a synced folder. */
export function translateAnsibleLocal(context: MachineContext, { options }: Provisioner, lab: AnsibleLab): StepContent {
  const { machine, report } = context;
  const playbook = options.text('playbook') ?? '';
  const inventoryPath = options.text('inventory_path');
  const directory = options.text('provisioning_path') ?? '/vagrant';
  // The guest's shell splits these.
  const rawArguments = listOf(options.take('raw_arguments')).map(textOf);
  const rawLimit = extractLimit(rawArguments.flatMap((each) => each.replace(/['"]/gu, '').split(/\s+/u))).limit;
  const limit = limitOf(options, null) ?? machine.name;
  if (inventoryPath === null) addInventory(context, options, lab);
  options.take('groups', 'host_vars');
  if ((rawLimit ?? limit) !== machine.name && lab.aliases.size > 1) lab.controllers.add(machine.name);
  if (lab.controllers.size > 1 && lab.controllers.has(machine.name)) {
    const message = 'only the control node can log in to the other nodes. Choose it with admin_ip';
    report.behavior('provisioner', 'ansible_local limit', options.locate('limit'), message);
  }
  const extraVars = options.take('extra_vars');
  const argv = [
    `--limit=${limit}`,
    ...(inventoryPath === null ? [] : [`--inventory=${inventoryPath}`]),
    ...(isMapping(extraVars) ? [`--extra-vars=${JSON.stringify(extraVars)}`] : []),
    ...(options.flag('become', 'sudo') ? ['--become'] : []),
    ...playbookArguments(options, (path) => path),
  ];
  const exports = Object.entries({
    ANSIBLE_CONFIG: options.text('config_file'),
    ANSIBLE_ROLES_PATH: options.text('galaxy_roles_path'),
  });
  // The step installs the newest package, which is what these values ask for.
  for (const { name, value } of options.untranslated())
    if (/^(?:install_mode=default|version=latest)$/u.test(`${name}=${textOf(value)}`)) options.take(name);
  const galaxy = galaxyCommand(options);
  const lines = [
    ...(options.take('install') === false ? [] : [installAnsible]),
    shellQuote(['cd', directory]),
    ...exports.flatMap(([name, value]) => (value === null ? [] : `export ${name}=${shellQuote([value])}`)),
    // The command may change the directory, so its paths are absolute.
    ...(galaxy === null
      ? []
      : [inSubshell(galaxy.fill(galaxy.template, (path) => shellQuote([posix.resolve('/', directory, path)])))]),
    ...(inventoryPath === null
      ? [`inventory=$(mktemp --suffix=.yml)\ncat >"$inventory" <<'END'\n${localInventory(lab, machine.name)}END`]
      : []),
    [
      options.text('playbook_command') ?? 'ansible-playbook',
      ...(inventoryPath === null ? ['--inventory="$inventory"'] : []),
      shellQuote(argv),
      ...rawArguments,
      shellQuote([playbook]),
    ].join(' '),
  ];
  return { label: posix.parse(playbook).name, scope: 'ordered', fields: { run: `${lines.join('\n')}\n`, login: true } };
}

/** A failure within a list of commands would not end the step. */
function inSubshell(command: string): string {
  return /[;&|\n]/u.test(command) ? `(${command}) || exit` : command;
}

function localInventory({ inventory }: AnsibleLab, self: string): string {
  const hosts = [...inventory.hosts].map(
    ([name, vars]) => [name, name === self ? { ansible_connection: 'local', ...vars } : vars] as const,
  );
  const keys = (names: readonly string[]): object => Object.fromEntries(names.map((name) => [name, {}]));
  const groups = [...inventory.groups].map(
    ([name, group]) => [name, { hosts: keys(group.hosts), children: keys(group.children), vars: group.vars }] as const,
  );
  const all = { ...Object.fromEntries(groups)['all'], hosts: Object.fromEntries(hosts) };
  return stringify(
    { ...Object.fromEntries(groups), all },
    { version: '1.1', collectionStyle: 'flow', lineWidth: 100, aliasDuplicateObjects: false },
  );
}

export function newAnsibleLab(aliases: AnsibleLab['aliases']): AnsibleLab {
  const inventory = new Inventory();
  for (const name of aliases.keys()) inventory.hosts.set(name, {});
  return { inventory, aliases, hostKeys: new Map(), controllers: new Set() };
}
