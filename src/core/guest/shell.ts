// Starts Paddock's own shell scripts in a guest.

/** The probe also covers a guest that forbids the system call. */
const launcher = [
  'paddock_script=$1',
  'shift',
  'linux64 -R true 2>/dev/null && exec linux64 -R sh -c "FIXED_ADDRESSES=yes; $paddock_script" paddock "$@"',
  'eval "$paddock_script"',
].join('; ');

/**
 * The command that runs a script without address space randomization, if the guest allows that. TCG translates a
 * program and its libraries again for each new address, which takes 55 of the 63 ms that Debian needs to start `cat`.
 * A script that starts a user's code must turn randomization on again: it does so with `linux64` if `$FIXED_ADDRESSES`
 * is set. sudo turns it on by itself.
 */
export function fastShell(script: string, args: readonly string[] = []): readonly string[] {
  return ['sh', '-c', launcher, 'paddock', script, ...args];
}
