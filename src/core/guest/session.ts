// The OpenSSH conventions of `paddock ssh`: shell command lines and forwarding.
import { agentArgv, type SshConnection } from './ssh.ts';

/** The exit status of a shell that has not found a command. */
export const notFoundStatus = 127;
/** The exit status after SIGILL. */
const illegalInstructionStatus = 132;

/** Names the setting that may prevent a command's exit status. */
export function exitHint(
  status: number,
  guest: { readonly login?: unknown; readonly isOnAppleSilicon?: true },
): string | null {
  if (status === notFoundStatus && guest.login === undefined)
    return "note: to find the programs that the shell's start-up files add, set vm_login_shell: true in the manifest and run up";
  if (status === illegalInstructionStatus && guest.isOnAppleSilicon)
    return 'note: on an M4 or later, SME can cause an illegal instruction. To disable SME, boot the guest with the kernel argument arm64.nosme';
  return null;
}

/** Each forward is in the syntax of the OpenSSH option. */
export interface Forwarding {
  readonly forwardAgent: boolean;
  readonly local: readonly string[];
  readonly remote: readonly string[];
  readonly dynamic: readonly string[];
  /** Runs no command or shell, like `ssh -N`. */
  readonly forwardOnly: boolean;
}

/**
 * Sends a command through the login shell if its first word has shell syntax, as in `uname -a | wc`. If the first word
 * names a program, argument boundaries are preserved. Only the guest can tell whether `/opt/my tool` is a program.
 */
export function shellCommand(argv: readonly string[]): readonly string[] {
  const [first] = argv;
  if (first === undefined || /^[\w./:+[-]*$/u.test(first)) return argv;
  const script = 'command -v -- "$1" >/dev/null 2>&1 && exec "$@"; exec "${SHELL:-sh}" -c "$*"';
  return ['sh', '-c', script, 'sh', ...argv];
}

/** Arguments for ssh. They must precede the default options, because OpenSSH uses the first value of each option. */
export function forwardingArgv({ forwardAgent, local, remote, dynamic, forwardOnly }: Forwarding): readonly string[] {
  const forwards = [
    ...local.flatMap((forward) => ['-L', forward]),
    ...remote.flatMap((forward) => ['-R', forward]),
    ...dynamic.flatMap((forward) => ['-D', forward]),
  ];
  return [
    ...(forwardAgent ? agentArgv : []),
    ...(forwards.length === 0 ? [] : ['-o', 'ExitOnForwardFailure=yes', ...forwards]),
    ...(forwardOnly ? ['-N'] : []),
  ];
}

/** The options that let the guest connect to something outside it. */
export function outwardOptions(forwarding: Forwarding | undefined, { agent }: SshConnection): readonly ('-A' | '-R')[] {
  const options: ('-A' | '-R')[] = [];
  if (forwarding?.forwardAgent === true || agent !== undefined) options.push('-A');
  if (forwarding !== undefined && forwarding.remote.length > 0) options.push('-R');
  return options;
}
