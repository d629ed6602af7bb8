// The operations that connect the user, or the user's tools, to the nodes.
import {
  clientChange,
  clientQuery,
  cliOnly,
  defineOperation,
  flag,
  internal,
  libraryType,
  list,
  parsed,
  Problem,
  query,
  required,
  session,
  sharedQuery,
  text,
} from '../define.ts';
import { changeAsRoot, guestParallel, image, manifestFile, node, nodes, optionalNode } from '../fields.ts';

/** Null unsets a variable. */
type Variables = Readonly<Record<string, string | null>>;

const guestCommand = { takesGuestCommand: true, failureExit: 255 } as const;

const variables = {
  env: cliOnly(list('variable', "Set a variable: NAME=VALUE, or NAME for the host's value", { short: 'e' })),
  dotenv: cliOnly(list('file', 'Set the variables of a .env file; -e overrides them')),
};

const forwarding = {
  forwardAgent: flag('Forward the SSH agent', { short: 'A' }),
  local: list('forward', 'Forward a host port: [ADDRESS:]PORT:HOST:PORT', { short: 'L' }),
  remoteForward: list('forward', 'Forward a guest port: [ADDRESS:]PORT:HOST:PORT', { short: 'R' }),
  dynamic: list('port', 'Open a SOCKS proxy on the host: [ADDRESS:]PORT', { short: 'D' }),
  forwardOnly: flag('Keep the forwards open without a shell', { short: 'N' }),
};

/** `values` has the variables that the caller has read from `-e` and `--dotenv`. */
const readCommand = {
  node: internal<string | null>(null),
  command: internal<readonly string[]>([]),
  values: internal<Variables | undefined>(undefined),
};

const ansible = {
  details:
    "Every argument after the command's name is Ansible's, so put --lab and Paddock's other options before the name. Hosts without a node are left out. Plays for localhost run only if vm_ansible.local_tasks lists them or you name that host, as in --limit all,localhost. Lookups run on this computer. With an inventory of real servers, local tasks are skipped and vaults are refused, unless vm_ansible allows them. --syntax-check and the --list options also work before up. The exit status is Ansible's, or 255 if Paddock cannot start it.",
  arguments: { args: list('argument', "Ansible's arguments") },
  passesArguments: true,
  failureExit: 255,
} as const;

const config = text('path', 'File to edit (default: ~/.ssh/config)', { isPath: true });
const configChange = { ...clientChange, updatesRegistry: false } as const;

const hostsFile = manifestFile('Manifest to read vm_hosts from (default: the last applied manifest)');

/** Reads `PORT`, `PORT/tcp` or `PORT/udp`. Text that is no port gives NaN. */
export function readGuestPort(given: string | null, defaultProtocol: 'tcp' | 'udp') {
  const [, digits, protocol = defaultProtocol] = /^(\d+)(?:\/(tcp|udp))?$/u.exec(given?.toLowerCase() ?? '') ?? [];
  return { guestPort: Number(digits), protocol: protocol === 'udp' ? 'udp' : 'tcp' } as const;
}

/** Finds a relative socket path on the host side of a forward. ssh would resolve it in the lab's key directory. */
function findRelativeSocket(local: readonly string[], remote: readonly string[]): string | undefined {
  const hostEnds = [...local.map((each) => each.split(':')[0]), ...remote.map((each) => each.split(':').at(-1))];
  return hostEnds.find((end) => end !== undefined && end.indexOf('/') > 0);
}

export const accessSpecs = {
  ssh: defineOperation(session, {
    summary: 'Open a shell or run an interactive command on a node',
    arguments: {
      node: optionalNode('Node name, before -- (default: the control node)'),
      command: list('command', 'Quoted shell command, or a program and its arguments'),
    },
    options: { ...forwarding, ...variables },
    rules: [
      ({ forwardOnly, command }) => forwardOnly && command.length > 0 && 'ssh takes a command or -N, not both',
      ({ local, remoteForward }) => {
        const socket = findRelativeSocket(local, remoteForward);
        return socket !== undefined && `cannot forward socket ${socket}; use an absolute path`;
      },
    ],
    ...guestCommand,
    examples: [
      'paddock ssh',
      'paddock ssh meta -- top',
      "paddock ssh meta 'uname -a | wc'",
      'paddock ssh -N -L 8080:localhost:80 meta',
    ],
  }),
  exec: defineOperation(session, {
    summary: 'Run a command on a node and return its exit status',
    details:
      'Passes signals such as Ctrl-C to the command, and waits for it. A second Ctrl-C kills it. With vm_login_shell, the command has the variables of a login shell, and a terminal when you run it on one. With a group or --all, gives the command no input, labels the output by node and returns the highest exit status.',
    arguments: {
      node: optionalNode('Node or group name, before -- (default: the control node)'),
      command: list('command', 'Command and arguments, passed unchanged'),
    },
    options: {
      all: cliOnly(flag('Run the command on every node, without input')),
      parallel: cliOnly(guestParallel),
      ...variables,
    },
    ...guestCommand,
    examples: [
      'paddock exec -- make test',
      'paddock exec meta -- uname -a',
      "paddock exec meta -- sh -c 'echo $HOME'",
      'paddock exec --all -- uptime',
      'paddock exec -e DEBUG=1 -e TOKEN --dotenv .env -- make test',
    ],
  }),
  'ansible-playbook': defineOperation(session, {
    summary: 'Run a playbook on the nodes instead of your servers',
    ...ansible,
    examples: [
      'paddock ansible-playbook -i production deploy.yml --tags web --diff',
      'paddock --lab trial ansible-playbook site.yml --ask-vault-pass',
    ],
  }),
  ansible: defineOperation(session, {
    summary: 'Run an ad hoc Ansible command on the nodes',
    ...ansible,
    examples: ['paddock ansible all -m ping', 'paddock ansible web -b -a uptime'],
  }),
  console: defineOperation(query, {
    summary: 'Attach to the serial console of a node',
    details:
      "Press Ctrl-] to detach. With --root, piped input runs as a Bash script, and the command returns the shell's exit status.",
    arguments: { node },
    options: {
      root: flag('Open a root shell that needs no SSH, sudo or password'),
      run: text('script', 'With --root, run this Bash script instead of the input'),
    },
    rules: [
      // Structured output has an error of its own, which takes precedence.
      ({ run, root }, { format }) => run !== null && !root && format === undefined && '--run requires --root',
    ],
    examples: ['paddock console meta', 'paddock console meta --root'],
  }),
  cp: defineOperation(session, {
    summary: 'Copy files between the host and a node',
    arguments: { paths: required(list('path', 'Sources, then the destination; use NODE:PATH for one side')) },
    options: {
      recursive: flag('Copy directories recursively', { short: 'r' }),
      preserve: flag('Preserve modification times and modes', { short: 'p' }),
    },
    examples: ['paddock cp app.tar.gz meta:/tmp', 'paddock cp -r meta:/var/log ./logs'],
  }),
  port: defineOperation(query, {
    summary: 'Print the host port of a forwarded guest port',
    details:
      'Without a guest port, lists the forwards of the node, including those of vm_auto_ports. A stopped node shows the ports of its next start.',
    arguments: {
      node: optionalNode('Node name (default: the control node)'),
      guestPort: text('guest-port', 'Port in the guest: 5432 or 5353/udp'),
    },
    options: {
      protocol: {
        ...internal<'tcp' | 'udp'>('tcp'),
        library: libraryType("'tcp' | 'udp'", 'tcp or udp', (value) => value === 'tcp' || value === 'udp'),
        doc: 'Applies if the port names no protocol.',
      },
    },
    rules: [
      ({ guestPort: given, protocol }) => {
        const { guestPort } = readGuestPort(given, protocol);
        if (given === null || (guestPort >= 1 && guestPort <= 65_535)) return false;
        return `invalid guest port ${JSON.stringify(given)}; expected a port from 1 to 65535, such as 5432 or 5353/udp`;
      },
    ],
    examples: ['paddock port 8080', 'paddock port db 5432', 'paddock port db 5353/udp', 'paddock port db --json'],
  }),
  tunnel: defineOperation(sharedQuery, {
    summary: "Bring a remote lab's port forwards to this machine",
    details: 'Listens on 127.0.0.1 until you press Ctrl-C, and reconnects. Carries only TCP.',
    arguments: { nodes },
    examples: ['paddock tunnel', 'paddock tunnel db --json'],
  }),
  proxy: defineOperation(session, {
    summary: 'Open a SOCKS proxy into the lab',
    details:
      'Listens on 127.0.0.1 until you press Ctrl-C. Reaches node addresses, node names and floating IPs over TCP.',
    arguments: { node: optionalNode('Node to connect through (default: any running node)') },
    options: {
      port: parsed(
        text('port', 'Port to listen on, or 0 for a free port (default: 1080)', { short: 'p' }),
        1080,
        (port) =>
          /^\d+$/u.test(port) && Number(port) <= 65_535
            ? Number(port)
            : new Problem(`--port ${JSON.stringify(port)}: expected a number from 0 to 65535`),
      ),
    },
    examples: ['paddock proxy', 'paddock proxy meta --port 9050'],
  }),
  'ssh-config': defineOperation(sharedQuery, {
    summary: 'Print or install an OpenSSH configuration for the lab',
    options: {
      install: flag('Add NODE.LAB names to ~/.ssh/config and keep them up to date', { selects: 'ssh-config install' }),
      remove: flag('Remove the Include line', { selects: 'ssh-config remove' }),
      config,
    },
    rules: [
      ({ install, remove }) => install && remove && '--install cannot be used with --remove',
      ({ install, remove, config: path }) =>
        path !== null && !install && !remove && '--config requires --install or --remove',
    ],
    examples: ['paddock ssh-config', 'paddock ssh-config --install'],
  }),
  inventory: defineOperation(sharedQuery, {
    manifest: 'definitions',
    summary: 'Print an Ansible inventory with connection variables',
    details: 'Saved output goes stale. For ansible.cfg, use the dynamic inventory paddock-inventory instead.',
    options: { file: manifestFile('Manifest, or - for stdin (default: the last applied manifest)'), image },
    examples: ['paddock inventory', 'paddock inventory -f pigsty.yml'],
  }),
  hosts: defineOperation(query, {
    manifest: 'definitions',
    summary: 'Print /etc/hosts entries for the lab',
    options: { file: hostsFile },
    examples: ['paddock hosts', 'paddock hosts --json'],
  }),
  'hosts install': defineOperation(clientChange, {
    manifest: 'definitions',
    summary: "Add or update the lab's block in /etc/hosts",
    ...changeAsRoot('hosts install', 'Run it again after changing nodes or their names.', { file: hostsFile, image }),
  }),
  'hosts uninstall': defineOperation(clientChange, {
    lab: 'optional',
    summary: "Remove the lab's block from /etc/hosts",
    ...changeAsRoot('hosts uninstall', 'Also works after purge.', {}),
  }),

  session,
  git: session,
  'refuse structured session': query,
  'resolve ssh': defineOperation(clientQuery, {
    options: { ...readCommand, ...forwarding },
    rules: [
      ({ forwardOnly, values }) =>
        forwardOnly && values !== undefined && '-N starts no shell, so it takes no variables',
    ],
  }),
  'resolve exec': defineOperation(clientQuery, {
    options: { ...readCommand, all: internal(false), parallel: guestParallel },
  }),
  'refuse missing command': clientQuery,
  'explain command': clientQuery,
  'describe ansible': clientQuery,
  'exec nodes': defineOperation(
    { ...session, runsOn: 'server', reportedAs: 'exec' },
    {
      options: {
        nodes,
        argv: internal<readonly string[]>([]),
        env: internal<Variables | undefined>(undefined),
        parallel: guestParallel,
      },
    },
  ),
  'run ansible': { ...session, manifest: 'definitions', reportedAs: 'ansible-playbook' } as const,
  'ssh-config install': defineOperation({ ...configChange, runsOn: 'both' }, { options: { config } }),
  'ssh-config remove': defineOperation(configChange, { options: { config } }),

  // The parts of a remote command that run on the server.
  'find guest': query,
  overview: query,
  'rehearsal marker': query,
  'ssh hosts': query,
  'ansible hosts': { ...query, lab: 'optional', manifest: 'definitions' } as const,
  'ansible targets': query,
  'check guests': query,
  'track handlers': { ...query, changes: 'guest', reportedAs: 'ansible-playbook' } as const,
  'open forwards': defineOperation(query, { options: { nodes } }),
  'await ports': query,
};
