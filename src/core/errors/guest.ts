// Errors from SSH connections, guest scripts, file copies and the user's SSH configuration.
import type { FailureTexts } from './classes.ts';
import { formatSeconds } from './hints.ts';

export interface GuestFailures {
  /** `waitedMs` is null if the login failed without a timeout. */
  guest_not_ready: {
    readonly node: string;
    readonly waitedMs: number | null;
    readonly lastError: string;
    /** The kernel's reason, if the guest halted in a panic. */
    readonly panic?: string;
  };
  guest_script_refused: { readonly node: string; readonly script: string; readonly detail: string };
  guest_script_late: { readonly node: string; readonly script: string; readonly timeoutMs: number };
  /** The script ended without a result. It can be retried if the connection dropped, for example in a reboot. */
  guest_script_cut_off: {
    readonly node: string;
    readonly script: string;
    readonly detail: string;
    readonly connectionLost: boolean;
  };
  /** The spec hash that the guest reports differs from the expected hash. */
  guest_spec_unexplained: { readonly node: string; readonly guest: string; readonly wanted: string };
  /** `differs` is the identifier that did not match. */
  guest_identity: { readonly node: string; readonly detail: string; readonly differs: 'host key' | 'instance id' };
  /** `limit` comes from ssh or from the guest's SSH server. */
  command_too_long: { readonly node: string; readonly bytes: number; readonly limit: number };
  copy_failed: { readonly node: string; readonly exitStatus: number; readonly output: string };
  /** A host path from the command line. `problem` follows the path in the message. */
  path_unusable: { readonly path: string; readonly problem: string };
  path_in_home: { readonly path: string; readonly home: string };
  path_above_home: { readonly path: string; readonly home: string };
  script_unreadable: { readonly path: string; readonly problem: string };
  exec_failed: { readonly node: string; readonly exitStatus: number };
  script_failed: { readonly node: string; readonly exitStatus: number };
  script_timed_out: { readonly node: string; readonly seconds: number };
  /** Paddock cannot edit the user's SSH configuration, so the user has to add or remove `line`. */
  ssh_config_left_alone: {
    readonly path: string;
    readonly why: string;
    readonly line: string;
    readonly todo: 'add' | 'remove';
  };
  ssh_config_path: { readonly path: string; readonly character: string };
}

/** The guest has probably regenerated its host key, so a retry does not help. */
const hostKeyAdvice =
  '. If the key was changed in the guest, restart a local-mini node to restore it. For other images, recreate the node, which erases the root disk and non-persistent data disks';
const instanceIdAdvice = '. Check whether its disk was replaced, or whether another VM uses its SSH port';

export const guestTexts = {
  guest_not_ready: {
    class: 'runtime',
    left: 'known',
    message: (f) =>
      f.panic === undefined
        ? `node ${f.node}: did not answer over ssh${f.waitedMs === null ? '' : ` within ${formatSeconds(f.waitedMs)}`} (${f.lastError})`
        : `node ${f.node}: the guest halted with a kernel panic (${f.panic})`,
    next: (f) => [['logs', f.node], ...(f.panic === undefined ? [] : [['stop', '--force', f.node]])],
  },
  guest_script_refused: {
    class: 'runtime',
    left: 'nothing',
    message: (f) => `node ${f.node}: the guest did not run ${f.script} (${f.detail})`,
  },
  guest_script_late: {
    class: 'runtime',
    left: 'known',
    message: (f) => `node ${f.node}: ${f.script} timed out in the guest after ${formatSeconds(f.timeoutMs)}`,
  },
  guest_script_cut_off: {
    class: 'runtime',
    left: 'unknown',
    message: (f) => `node ${f.node}: the result of ${f.script} in the guest is unknown (${f.detail})`,
  },
  guest_spec_unexplained: {
    class: 'integrity',
    left: 'nothing',
    message: (f) =>
      `node ${f.node}: its guest was set up for another configuration (spec ${f.guest.slice(0, 12)}, expected ${f.wanted.slice(0, 12)}). Restore the matching disk, or recreate the node, which erases the root disk and non-persistent data disks`,
    next: (f) => [['recreate', f.node]],
  },
  guest_identity: {
    class: 'integrity',
    left: 'nothing',
    message: (f) => `node ${f.node}: ${f.detail}${f.differs === 'host key' ? hostKeyAdvice : instanceIdAdvice}`,
  },
  command_too_long: {
    class: 'usage',
    left: 'nothing',
    message: (f) =>
      `node ${f.node}: the quoted command is ${String(f.bytes)} bytes, but the limit is ${String(f.limit)}. Send long input on stdin, or copy it to the guest as a file`,
  },
  path_unusable: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `host path ${f.path}: ${f.problem}`,
  },
  path_in_home: {
    class: 'usage',
    left: 'nothing',
    message: (f) =>
      `${f.path}: is inside the lab directory ${f.home}, which is reserved for Paddock's files. Choose a path outside it`,
  },
  path_above_home: {
    class: 'usage',
    left: 'nothing',
    message: (f) =>
      `${f.path}: contains the lab directory ${f.home}, so the copy could overwrite the state or a disk. Choose a new directory`,
  },
  copy_failed: {
    class: 'runtime',
    left: 'known',
    message: (f) =>
      `node ${f.node}: the copy failed with exit status ${String(f.exitStatus)}: ${f.output}${/not a regular file|Download of file/.test(f.output) ? `. To copy directory symlinks or dangling symlinks, use: paddock exec ${f.node} -- tar -c -C SOURCE . | tar -x -C DESTINATION` : ''}`,
  },
  script_unreadable: {
    class: 'usage',
    left: 'nothing',
    message: (f) => `cannot run script ${f.path}: ${f.problem}`,
  },
  exec_failed: {
    class: 'runtime',
    left: 'known',
    message: (f) => `node ${f.node}: the command failed with exit status ${String(f.exitStatus)}`,
  },
  script_failed: {
    class: 'runtime',
    left: 'known',
    message: (f) =>
      `node ${f.node}: the script failed with exit status ${String(f.exitStatus)}${f.exitStatus === 255 ? ', or ssh did not reach the guest' : ''}`,
  },
  script_timed_out: {
    class: 'runtime',
    left: 'known',
    message: (f) => `node ${f.node}: the script timed out after ${String(f.seconds)} s and was terminated`,
  },
  ssh_config_left_alone: {
    class: 'conflict',
    left: 'nothing',
    message: (f) =>
      `${f.path}: ${f.why}, so it was not edited. ${f.todo === 'add' ? 'Add this line at the top' : 'Remove this line'}: ${f.line}`,
  },
  ssh_config_path: {
    class: 'usage',
    left: 'nothing',
    message: (f) =>
      `${f.path}: an OpenSSH configuration cannot contain a path with ${JSON.stringify(f.character)}. Connect with paddock ssh`,
  },
} satisfies FailureTexts<GuestFailures>;
