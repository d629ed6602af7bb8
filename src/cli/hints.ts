// Hints for mistyped commands and for the habits of other tools. They are never aliases, because a wrong guess could
// delete data.
import { nearestName } from '../core/base/text.ts';

/** Suggests commands for an unknown name, with the most likely first. `subcommand` is the operand that follows it. */
export function suggestCommands(input: string, names: readonly string[], subcommand = ''): readonly string[] {
  const known = equivalentCommands([input]);
  if (known !== null) return known;
  const nearest = nearestName(input, [...names, ...names.map((name) => name.replace(/ .*/u, ''))]);
  if (nearest === null) return [];
  const members = names.filter((name) => name.startsWith(`${nearest} `)).map((name) => name.slice(nearest.length + 1));
  const member = nearestName(subcommand, members);
  if (member !== null) return [`${nearest} ${member}`];
  // A group is no command by itself.
  return [names.includes(nearest) ? nearest : `${nearest} --help`];
}

/** Looks up the first two operands of another tool's command line, then the first alone. */
export function equivalentCommands(operands: readonly string[]): readonly string[] | null {
  const [first = '', second = ''] = operands.map((operand) => operand.toLowerCase());
  const key = [`${first} ${second}`, first].find((candidate) => Object.hasOwn(synonyms, candidate));
  return key === undefined ? null : (synonyms[key] ?? null);
}

/** Explains what replaces an option of Vagrant or Ansible. Null for any other option. */
export function optionHint(command: string, option: string): string | null {
  const [flag = ''] = option.split('=');
  const found = foreignOptions.find((each) => each.commands.includes(command) && each.flags.includes(flag));
  if (found !== undefined || !ansibleOption.test(flag) || !['', 'provision', 'up'].includes(command))
    return found?.hint ?? null;
  return `To pass it to Ansible, use paddock ansible-playbook PLAYBOOK ${flag}, or paddock provision --step NAME -- ${flag}`;
}

const ansibleOption =
  /^-[bCDeiJKltu]$|^--(?:(?:skip-)?tags?|check|diff|limit|extra-vars?|inventory|start-at-task|syntax-check|become|forks|(?:ask|list|vault)-[a-z-]+)$/u;

interface ForeignOption {
  readonly commands: readonly string[];
  readonly flags: readonly string[];
  readonly hint: string;
}

/** These hints spell out no destructive command, because the lab has not been selected yet. */
const foreignOptions: readonly ForeignOption[] = [
  {
    commands: ['destroy', 'purge', 'snapshot restore', 'snapshot delete'],
    flags: ['-f', '--force'],
    hint: 'To skip the confirmation, use --yes',
  },
  {
    commands: ['provision', 'up'],
    flags: ['--playbook'],
    hint: 'To run any playbook, use paddock ansible-playbook FILE',
  },
  { commands: ['init'], flags: ['--share'], hint: 'For a node that works in this checkout, use paddock init dev' },
  { commands: ['logs'], flags: ['--tail'], hint: 'To show the last lines, use -n COUNT' },
  { commands: ['stop'], flags: ['-f'], hint: 'To skip the guest shutdown, use --force' },
  {
    commands: ['snapshot save'],
    flags: ['-f', '--force'],
    hint: 'A snapshot is never overwritten. Choose another name, or use snapshot delete first',
  },
  {
    commands: ['ssh', 'exec'],
    flags: ['-c', '--command'],
    hint: 'Put the command after the node name: paddock ssh NODE COMMAND',
  },
  {
    commands: ['up', 'reload'],
    flags: ['--provision', '--provision-with'],
    hint: 'This command runs the pending steps of vm_provision. To run one again, use paddock provision --step NAME',
  },
  {
    commands: ['provision'],
    flags: ['--provision-with'],
    hint: 'To run one step, use --step NAME',
  },
  {
    commands: ['resume', 'snapshot restore'],
    flags: ['--provision', '--no-provision', '--provision-with'],
    hint: 'This command runs no provisioning steps. To run them, use paddock provision',
  },
  { commands: ['up'], flags: ['--provider'], hint: 'Paddock always uses QEMU, so omit the option' },
  { commands: ['up'], flags: ['--destroy-on-error'], hint: 'To remove a new node that fails to start, use --rollback' },
  { commands: ['status', 'list'], flags: ['--machine-readable'], hint: 'For machine-readable output, use --json' },
];

/** Command names from other tools. */
const synonyms: { readonly [word: string]: readonly string[] } = {
  down: ['stop', 'destroy'],
  halt: ['stop'],
  poweroff: ['stop'],
  shutdown: ['stop'],
  kill: ['stop --force'],
  rm: ['destroy'],
  remove: ['destroy'],
  delete: ['destroy'],
  undefine: ['destroy'],
  clean: ['purge'],
  nuke: ['purge'],
  apply: ['up'],
  create: ['up'],
  converge: ['up'],
  deploy: ['up'],
  launch: ['up'],
  run: ['up', 'exec'],
  playbook: ['ansible-playbook'],
  boot: ['start'],
  restore: ['snapshot restore'],
  hibernate: ['suspend'],
  reboot: ['restart'],
  ps: ['status'],
  ls: ['list', 'status'],
  info: ['status'],
  shell: ['ssh'],
  login: ['ssh'],
  connect: ['ssh', 'console'],
  log: ['logs'],
  diff: ['plan'],
  check: ['validate'],
  lint: ['validate'],
  new: ['init'],
  rebuild: ['recreate'],
  images: ['image list'],
  pull: ['image pull'],
  prune: ['image prune'],
  build: ['image build'],
  import: ['image import'],
  'global-status': ['list'],
  box: ['image list', 'image pull'],
  'box add': ['image pull', 'image import'],
  'box list': ['image list'],
  'box remove': ['image rm'],
  'box prune': ['image prune'],
  'box update': ['image update'],
  'box outdated': ['image update'],
  package: ['image commit', 'export'],
  upload: ['cp'],
  rsync: ['cp'],
  scp: ['cp'],
  autocomplete: ['completion'],
  'disk add': ['help reload'],
  'disk create': ['help reload'],
  'disk attach': ['help reload'],
  'disk detach': ['help reload'],
  'snapshot push': ['snapshot save'],
  'snapshot pop': ['snapshot restore'],
};
