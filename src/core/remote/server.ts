// The name of a server, and the arguments with which the user's OpenSSH reaches it.
import { lastLine } from '../base/text.ts';
import { failure, type Failure, ok, type Result, usageError } from '../errors/result.ts';

/** A server and the control socket of the connection that commands share. The socket's path needs no quoting. */
export interface ServerRoute {
  readonly server: string;
  readonly socket: string;
}

/** No part can start with a hyphen or contain a character that a shell or OpenSSH expands. */
const serverPattern =
  /^(?:ssh:\/\/)?(?:(?<user>\w[\w.@+-]*)@)?(?:(?<name>\w[\w.+-]*)|\[(?<bracketed>[\da-fA-F:.]+)\]|(?<bare>[\da-fA-F]*:[\da-fA-F]*:[\da-fA-F:.]*$))(?::(?<port>\d{1,5}))?\/?$/u;

/** Accepts `[ssh://][USER@]HOST[:PORT]`, where HOST may be an alias of the SSH configuration. Drops `ssh://`. */
export function parseServer(text: string, origin: string): Result<string> {
  const parts = splitServer(text);
  if (parts === null) {
    const problem = `${origin} ${JSON.stringify(text)}: expected [USER@]HOST[:PORT], or a Host of your SSH configuration`;
    return usageError(problem);
  }
  const { user, host, port } = parts;
  return ok(
    `${user === null ? '' : `${user}@`}${host.includes(':') ? `[${host}]` : host}${port === null ? '' : `:${port}`}`,
  );
}

function splitServer(text: string): { user: string | null; host: string; port: number | null } | null {
  const { user = null, name, bracketed, bare, port } = serverPattern.exec(text)?.groups ?? {};
  const host = name ?? bracketed ?? bare;
  if (host === undefined || (port !== undefined && (Number(port) < 1 || Number(port) > 65_535))) return null;
  return { user, host, port: port === undefined ? null : Number(port) };
}

/** The name that OpenSSH looks up in its configuration. */
export function hostOf(server: string): string {
  return splitServer(server)?.host ?? server;
}

function destination(server: string): readonly string[] {
  const parts = splitServer(server);
  if (parts === null) throw new Error(`${server} is not a parsed server name`);
  const { user, host, port } = parts;
  return [...(user === null ? [] : ['-l', user]), ...(port === null ? [] : ['-p', String(port)]), '--', host];
}

/** Limits every wait, and disables the settings of a `Host` block that are meant for an interactive login. */
const sessionOptions = [
  'ConnectTimeout=30',
  'ServerAliveInterval=10',
  'ServerAliveCountMax=3',
  'ClearAllForwardings=yes',
  'RemoteCommand=none',
  'PermitLocalCommand=no',
];

const connectionOptions = {
  /** Logs in unless the shared connection is open, and leaves it open. */
  open: ['ControlMaster=auto', 'ControlPersist=10m'],
  /** Fails at once without the shared connection. */
  reuse: ['ControlMaster=no', 'ProxyCommand=false'],
  /** Logs in by itself if the shared connection has reached the server's limit of sessions. */
  any: ['ControlMaster=no'],
} as const;

export type ConnectionUse = keyof typeof connectionOptions;

/** `script` must be one line without single quotes, backslashes or `!`, so that every login shell passes it to sh. */
export function serverSessionArgv(
  { server, socket }: ServerRoute,
  use: ConnectionUse,
  script: string,
): readonly string[] {
  const options = [...connectionOptions[use], ...sessionOptions].flatMap((option) => ['-o', option]);
  return ['-T', '-a', '-x', '-S', socket, ...options, ...destination(server), `sh -c '${script}'`];
}

/** Keeps later commands from using the shared connection, which ends with its last session. */
export function retireConnectionArgv({ socket }: ServerRoute): readonly string[] {
  return ['-F', 'none', '-S', socket, '-O', 'stop', 'server'];
}

/** Connects standard input and output to an IPv4 address as the server sees it. */
export function streamArgv({ server, socket }: ServerRoute, address: string, port: number): readonly string[] {
  const options = ['ControlMaster=no', 'ConnectTimeout=30', 'PermitLocalCommand=no'].flatMap((option) => [
    '-o',
    option,
  ]);
  return ['-S', socket, ...options, '-W', `${address}:${port}`, ...destination(server)];
}

/** The value of `ProxyCommand` that leads to a port on the server's loopback interface. */
export function proxyCommand(route: ServerRoute, port: number): string {
  return ['ssh', ...streamArgv(route, '127.0.0.1', port)].join(' ');
}

/** Explains why ssh exited with its own error status. */
export function classifyLoginFailure(server: string, stderr: string): Failure {
  const lines = stderr.split('\n').map((line) => line.trim());
  const hasChanged = lines.some((line) => /REMOTE HOST IDENTIFICATION HAS CHANGED|REVOKED HOST KEY/u.test(line));
  if (lines.includes('Host key verification failed.')) return failure('remote_host_key', { server, hasChanged });
  const refusal = lines.find((line) => /Permission denied \(|Too many authentication failures/u.test(line));
  if (refusal !== undefined) return failure('remote_login_refused', { server, detail: withoutPeriod(refusal) });
  return failure('remote_unreachable', { server, detail: lastMessage(stderr) ?? 'ssh gave no reason' });
}

/** The last line, without its period so that it fits into another message. */
export function lastMessage(output: string): string | null {
  const line = lastLine(output);
  return line === '' ? null : withoutPeriod(line);
}

function withoutPeriod(line: string): string {
  return line.replace(/\.$/u, '');
}
