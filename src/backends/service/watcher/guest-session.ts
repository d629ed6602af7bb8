// The watcher's SSH session, in which qemu/guest/share-events.sh runs. That script describes the requests and replies.
import { type ChildProcessWithoutNullStreams, spawn, type SpawnOptions, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { sanitizeGuestMessage } from '../../../core/guest/results.ts';
import { compactScript, guestScripts } from '../../../core/guest/scripts.ts';
import { fastShell } from '../../../core/guest/shell.ts';
import { type ControlRequest, sshArgv, sshControlArgv } from '../../../core/guest/ssh.ts';
import { escapeBytes } from '../../../core/shares/upkeep.ts';
import type { KeptShare } from '../../../core/shares/watch.ts';
import type { ForwardLogin } from '../../../ports/backend.ts';
import { prepareLogin } from '../common/login.ts';
import type { BytePath } from './tree.ts';

/** SSH's keepalive finds a dead guest sooner. This limit is for a share that hangs. */
const replyTimeoutMs = 120_000;
const controlTimeoutMs = 5_000;
const maxUnreadBytes = 1024 * 1024;
/** The programs arrive on stdin, so that a user's `pgrep -f` cannot match their text. */
const loader = 'IFS= read -r paddock_share_events && eval "$(printf %b "$paddock_share_events")"';

export interface Greeting {
  readonly bootId: string;
  /** The host's time up to which the guest has seen all edits. Null if no program in the guest watches a share. */
  readonly seenUntilMs: number | null;
}

/** One request of a batch. */
export interface Request {
  readonly share: Pick<KeptShare, 'guest' | 'isCached'>;
  readonly path: BytePath;
  /** How the guest may raise an event. Null only refreshes its cache. */
  readonly means: { readonly mayOpen: boolean; readonly mayChown: boolean } | null;
  /** The inode that the path no longer leads to. */
  readonly formerInode: number | null;
}

/** The words of the reply to `finish`. A request whose path no program watches has none. */
export type Outcomes = ReadonlyMap<Request | undefined, string | undefined>;

export interface SessionOptions {
  readonly login: ForwardLogin;
  readonly reportsListeners: boolean;
  /** Receives what the guest reports by itself: the kind, and the rest of the line. */
  readonly onEvent: (kind: string, text: string) => void;
}

/** Takes one request at a time. Each result is null if the session has ended. */
export interface GuestSession {
  greet(): Promise<Greeting | null>;
  deliver(requests: readonly Request[]): Promise<Outcomes | null>;
  /** Stores the time for the next greeting, unless it is null. */
  readClock(seenUntilMs: number | null): Promise<{ readonly guestMs: number; readonly uptimeMs: number } | null>;
  /** The result changes with the guest's mount table. */
  readMounts(): Promise<string | null>;
  /** Runs a script as root, with the functions that `readGuestPrograms` has read. Returns its output. */
  run(script: string): Promise<string | null>;
  /** Opens or closes the forwards of `-L` options. It needs no answer from the guest, and may overlap a request. */
  control(request: ControlRequest, options: readonly string[]): Promise<boolean>;
  end(): void;
  /** Resolves to the reason. */
  readonly ended: Promise<string>;
}

/** Read these once, because an upgrade of Paddock may replace them while the watcher runs. */
export function readGuestPrograms(scriptsDirectory: string): readonly string[] {
  const read = (name: string): string => readFileSync(join(scriptsDirectory, name), 'utf8');
  const functions = guestScripts['watcher-functions'].map((name) => read(`${name}.sh`)).join('');
  const scripts = [read('share-events.sh'), functions, read('report-changes.sh')];
  return [...scripts.map((script) => compactScript(script)), read('share-events.py')];
}

/** Throws if the directory of the sockets is unusable. */
export function openGuestSession(options: SessionOptions, programs: readonly string[]): GuestSession {
  const { socket } = options.login;
  // The ssh of a service that was killed keeps the node's host ports for as long as a client is connected.
  if (existsSync(socket)) spawnSync('ssh', sshControlArgv(basename(socket), 'exit'), controlOptions(socket));
  const { connection, files } = prepareLogin(options.login);
  const command = ['sudo', '-n', ...fastShell(loader)];
  const argv = sshArgv(connection, files, { command, isInternal: true, terminal: false, connectTimeoutSeconds: 15 });
  const master = options.reportsListeners ? ['-M', '-S', basename(socket)] : [];
  return new ProcessSession(spawn('ssh', [...master, ...argv], { cwd: dirname(socket) }), options, programs);
}

function controlOptions(socket: string): SpawnOptions {
  return { cwd: dirname(socket), stdio: 'ignore', timeout: controlTimeoutMs };
}

class ProcessSession implements GuestSession {
  readonly ended: Promise<string>;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #options: SessionOptions;
  readonly #programs: readonly string[];
  #onReply: (words: readonly string[]) => void = () => undefined;
  #hasEnded = false;
  #unreadBytes = 0;

  constructor(child: ChildProcessWithoutNullStreams, options: SessionOptions, programs: readonly string[]) {
    this.#child = child;
    this.#options = options;
    this.#programs = programs;
    process.once('exit', this.end);
    let stderr = '';
    child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr = (stderr + text).slice(-4096)));
    child.stdin.on('error', () => undefined);
    child.on('error', (error) => (stderr = error.message));
    child.stdout.on('data', (chunk: Buffer) => {
      this.#unreadBytes += chunk.length;
      if (this.#unreadBytes > maxUnreadBytes) this.end();
    });
    createInterface({ input: child.stdout }).on('line', (line) => {
      const [marker, ...words] = line.split(' ');
      if (marker === 'paddock-reply') this.#onReply(words);
      if (marker !== 'paddock-event') return;
      this.#unreadBytes = 0;
      options.onEvent(words[0] ?? '', ['', ...words.slice(1)].join(' '));
    });
    this.ended = new Promise((resolve) => {
      child.once('close', () => {
        this.#hasEnded = true;
        process.off('exit', this.end);
        resolve(sanitizeGuestMessage(stderr) || 'the connection was closed');
        this.#onReply([]);
      });
    });
  }

  readonly end = (): void => void this.#child.kill('SIGKILL');

  control(request: ControlRequest, options: readonly string[]): Promise<boolean> {
    const { socket } = this.#options.login;
    // A cleaner of temporary files may have deleted the socket, which only a new login creates again.
    if (!existsSync(socket)) this.end();
    const argv = [...options, ...sshControlArgv(basename(socket), request)];
    const ssh = spawn('ssh', argv, controlOptions(socket));
    return once(ssh, 'exit').then(
      () => ssh.exitCode === 0,
      () => false,
    );
  }

  async greet(): Promise<Greeting | null> {
    const { login, reportsListeners } = this.#options;
    const reply = await this.#ask([...this.#programs.map(escapeText), `hello ${reportsListeners ? login.user : ''}`]);
    if (reply === null) return null;
    const [bootId = '', uptimeSeconds, isWatched, storedMs] = reply;
    const seenUntilMs = Number(storedMs) || Date.now() - Number(uptimeSeconds) * 1000;
    return { bootId, seenUntilMs: isWatched === 'yes' ? seenUntilMs : null };
  }

  async deliver(requests: readonly Request[]): Promise<Outcomes | null> {
    const lines: string[] = [];
    // A program that wakes for one file may read the others, so all refreshes come first.
    for (const verb of ['refresh', 'raise'] as const) {
      let root = '';
      for (const [index, { share, path, means, formerInode }] of requests.entries()) {
        if (share.guest !== root) lines.push(`root ${escapeText(share.guest)}`);
        root = share.guest;
        const name = escapeBytes(path);
        if (verb === 'refresh' && share.isCached) lines.push(`refresh ${name}`);
        if (verb === 'raise' && means !== null)
          lines.push(`raise ${index} ${Number(means.mayOpen)} ${Number(means.mayChown)} ${name}`);
        if (verb === 'raise' && formerInode !== null) lines.push(`replaced ${formerInode} ${name}`);
      }
    }
    const words = await this.#ask([...lines, 'finish']);
    return words && new Map(words.map((word) => [requests[Number.parseInt(word, 10)], word.split(':')[1]]));
  }

  async readClock(seenUntilMs: number | null): ReturnType<GuestSession['readClock']> {
    const reply = await this.#ask([`time ${seenUntilMs ?? ''}`]);
    return reply && { guestMs: Number(reply[0]), uptimeMs: Number(reply[1]) * 1000 };
  }

  async readMounts(): Promise<string | null> {
    return (await this.#ask(['mounts']))?.join(' ') ?? null;
  }

  async run(script: string): Promise<string | null> {
    return (await this.#ask([`run ${escapeText(script)}`]))?.join(' ') ?? null;
  }

  /** The last line must be the only one that has a reply. */
  async #ask(lines: readonly string[]): Promise<readonly string[] | null> {
    const timer = setTimeout(this.end, replyTimeoutMs);
    const reply = await new Promise<readonly string[]>((resolve) => {
      this.#onReply = resolve;
      if (this.#hasEnded) resolve([]);
      else this.#child.stdin.write(`${lines.join('\n')}\n`);
    });
    clearTimeout(timer);
    this.#unreadBytes = 0;
    return this.#hasEnded ? null : reply;
  }
}

function escapeText(text: string): string {
  return escapeBytes(Buffer.from(text).toString('latin1'));
}
