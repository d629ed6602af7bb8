// Detects guest changes that only a new login picks up, so that a reused connection behaves like a new one.

/** These files shape a session: accounts, groups, limits, the login environment and the SSH server's options. */
const sessionFiles = [
  '/etc/passwd',
  '/etc/group',
  '/etc/shadow',
  '/etc/environment',
  '/etc/default/locale',
  '/etc/security/limits.conf',
  '/etc/security/limits.d',
  '/etc/ssh/sshd_config',
];

/** Guest setup changes these files when it installs keys. Relative paths are in the user's home. */
const accessFiles = [
  '/etc/ssh/ssh_host_ed25519_key',
  '/etc/dropbear/host_key',
  '/run/sshd.pid',
  '/run/dropbear.pid',
  '.ssh/authorized_keys',
];

const marker = 'paddock: login files';
const ls = `ls -niL --full-time ${[...sessionFiles, ...accessFiles].join(' ')} 2>/dev/null`;
const list = `LC_ALL=C exec ${ls}`;

/** Shell text that lists the inode, size and time of each login file, and ends the shell. */
export const listLoginFiles = `echo '${marker}'; ${list}`;

/** The guest command that runs a shell script and then lists the login files. */
export function withLoginFiles(script: string): readonly string[] {
  return ['sh', '-c', `${script}; ${listLoginFiles}`];
}

/** Splits the output of `withLoginFiles`. Returns null if the script exited early. */
export function splitLoginFiles(stdout: string): { readonly output: string; readonly listing: string } | null {
  const [output = '', listing] = stdout.split(`${marker}\n`);
  return listing === undefined ? null : { output, listing };
}

/**
 * Text for the login shell that lists the login files, and exits unless it then reads a line. The command follows on its
 * own line, so that the shell still executes it without a fork.
 */
export const loginGate = `echo '${marker}'; LC_ALL=C ${ls}; echo '${marker}'; read paddock_gate || exit\n`;

/** Splits the output of `loginGate` from that of the start-up files. Returns null until the listing is complete. */
export function splitLoginGate(stdout: string): ReturnType<typeof splitLoginFiles> {
  const [before = '', listing = '', after] = stdout.split(`${marker}\n`);
  return after === undefined ? null : { output: before + after, listing };
}

/** Shell text that runs a script, and then prints the login files as they were before it and as they are after it. */
export function betweenListings(script: string): string {
  return `before=$(${list}); ${script}; printf '%s\\n' '${marker}' "$before" '${marker}'; ${list}`;
}

/**
 * Splits the output of `betweenListings`. The listing is the later one. It is null if the script exited early, or if a
 * new login would now give a different session, for example because user data has added a group.
 */
export function splitListings(stdout: string): { readonly output: string; readonly listing: string | null } {
  const [output = '', before = '', after = ''] = stdout.split(`${marker}\n`);
  return { output, listing: after !== '' && sessionPart(before) === sessionPart(after) ? after : null };
}

/** Ignores the padding, because `ls` aligns its columns over all files. */
function sessionPart(listing: string): string {
  const lines = listing.split('\n').filter((line) => !accessFiles.some((file) => line.endsWith(` ${file}`)));
  return lines.join(' ').replaceAll(/ +/gu, ' ').trim();
}
