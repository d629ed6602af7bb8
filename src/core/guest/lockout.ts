// Recognizes the changes to a guest that lock Paddock out, by the output of ssh, the login shell and sudo.
import { oneLine } from '../base/text.ts';

export type LockoutCause =
  | 'login_key'
  | 'host_key'
  | 'closed_port'
  | 'filtered_port'
  | 'login_shell'
  | 'expired_account'
  | 'sudo_rule'
  | 'sudo_terminal';

export interface Lockout {
  readonly cause: LockoutCause;
  readonly user: string;
  /** The line that shows the cause. */
  readonly detail: string;
  /** A connection from before the change still works, and `exec` falls back to it. */
  readonly hasOpenConnection?: boolean;
  /** A booting guest gives the same answer, and no evidence has ruled that out. */
  readonly mayBeBooting?: boolean;
  /** The way to run a repair as root. Absent until the guest has been examined. */
  readonly access?: 'root_console' | 'connection' | 'serial_console';
  /** Absent if Paddock has not looked inside the guest. */
  readonly findings?: readonly LockoutFinding[];
}

const findingKinds = [
  'missing_key',
  'key_mode',
  'allow_users',
  'allow_groups',
  'moved_port',
  'stopped_server',
  'ufw',
  'firewalld',
  'iptables',
  'nftables',
  'disk_errors',
] as const;

export interface LockoutFinding {
  readonly kind: (typeof findingKinds)[number];
  /** The port, unit or names that the repair needs. None of them needs quotes in a shell. */
  readonly words: readonly string[];
}

/** Adds the output of find-lockout.sh. Returns null if the script did not finish. */
export function withFindings(lockout: Lockout, output: string): Lockout | null {
  const lines = output.split('\n');
  if (!lines.includes('examined')) return null;
  if (lockout.mayBeBooting === true && lines.includes('booting')) return lockout;
  const findings: LockoutFinding[] = [];
  for (const [line] of output.matchAll(/^found(?: \w[\w./-]{0,63}){1,5}$/gmu)) {
    const [, name, ...words] = line.split(' ');
    const kind = findingKinds.find((each) => each === name);
    if (kind !== undefined) findings.push({ kind, words });
  }
  // The connection closes after ten idle minutes, so the console is preferred.
  return {
    ...lockout,
    findings,
    mayBeBooting: false,
    access: lines.includes('console') ? 'root_console' : 'connection',
  };
}

const maxDetailLength = 200;

type Patterns = readonly (readonly [RegExp, LockoutCause])[];

/** A timeout is missing, because ssh cannot tell a filtered port from a slow server. */
const loginPatterns: Patterns = [
  [/^Host key for \S+ has changed|no matching host key type found/u, 'host_key'],
  [/^This account is currently not available/u, 'login_shell'],
  [/^Password change required|^Your account has expired/u, 'expired_account'],
  [/Permission denied \([\w,@.-]*\)\.$/u, 'login_key'],
  // QEMU accepts every connection, and closes it when the guest refuses.
  [
    /^(?:kex|ssh)_exchange_identification: .*Connection (?:closed|reset)|^Connection (?:closed|reset) by /u,
    'closed_port',
  ],
];

/** The guest asks for patience, or the fault is in the host's key file. */
const otherCausePattern = /System is (?:booting up|going down)|^Load key "|^no such identity: /mu;

/** For sudo and sudo-rs. */
const sudoPatterns: Patterns = [
  [/^sudo: .*must have a tty/u, 'sudo_terminal'],
  [/^sudo: .*(?:[Aa]ccount|password) (?:is |has )?expired/u, 'expired_account'],
  [/^sudo(?:-rs)?: (?:a password is required|interactive authentication is required|I'm sorry )/u, 'sudo_rule'],
  [
    /^\S+ is not (?:in the sudoers file|allowed to run sudo)|^Sorry, user \S+ (?:is not allowed|may not run)/u,
    'sudo_rule',
  ],
];

/** `output` is that of a session that failed before its command started. */
export function readLoginRefusal(user: string, output: string): Lockout | undefined {
  const lockout = match(loginPatterns, user, output);
  const mayBeBooting = lockout?.cause === 'login_key' || lockout?.cause === 'closed_port';
  if (!mayBeBooting) return lockout;
  return otherCausePattern.test(output) ? undefined : { ...lockout, mayBeBooting };
}

/** `output` must not include that of a user's command, which can run sudo itself. */
export function readSudoRefusal(user: string, output: string): Lockout | undefined {
  return match(sudoPatterns, user, output);
}

/** Logins still work after these causes. */
export function isFirewalled({ findings = [] }: Lockout): boolean {
  return findings.some(({ kind }) => ['ufw', 'firewalld', 'iptables', 'nftables'].includes(kind));
}

export function isSudoRefusal({ cause }: Lockout): boolean {
  return cause === 'sudo_rule' || cause === 'sudo_terminal';
}

/** Returns the first lock-out that a failure or a warning names. */
export function lockoutOf(
  problems: readonly { readonly reason: string; readonly lockout?: Lockout | undefined }[],
): Lockout | undefined {
  return problems.find(({ lockout }) => lockout !== undefined)?.lockout;
}

function match(patterns: Patterns, user: string, output: string): Lockout | undefined {
  const lines = output.split('\n').map((line) => line.trim());
  for (const [pattern, cause] of patterns) {
    const line = lines.find((each) => pattern.test(each));
    if (line !== undefined) return { cause, user, detail: oneLine(line).slice(0, maxDetailLength) };
  }
  return undefined;
}
