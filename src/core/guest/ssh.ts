// Everything that Paddock passes to OpenSSH: ssh and scp arguments, the lab's ssh_config and known_hosts files, and the
// Include line in the user's own configuration.
import type { Uuid } from '../base/primitives.ts';
import { fail, failure, ok, type Result } from '../errors/result.ts';
import { labPaths } from '../state/paths.ts';
import { forLoginShell } from './login-shell.ts';
import { endStartup } from './startup-files.ts';

/** The exit status of OpenSSH for its own errors, such as a failed connection. A remote command can also return it. */
export const sshErrorStatus = 255;

/** How to reach one guest on the loopback interface. */
export interface SshConnection {
  /** The guest's alias in known_hosts. Unlike a port, a UUID is never reused. */
  readonly uuid: Uuid;
  readonly user: string;
  readonly port: number;
  /** A second key to offer: that of a copy's source. Relative to the key directory, in which ssh runs. */
  readonly inheritedKey?: string;
  /** Leads to the port if it is on a server. Contains no character that a shell or OpenSSH expands. */
  readonly proxyCommand?: string;
  /** The agent to forward. */
  readonly agent?: SshAgent | undefined;
  /** Shell text that changes to the directory of a user's command or shell. */
  readonly enterDirectory?: string | undefined;
  /** Shell text before and after `enterDirectory`. It replaces the command or shell. */
  readonly launch?: { readonly prelude: string; readonly launcher: string } | undefined;
  /** The control socket of a reusable connection. Without it, ssh logs in for one session only. */
  readonly control?: { readonly socket: string; readonly mode: 'open' | 'reuse' } | undefined;
}

export interface SshAgent {
  readonly socket: string;
  /** A short digest of the path. A connection keeps the agent of its login, so it is reused only for the same ID. */
  readonly id: string;
}

/** They must precede the default options, because OpenSSH uses the first value of each option. */
export const agentArgv = ['-o', 'ForwardAgent=yes', '-o', 'IdentityAgent=SSH_AUTH_SOCK'] as const;

/** Paths of the login key and the pinned host keys, which may be relative to ssh's working directory. */
export interface SshFiles {
  readonly loginKey: string;
  readonly knownHosts: string;
}

/** The lab's files as absolute paths, for programs that run outside the lab directory. */
export function absoluteSshFiles(layout: { absolute(relative: string): string }): SshFiles {
  return { loginKey: layout.absolute(labPaths.loginKey), knownHosts: layout.absolute(labPaths.knownHosts) };
}

interface SshSession {
  /** Null for a login shell. */
  readonly command: readonly string[] | null;
  /** One of Paddock's own commands. It starts in the home directory, and a marker precedes its output. */
  readonly isInternal?: boolean;
  /** Shell text that precedes a user's command. */
  readonly prelude?: string;
  /** Allocates a pseudo-terminal. With `forced`, the input of ssh need not be a terminal. */
  readonly terminal: boolean | 'forced';
  readonly connectTimeoutSeconds: number;
}

/**
 * Disconnects after about a minute of silence, because a guest that resets does not close its connections. A busy
 * emulated guest can be silent for half that time.
 */
const keepAlive = ['-o', 'ServerAliveInterval=15', '-o', 'ServerAliveCountMax=4'] as const;

/**
 * The key exchange that OpenSSH 9 prefers costs the client 0.2 s or more for each login. It protects recorded traffic,
 * and this traffic stays on the loopback interface or inside the connection to a server. A hardened guest may offer no
 * other, so repeat a failed login without this option. Reordering the list instead would need OpenSSH 8.1.
 */
export const fastKeyExchange = ['-o', 'KexAlgorithms=-sntrup*'] as const;

/**
 * OpenSSH 10.1 and later warn about a server without post-quantum key exchange, unless KexAlgorithms is set. This value
 * equals the default. WarnWeakCrypto would need IgnoreUnknown for older versions, and since only the first IgnoreUnknown
 * counts, either the user's or Paddock's would be lost. The log level ERROR also hides the warning.
 */
export const quietKeyExchange = ['KexAlgorithms', '+curve25519-sha256@libssh.org'] as const;

/**
 * Arguments for ssh. The user's configuration, agent and known hosts are ignored. Commands time out on a dead
 * connection, but login shells do not.
 */
export function sshArgv(connection: SshConnection, files: SshFiles, session: SshSession): readonly string[] {
  return [
    ...(connection.agent === undefined ? [] : agentArgv),
    ...connectionArgs(connection, files),
    '-o',
    `ConnectTimeout=${session.connectTimeoutSeconds}`,
    ...(session.command === null ? [] : keepAlive),
    session.terminal === 'forced' ? '-tt' : session.terminal ? '-t' : '-T',
    '-l',
    connection.user,
    '-p',
    String(connection.port),
    '--',
    '127.0.0.1',
    ...commandArgs(connection, session).map(forLoginShell),
  ];
}

function commandArgs(connection: SshConnection, { command, isInternal, prelude = '' }: SshSession): readonly string[] {
  const { launch, enterDirectory = '' } = connection;
  if (command !== null && isInternal === true) return [`${endStartup}; exec ${remoteCommand(command)}`];
  if (command !== null) return [prelude + userCommand(connection, command)];
  return enterDirectory === '' && launch === undefined
    ? []
    : [enterDirectory + (launch?.launcher ?? 'exec "$SHELL" -l')];
}

/** The text that runs a user's command. */
export function userCommand(connection: SshConnection, command: readonly string[]): string {
  const { prelude = '', launcher = remoteCommand(command) } = connection.launch ?? {};
  return prelude + (connection.enterDirectory ?? '') + launcher;
}

function connectionArgs(connection: SshConnection, files: SshFiles): readonly string[] {
  const options = sshOptions(connection, files).flatMap(([name, value]) => ['-o', `${name}=${value}`]);
  // OpenSSH uses the first value of each option.
  const inherited = connection.inheritedKey === undefined ? [] : ['-o', `IdentityFile=${connection.inheritedKey}`];
  return ['-F', 'none', ...controlArgs(connection), ...inherited, ...options];
}

function controlArgs({ control }: Pick<SshConnection, 'control'>): readonly string[] {
  if (control === undefined) return [];
  // The failing proxy keeps ssh from silently logging in again when the connection is gone.
  const options = control.mode === 'open' ? ['ControlMaster=yes', 'ControlPersist=10m'] : ['ProxyCommand=false'];
  return [`ControlPath="${control.socket}"`, ...options].flatMap((option) => ['-o', option]);
}

/** Arguments for ssh to hold a connection without a session in the foreground, and to offer it on a control socket. */
export function sshMasterArgv(connection: SshConnection, files: SshFiles, socket: string): readonly string[] {
  const session = { command: null, terminal: false, connectTimeoutSeconds: 30 };
  return ['-N', '-M', '-S', socket, ...keepAlive, ...sshArgv(connection, files, session)];
}

/** Arguments for ssh to join its stdin and stdout to `HOST:PORT` in the guest, over a reusable connection. */
export function sshStreamArgv(socket: string, destination: string): readonly string[] {
  return ['-F', 'none', ...controlArgs({ control: { socket, mode: 'reuse' } }), '-W', destination, '127.0.0.1'];
}

/** The last two open and close the forwards of `-L` options. */
export type ControlRequest = 'check' | 'exit' | 'forward' | 'cancel';

/** Arguments for ssh to control a reusable connection. No request contacts the guest. */
export function sshControlArgv(socket: string, request: ControlRequest): readonly string[] {
  return ['-F', 'none', '-S', socket, '-O', request, '127.0.0.1'];
}

/**
 * The ssh_config options that pin the host key and isolate the connection from the user's settings. Every build of
 * OpenSSH must support them: it warns about an option that was not compiled in, even in the block of another host.
 */
export function sshOptions(
  connection: Omit<SshConfigHost, 'names'>,
  files: SshFiles,
): readonly (readonly [string, string])[] {
  const { proxyCommand } = connection;
  return [
    ...(proxyCommand === undefined ? [] : [['ProxyCommand', proxyCommand] as const]),
    ['IdentityFile', files.loginKey],
    ['UserKnownHostsFile', files.knownHosts],
    ['GlobalKnownHostsFile', 'none'],
    ['HostKeyAlias', connection.uuid],
    ['HostKeyAlgorithms', 'ssh-ed25519'],
    ['StrictHostKeyChecking', 'yes'],
    ['UpdateHostKeys', 'no'],
    ['VerifyHostKeyDNS', 'no'],
    ['CheckHostIP', 'no'],
    // An agent with many keys would exhaust the server's authentication attempts.
    ['IdentitiesOnly', 'yes'],
    ['IdentityAgent', 'none'],
    ['PreferredAuthentications', 'publickey'],
    ['BatchMode', 'yes'],
    ['ControlMaster', 'no'],
    ['ControlPath', 'none'],
    ['ForwardAgent', connection.forwardAgent === true ? 'yes' : 'no'],
    ['ForwardX11', 'no'],
    ['LogLevel', 'ERROR'],
  ];
}

/**
 * Joins arguments for the guest's shell. All are quoted, because a bare word could be a keyword, alias or assignment.
 * Backslashes are escaped outside the quotes, because fish interprets them inside.
 */
export function remoteCommand(args: readonly string[]): string {
  return args.map((arg) => `'${arg.replaceAll(/['\\]/gu, `'\\$&'`)}'`).join(' ');
}

/** `not_yet` is worth retrying, and `identity` is not. */
interface SshFailure {
  readonly kind: 'identity' | 'not_yet';
  readonly detail: string;
}

const missingHostKeyMessage = `its host key is missing from ${labPaths.knownHosts} in the lab directory. To restore it, run up in this lab`;

/**
 * Classifies ssh's stderr in the C locale. OpenSSH exits with 255 for all of its own errors, so only the message
 * distinguishes a wrong host key from a guest that is still booting.
 */
export function classifySshFailure(stderr: string): SshFailure {
  const lines = stderr.split('\n').map((line) => line.trim());
  if (lines.includes('Host key verification failed.')) {
    const isUnknown = lines.some((line) => /^No \S+ host key is known for /u.test(line));
    return {
      kind: 'identity',
      detail: isUnknown ? missingHostKeyMessage : 'the guest presented an unexpected host key',
    };
  }
  return { kind: 'not_yet', detail: lines.findLast((line) => line !== '') ?? 'ssh gave no reason' };
}

/** Linux limits one argument to 32 pages, including the final NUL. */
export const maxArgumentBytes = 131_071;

/**
 * The longest command line that works everywhere. Dropbear disconnects without a message after 9,000 bytes, and on
 * macOS a reused connection fails near 8 KiB.
 */
export const safeCommandBytes = 7_900;

export interface ScpCopy {
  readonly direction: 'to_node' | 'from_node';
  /** Literal paths, without globbing. Host paths are absolute. A relative guest path starts wherever the login shell leaves the SFTP server. */
  readonly sources: readonly string[];
  readonly destination: string;
  readonly recursive: boolean;
  /** Keep times and modes. */
  readonly preserve: boolean;
  readonly progress: boolean;
}

/** Arguments for scp. SFTP mode keeps paths away from the guest's shell. The user's configuration is ignored. */
export function scpArgv(connection: SshConnection, files: SshFiles, copy: ScpCopy): readonly string[] {
  const remote = (path: string) => `127.0.0.1:${path}`;
  const isUpload = copy.direction === 'to_node';
  return [
    '-s',
    ...connectionArgs(connection, files),
    ...['-o', `User=${connection.user}`],
    ...['-o', 'ConnectTimeout=15', ...keepAlive],
    ...['-P', String(connection.port)],
    ...(copy.recursive ? ['-r'] : []),
    ...(copy.preserve ? ['-p'] : []),
    ...(copy.progress ? [] : ['-q']),
    '--',
    ...copy.sources.map((path) => (isUpload ? path : remote(escapeGlob(guestPath(path))))),
    isUpload ? remote(guestPath(copy.destination)) : copy.destination,
  ];
}

/** scp treats remote source paths as glob patterns. */
function escapeGlob(path: string): string {
  return path.replaceAll(/[\\*?[\]]/g, '\\$&');
}

/** Makes `~` paths relative to the home directory. `~name` stays a file name, which scp would otherwise expand. */
export function guestPath(path: string): string {
  if (path === '' || path === '~') return '.';
  if (path.startsWith('~/')) return `./${path.slice(2)}`;
  return path.startsWith('~') ? `./${path}` : path;
}

/** Keeps a final `.` or `/`, which affects what scp copies. */
export function absoluteGuestPath(path: string, home: string): string {
  return path.startsWith('/') ? path : `${home}/${guestPath(path).replace(/^\.\/(?=[^/])/u, '')}`;
}

/** One `Host` block of the lab's SSH configuration. */
export interface SshConfigHost extends SshConnection {
  /** Its name first, then aliases and the fixed address. */
  readonly names: readonly string[];
  /** Forwards whichever agent the client has. */
  readonly forwardAgent?: true;
}

/**
 * Options that the generated configuration leaves to the user. ControlPath is not among them: all nodes share one
 * address, so a user's path that is based on the address would connect to the wrong node.
 * `IdentityAgent none` would disable `ssh -A`.
 */
const commandOnlyOptions: ReadonlySet<string> = new Set([
  'BatchMode',
  'ControlMaster',
  'LogLevel',
  'ForwardX11',
  'IdentityAgent',
]);

/** Overrides `Host *` settings that would break a loopback connection. OpenSSH uses the first value it reads. */
const loopbackOverrides = [
  ['ProxyCommand', 'none'],
  ['RemoteCommand', 'none'],
  ['AddressFamily', 'inet'],
  ['BindAddress', '127.0.0.1'],
  ['PubkeyAuthentication', 'yes'],
] as const;

/** Characters that some OpenSSH versions expand, unquote or treat as a glob in configured paths. */
const unsafePathCharacter = /["\\%$*?[\u0000-\u001f\u007f]/u;

/** The heading is matched in existing files, so its wording must not change. */
const headingStart = '# Written by paddock for the lab in ';
const headingEnd = ', and again by each command that changes it.';

/** Reads the lab directory from the heading of a generated configuration. Returns null for other text. */
export function labDirectoryOfSshConfig(text: string): string | null {
  const [first = ''] = text.split('\n', 1);
  if (!first.startsWith(headingStart) || !first.endsWith(headingEnd)) return null;
  return first.slice(headingStart.length, -headingEnd.length);
}

/**
 * Renders the lab's SSH configuration, with pinned host keys. Paths with special characters fail with
 * `ssh_config_path`, because older OpenSSH versions cannot escape all of them.
 */
export function renderSshConfig(
  hosts: readonly SshConfigHost[],
  files: SshFiles & { readonly home: string },
): Result<string> {
  const usable = checkSshPath(files.home);
  if (!usable.ok) return usable;
  const heading = `${headingStart}${files.home}${headingEnd}\n`;
  const quoted = { loginKey: `"${files.loginKey}"`, knownHosts: `"${files.knownHosts}"` };
  return ok([heading, ...hosts.map((host) => hostBlock(host, quoted))].join('\n'));
}

/** The name to install for a node. Its other names and its address could be those of a real server. */
export function qualifiedName(node: string, lab = 'paddock'): string {
  return `${node}.${lab}`;
}

export function withQualifiedNames(hosts: readonly SshConfigHost[], lab: string | undefined): readonly SshConfigHost[] {
  return hosts.map((host) => ({ ...host, names: host.names.slice(0, 1).map((node) => qualifiedName(node, lab)) }));
}

/** Fails if OpenSSH would expand or unquote a character of the path. */
export function checkSshPath(path: string): Result<void> {
  const [character] = unsafePathCharacter.exec(path) ?? [];
  return character === undefined ? ok(undefined) : fail(failure('ssh_config_path', { path, character }));
}

function hostBlock(host: SshConfigHost, files: SshFiles): string {
  const options = sshOptions(host, files).filter(([name]) => !commandOnlyOptions.has(name));
  const lines = [
    ['HostName', '127.0.0.1'],
    ['Port', String(host.port)],
    ['User', host.user],
    ...options,
    ['AddKeysToAgent', 'no'],
    quietKeyExchange,
    ...loopbackOverrides.filter(([name]) => options.every(([given]) => given !== name)),
  ];
  return [`Host ${host.names.join(' ')}`, ...lines.map(([name = '', value = '']) => `  ${name} ${value}`), ''].join(
    '\n',
  );
}

/** Sorts the entries, so that the output is reproducible. */
export function renderKnownHosts(entries: readonly { readonly uuid: Uuid; readonly publicKey: string }[]): string {
  return entries
    .map(({ uuid, publicKey }) => `${uuid} ${publicKey}\n`)
    .toSorted()
    .join('');
}

/** Formats one /etc/hosts line for each node. */
export function hostsLines(
  hosts: readonly { readonly name: string; readonly address: string; readonly aliases: readonly string[] }[],
): readonly string[] {
  return hosts.map(({ name, address, aliases }) => [address, name, ...aliases].join(' '));
}

/** What `--install` had to create. `--remove` deletes it again if it is otherwise empty. */
export type CreatedForInclude = 'nothing' | 'file' | 'folder';

/** These comments are stored in users' files and matched exactly, so their wording must not change. */
const markerComment = '# The next line is from paddock ssh-config --install; --remove takes both away';

const markerComments = {
  nothing: markerComment,
  file: `${markerComment} (it made this file)`,
  folder: `${markerComment} (it made this file and its folder)`,
} as const satisfies { readonly [M in CreatedForInclude]: string };

/** A fragment is a lab's generated ssh_config file, identified by its path. */
export function includeLine(fragment: string): string {
  return `Include "${fragment}"`;
}

/**
 * Prepends the Include line, so that it precedes every `Host` and `Match` block. If another lab's marker says that
 * Paddock created the file, the new marker repeats that, so that the last removal deletes the file.
 * The Include functions take Latin-1 text, which preserves the user's bytes, and keep its line endings.
 */
export function withInclude(text: string, fragment: string, missing: CreatedForInclude): string {
  const newline = /^[^\n]*\r\n/.test(text) ? '\r\n' : '\n';
  const created = firstCreated(text.split('\n').map(parseMarkerComment)) ?? missing;
  return `${markerComments[created]}${newline}${includeLine(fragment)}${newline}${text}`;
}

/** True if the fragment is included for all hosts, whether by Paddock or by the user. */
export function hasInclude(text: string, fragment: string): boolean {
  return globalSection(text.split('\n')).some((line) => isIncludeOf(line, fragment));
}

/**
 * Removes each Include of the fragment that follows a marker comment or applies to all hosts, along with its marker.
 * Any other Include belongs to the user. Returns null if there is nothing to remove.
 */
export function withoutInclude(
  text: string,
  fragment: string,
): { readonly text: string; readonly created: CreatedForInclude } | null {
  const lines = text.split(/(?<=\n)/);
  const globalLineCount = globalSection(lines).length;
  const isManaged = (row: number): boolean => row < globalLineCount || parseMarkerComment(lines[row - 1]) !== undefined;
  const managed = lines.flatMap((line, row) => (isIncludeOf(line, fragment) && isManaged(row) ? [row] : []));
  if (managed.length === 0) return null;
  const markers = managed.map((row) => parseMarkerComment(lines[row - 1]));
  const removed = new Set(managed.flatMap((row, index) => (markers[index] === undefined ? [row] : [row - 1, row])));
  return { text: lines.filter((_, row) => !removed.has(row)).join(''), created: firstCreated(markers) ?? 'nothing' };
}

/** Points the Include at a fragment's new path. Returns null if the old path is not included. */
export function withMovedInclude(
  text: string,
  { oldPath, newPath }: { readonly oldPath: string; readonly newPath: string },
): string | null {
  const rest = withoutInclude(text, oldPath);
  if (rest === null || hasInclude(text, newPath)) return rest?.text ?? null;
  return withInclude(rest.text, newPath, rest.created);
}

/** The lines before the first `Host` or `Match`, which apply to all hosts. */
function globalSection(lines: readonly string[]): readonly string[] {
  const first = lines.findIndex((line) => /^\s*(?:host|match)\b/i.test(line));
  return first === -1 ? lines : lines.slice(0, first);
}

function parseMarkerComment(line: string | undefined): CreatedForInclude | undefined {
  return (['nothing', 'file', 'folder'] as const).find((each) => markerComments[each] === line?.trim());
}

function firstCreated(markers: readonly (CreatedForInclude | undefined)[]): CreatedForInclude | undefined {
  return markers.find((each) => each !== undefined && each !== 'nothing');
}

/** Keywords are case-insensitive, and quotes are optional. */
function isIncludeOf(line: string, fragment: string): boolean {
  const [, path] = /^\s*include\s+(.*?)\s*$/i.exec(line) ?? [];
  return path === fragment || path === `"${fragment}"`;
}

/** Reduces a public key line to its type and key. */
export function withoutComment(line: string): string {
  return line.trim().split(' ').slice(0, 2).join(' ');
}

export interface LabHost {
  readonly name: string;
  readonly address: string;
  readonly aliases: readonly string[];
}
