// Errors about shared directories and their servers.
import type { NodeName } from '../base/primitives.ts';
import { type CommandFormatter, defineError, type NextCommand } from './classes.ts';

const appArmorRemedy =
  '. AppArmor restricts user namespaces on this host (kernel.apparmor_restrict_unprivileged_userns is 1). Use virtiofsd 1.13 or newer with an AppArmor profile that allows userns, or set that sysctl to 0';

/** `host` means that the node has fallen back to 9p. */
export type WorkdirRepair = 'restart' | 'host' | 'guest';

const workdirRepairs: Record<WorkdirRepair, (node: NodeName, run: CommandFormatter) => string> = {
  restart: () => '',
  host: (node, run) =>
    `. The node uses 9p because virtiofs was unavailable. Fix the host as doctor says and run ${run(['restart', node])}, or remove workdir from the share`,
  guest: (node, run) =>
    `. Fix the cause in the guest, where ${run(['console', node, '--root'])} opens a shell, or change the share in the manifest`,
};

export const shareTexts = {
  /** `problem` says why virtiofsd cannot run in a user namespace. `appArmor` means that AppArmor restricts them. */
  share_needs_root: defineError<{ server: string; problem: string; appArmor?: boolean }>({
    class: 'capability',
    message: (f) =>
      `vm_shares: ${f.server} needs a user namespace to map IDs, but none is available: ${f.problem}${f.appArmor === true ? appArmorRemedy : ''}`,
    explanation:
      "Without root, virtiofsd before version 1.13 needs user namespaces and subordinate IDs (usermod --add-subuids and --add-subgids) to map IDs. QEMU 7's cannot run without user namespaces, which AppArmor can deny on Ubuntu.",
  }),
  /** `lacksHelper` means that newuidmap is missing. */
  share_no_sandbox: defineError<{ server: string; appArmor: boolean; lacksHelper?: boolean }>({
    class: 'capability',
    isWarning: true,
    message({ server, appArmor, lacksHelper = false }, run) {
      const risk = 'It has all of your rights, so share directories only with guests that you trust';
      return lacksHelper
        ? `${server} runs without its sandbox, because newuidmap is not installed. ${risk}. To install newuidmap, run ${run(['setup'])}`
        : `${server} runs without its sandbox, because this host denies it a user namespace. ${risk}${appArmor ? appArmorRemedy : ''}`;
    },
    explanation:
      'User namespaces are denied or newuidmap is missing, so virtiofsd runs without its sandbox. Shares work, but a hostile guest kernel could reach your other files.',
    commands: ['doctor'],
  }),
  /** `guest` is the mount point of a read-only share. */
  share_readonly_unsupported: defineError<{ server: string; guest: string }>({
    class: 'capability',
    message: (f) =>
      `${f.server} cannot keep the share ${f.guest} read-only on this host. Set readonly: false, or use virtiofsd 1.13 or newer`,
    explanation:
      'Before version 1.13, virtiofsd needs a user namespace and subordinate IDs to enforce a read-only share. Paddock uses 9p instead if it can.',
    commands: ['doctor'],
  }),
  share_needs_9p: defineError<{ image: string }>({
    class: 'capability',
    message: (f) => `the kernel of ${f.image} has no virtiofs, so its shares need a QEMU with 9p`,
    explanation:
      'Linux has virtiofs only from version 5.4, so Paddock uses 9p for an older image. If QEMU has no 9p, use a newer image.',
    commands: ['doctor'],
  }),
  /** `lacking` names the kernel or the QEMU that does not support the transport. */
  share_transport_unavailable: defineError<{ node: NodeName; transport: string; lacking: string }>({
    class: 'capability',
    message: (f) =>
      `node ${f.node}: vm_shares sets transport: ${f.transport}, which ${f.lacking} does not support. Remove transport, so that Paddock chooses it`,
    explanation:
      'QEMU or the guest kernel lacks the transport that a share selects. Remove the key, or use another image or QEMU.',
    commands: ['doctor'],
  }),
  /** `uid` is the login user's. `isDefault` means that the manifest does not set it. */
  share_uid_differs: defineError<{ node: NodeName; server: string; uid: number; hostUid: number; isDefault: boolean }>({
    class: 'capability',
    message: (f) =>
      `node ${f.node}: vm_shares: ${f.server} cannot map IDs on this host, so the login user needs your uid (${f.hostUid}) to write to a share, but ${f.isDefault ? `keeps ${f.uid} because of a persistent disk` : `node_admin_uid is ${f.uid}`}. Set node_admin_uid: host`,
    explanation:
      'Before version 1.13, virtiofsd needs a user namespace and subordinate IDs to map IDs. Without them, only a login user with your uid can write to a share.',
    details: [
      'A new node gets your uid automatically, unless node_admin_uid names another uid or the node has a persistent disk.',
    ],
    commands: ['doctor'],
  }),
  /** `next` comes before the `up` that mounts the share. */
  share_not_mounted: defineError<{
    node: NodeName;
    /** Absent for a work directory. */
    step?: string;
    /** Set if a command ends without a work directory. Repeating it does not help. */
    repair?: WorkdirRepair;
    guest: string;
    problem: string | null;
    next: readonly NextCommand[];
  }>({
    class: 'conflict',
    left: 'known',
    message({ node, step, repair, guest, problem }, run) {
      const unmounted = `the share ${guest} is not mounted${problem === null ? '' : ` (${problem})`}`;
      if (repair !== undefined)
        return `node ${node}: ${unmounted}, and ssh and exec need it for workdir${workdirRepairs[repair](node, run)}`;
      return `node ${node}: ${step === undefined ? 'the command' : `step ${step}`} was not started, because ${unmounted}`;
    },
    next: (f) => (f.step === undefined ? f.next : [...f.next, ['up', f.node]]),
    explanation:
      "Steps do not run on a node until all of its shares are mounted, because they would use the guest's own disk instead. Fix the cause and run up, or skip the steps with --no-provision.",
    details: [
      'Inside a share with workdir: true, ssh and exec also need that share. They still work from other directories.',
      'A command that starts or resizes a node fails while a share with workdir: true is not mounted, even without steps.',
    ],
    commands: ['up', 'doctor'],
  }),
  share_not_protected: defineError<{ node: NodeName; isLate: boolean }>({
    class: 'conflict',
    left: 'known',
    message: (f) =>
      `node ${f.node}: the work was not started, because the guest ${f.isLate ? 'did not answer in time to' : 'could not'} set up its shares, and Git or a build could damage the host's files. To repair it, open a shell, which starts in the home directory, or run a command from outside the shares`,
    next: (f) => [...(f.isLate ? [['start', f.node]] : []), ['ssh', f.node]],
    explanation:
      'Steps and scripts need the mounts of guest_dirs and the files that protect worktrees, and so do ssh, exec and cp inside a share. Repair sudo or free space on the root disk, and the next command tries again.',
    commands: ['console <node> --root'],
  }),
  /** Neither share transport is available. `next` installs virtiofsd. */
  share_no_way: defineError<{ node: NodeName; image: string; problem: string; next: readonly NextCommand[] }>({
    class: 'capability',
    message: (f) =>
      `node ${f.node}: vm_shares: the kernel of ${f.image} has no 9p, and virtiofs cannot be used (${f.problem})`,
    next: (f) => f.next,
    explanation:
      'The guest kernel has no 9p, and virtiofs is unavailable. Fix the cause that the message names, or use another image.',
    commands: ['doctor'],
  }),
  share_blocks_boot: defineError<{ node: NodeName; guest: string }>({
    class: 'runtime',
    left: 'known',
    message: (f) =>
      `node ${f.node}: the guest cannot finish booting, because the server of the share ${f.guest} has exited`,
    next: (f) => [['restart', f.node]],
    explanation:
      "A share's server on the host has exited, so the guest hangs when it mounts the share. QEMU cannot reconnect to a server, so restart the node.",
    commands: ['restart'],
  }),
  share_server_left: defineError<{ sockets: readonly string[] }>({
    class: 'runtime',
    left: 'known',
    message: (f) => `virtiofsd did not exit for these sockets: ${f.sockets.join(', ')}`,
    explanation: 'A virtiofsd process did not exit. The error lists its socket.',
  }),
  /** `memory` is the saved memory that needs the directory at this path. */
  share_source: defineError<{
    node: NodeName;
    source: string;
    problem: string;
    memory?: 'suspended' | 'snapshot';
  }>({
    class: 'resource',
    left: 'known',
    message: (f, run) =>
      f.memory === undefined
        ? `node ${f.node}: share ${f.source} ${f.problem}, so the node cannot start. Fix the directory, or set another path in vm_shares, which an existing node takes with ${run(['reload', '--shares', f.node])}`
        : `node ${f.node}: share ${f.source} ${f.problem}. To keep the saved memory, put the directory back at that path and retry. Otherwise ${f.memory === 'snapshot' ? 'add --disk-only to ' : ''}boot from the disks`,
    next: ({ node, memory }) => {
      if (memory !== 'suspended') return [];
      return [
        ['stop', '--force', node],
        ['reload', '--shares', node],
      ];
    },
    explanation: 'The host directory of a share is missing or unusable. Restore it before starting the node.',
    details: [
      'The host directory must exist and have no symbolic link in its path. A missing directory stops only the nodes that share it.',
    ],
  }),
  /** `file` is relative to the share, like `entry`. */
  share_guest_dir_tracked: defineError<{ node: NodeName; guest: string; entry: string; file: string }>({
    class: 'conflict',
    message: (f) =>
      `node ${f.node}: guest_dirs of the share ${f.guest} has ${f.entry}, but Git tracks ${f.file}, so a commit in the node would delete that file. List a subdirectory without tracked files instead, such as ${f.entry}/cache, or untrack the file with git rm --cached`,
    explanation:
      "An entry of guest_dirs hides the host's files below it, so Git in the node would take the tracked ones for deleted. Narrow the entry, or untrack the files that are not empty.",
  }),
  /** `other` is one of Paddock's own directories or another share. */
  share_overlap: defineError<{ node: NodeName; source: string; other: string; isOurs: boolean }>({
    class: 'conflict',
    message: (f) =>
      f.isOurs
        ? `node ${f.node}: share ${f.source} overlaps with ${f.other}. Paddock's own directories cannot be shared, even read-only. Share a directory beside it, or set PADDOCK_HOME and PADDOCK_CACHE outside the share`
        : `node ${f.node}: share ${f.source} overlaps with ${f.other}. Shares can overlap only if both are read-only`,
    explanation:
      "A share overlaps Paddock's own directories or another share. Two shares may overlap only if both are read-only.",
    details: [
      'Several nodes may share exactly the same directory, even if it is writable.',
      'The lab directory and the image cache hold keys and disks. To share the project directory, keep PADDOCK_HOME outside it.',
    ],
  }),
};
