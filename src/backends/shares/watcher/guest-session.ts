// The watcher's SSH session, in which qemu/guest/share-events.sh runs. That script describes the requests and replies.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { createInterface } from 'node:readline';
import { sanitizeGuestMessage } from '../../../core/guest/results.ts';
import { compactScript } from '../../../core/guest/scripts.ts';
import { rootUpkeepScript, type UpkeepTask } from '../../../core/shares/upkeep.ts';
import { fastShell } from '../../../core/guest/shell.ts';
import { sshArgv } from '../../../core/guest/ssh.ts';
import { labPaths } from '../../../core/state/paths.ts';
import type { ForwardLogin } from '../../../ports/backend.ts';

/** SSH's keepalive finds a dead guest sooner. This limit is for a share that hangs. */
const replyTimeoutMs = 120_000;
const maxUnreadBytes = 1024 * 1024;
/** The programs arrive on stdin, so that a user's `pgrep -f` cannot match their text. */
const loader = 'IFS= read -r paddock_share_events && eval "$(printf %b "$paddock_share_events")"';

export interface Greeting {
  readonly bootId: string;
  /** The host's time up to which the guest has seen all edits. Null if no program in the guest watches a share. */
  readonly seenUntilMs: number | null;
}

/** One request of a batch. Paths are relative to `root`. */
export interface Request {
  readonly root: string;
  readonly path: Buffer;
  /** The guest raises an event if it sees this modification time. Null only refreshes its cache. */
  readonly mtimeNs: bigint | null;
  /** The inode that the path no longer leads to. */
  readonly formerInode: number | null;
}

export interface GuestSession {
  /** Null if the login has failed. */
  greet(): Promise<Greeting | null>;
  /** Returns the requests that raised no event although they should have. Null if the session has ended. */
  deliver(requests: readonly Request[]): Promise<ReadonlySet<Request> | null>;
  /** Stores the time for the next greeting, unless it is null. Returns the guest's time, or null if the session has ended. */
  readClock(seenUntilMs: number | null): Promise<number | null>;
  stepClock(deltaMs: number): Promise<void>;
  /** Returns true if the guest has done every task. */
  runUpkeep(tasks: readonly UpkeepTask[]): Promise<boolean>;
  /** Resolves to the reason. */
  readonly ended: Promise<string>;
}

interface GuestPrograms {
  readonly server: readonly string[];
  readonly upkeep: string;
}

/** Read these once, because an upgrade of Paddock may replace them while the watcher runs. */
export function readGuestPrograms(scriptsDirectory: string): GuestPrograms {
  const read = (name: string): string => readFileSync(join(scriptsDirectory, name), 'utf8');
  return { server: [compactScript(read('share-events.sh')), read('share-events.py')], upkeep: read('share-upkeep.sh') };
}

export function openGuestSession(login: ForwardLogin, programs: GuestPrograms): GuestSession {
  const files = { loginKey: basename(labPaths.loginKey), knownHosts: basename(labPaths.knownHosts) };
  const command = ['sudo', '-n', ...fastShell(loader)];
  const argv = sshArgv(login, files, { command, isInternal: true, terminal: false, connectTimeoutSeconds: 15 });
  const ssh = spawn('ssh', argv, { cwd: login.keysDirectory });
  const end = (): void => void ssh.kill('SIGKILL');
  process.once('exit', end);
  const session = new ProcessSession(ssh, programs, login.user);
  void session.ended.then(() => process.off('exit', end));
  return session;
}

class ProcessSession implements GuestSession {
  readonly ended: Promise<string>;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #programs: GuestPrograms;
  readonly #user: string;
  #onReply: (words: readonly string[]) => void = () => undefined;
  #hasEnded = false;
  #unreadBytes = 0;

  constructor(child: ChildProcessWithoutNullStreams, programs: GuestPrograms, user: string) {
    this.#child = child;
    this.#programs = programs;
    this.#user = user;
    let stderr = '';
    child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr = (stderr + text).slice(-4096)));
    child.stdin.on('error', () => undefined);
    child.on('error', (error) => (stderr = error.message));
    child.stdout.on('data', (chunk: Buffer) => {
      this.#unreadBytes += chunk.length;
      if (this.#unreadBytes > maxUnreadBytes) child.kill('SIGKILL');
    });
    createInterface({ input: child.stdout }).on('line', (line) => {
      const [marker, ...words] = line.split(' ');
      if (marker === 'paddock-reply') this.#onReply(words);
    });
    this.ended = new Promise((resolve) => {
      child.once('close', () => {
        this.#hasEnded = true;
        resolve(sanitizeGuestMessage(stderr) || 'the connection was closed');
        this.#onReply([]);
      });
    });
  }

  async greet(): Promise<Greeting | null> {
    const reply = await this.#ask([...this.#programs.server.map((text) => escapeBytes(Buffer.from(text))), 'hello']);
    if (reply === null) return null;
    const [bootId = '', uptimeSeconds, isWatched, storedMs] = reply;
    const seenUntilMs = Number(storedMs) || Date.now() - Number(uptimeSeconds) * 1000;
    return { bootId, seenUntilMs: isWatched === 'yes' ? seenUntilMs : null };
  }

  async deliver(requests: readonly Request[]): Promise<ReadonlySet<Request> | null> {
    const lines: string[] = [];
    // A program that wakes for one file may read the others, so all refreshes come first.
    for (const verb of ['refresh', 'raise'] as const) {
      let currentRoot = '';
      for (const [index, { root, path, mtimeNs, formerInode }] of requests.entries()) {
        if (root !== currentRoot) lines.push(`root ${escapeBytes(Buffer.from(root))}`);
        currentRoot = root;
        const name = escapeBytes(path);
        if (verb === 'refresh') lines.push(`refresh ${name}`);
        if (verb === 'raise' && mtimeNs !== null) lines.push(`raise ${index} ${formatTime(mtimeNs)} ${name}`);
        if (verb === 'raise' && formerInode !== null) lines.push(`replaced ${formerInode} ${name}`);
      }
    }
    const missed = await this.#ask([...lines, 'finish']);
    return missed && new Set(missed.flatMap((index) => requests[Number.parseInt(index, 10)] ?? []));
  }

  async readClock(seenUntilMs: number | null): Promise<number | null> {
    const reply = await this.#ask([`time ${seenUntilMs ?? ''}`]);
    return reply && Number.parseInt(reply[0] ?? '', 10);
  }

  async stepClock(deltaMs: number): Promise<void> {
    await this.#ask([`step ${Math.round(deltaMs)}`]);
  }

  async runUpkeep(tasks: readonly UpkeepTask[]): Promise<boolean> {
    const script = rootUpkeepScript(this.#programs.upkeep, this.#user, tasks);
    return (await this.#ask([`run ${escapeBytes(Buffer.from(script))}`]))?.[0] === '0';
  }

  /** The last line must be the only one that has a reply. */
  async #ask(lines: readonly string[]): Promise<readonly string[] | null> {
    const timer = setTimeout(() => this.#child.kill('SIGKILL'), replyTimeoutMs);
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

/** Leaves printable ASCII, and writes any other byte as `printf %b` reads it. */
function escapeBytes(bytes: Buffer): string {
  const octal = (character: string): string => `\\0${character.charCodeAt(0).toString(8).padStart(3, '0')}`;
  return bytes.toString('latin1').replaceAll(/[^ -[\]-~]/gu, octal);
}

/** Seconds with nine decimals. Before 1970, the fraction still counts forward, as it does in a timespec. */
function formatTime(timeNs: bigint): string {
  const second = 1_000_000_000n;
  const fraction = ((timeNs % second) + second) % second;
  return `${(timeNs - fraction) / second}.${String(fraction).padStart(9, '0')}`;
}
