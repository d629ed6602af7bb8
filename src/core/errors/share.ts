// Errors about shared directories and their servers.
import type { NodeName } from '../base/primitives.ts';
import type { FailureTexts, NextCommand } from './classes.ts';

export interface ShareFailures {
  /** `problem` says why virtiofsd cannot run in a user namespace. `appArmor` means that AppArmor restricts them. */
  share_needs_root: { readonly server: string; readonly problem: string; readonly appArmor?: boolean };
  /** Neither share transport is available. `next` installs virtiofsd. */
  share_no_way: {
    readonly node: NodeName;
    readonly image: string;
    readonly problem: string;
    readonly next: readonly NextCommand[];
  };
  share_server_left: { readonly sockets: readonly string[] };
  share_source: { readonly node: NodeName; readonly source: string; readonly problem: string };
  /** `other` is one of Paddock's own directories or another share. */
  share_overlap: {
    readonly node: NodeName;
    readonly source: string;
    readonly other: string;
    readonly isOurs: boolean;
  };
}

const appArmorRemedy =
  '. AppArmor restricts user namespaces on this host (kernel.apparmor_restrict_unprivileged_userns is 1). Use virtiofsd 1.13 or newer with an AppArmor profile that allows userns, or set that sysctl to 0';

export const shareTexts = {
  share_needs_root: {
    class: 'capability',
    left: 'nothing',
    message: (f) =>
      `vm_shares: ${f.server} needs a user namespace to map IDs, but none is available: ${f.problem}${f.appArmor === true ? appArmorRemedy : ''}`,
    explanation:
      'Without root, virtiofsd needs user namespaces, which AppArmor can deny on Ubuntu. Before version 1.13 it also needs subordinate IDs: see usermod --add-subuids and --add-subgids.',
  },
  share_no_way: {
    class: 'capability',
    left: 'nothing',
    message: (f) =>
      `node ${f.node}: vm_shares: the kernel of ${f.image} has no 9p, and virtiofs cannot be used (${f.problem})`,
    next: (f) => f.next,
    explanation: 'The guest kernel has no 9p, and virtiofs is unavailable. Install virtiofsd, or use another image.',
    commands: ['doctor'],
  },
  share_server_left: {
    class: 'runtime',
    left: 'known',
    message: (f) => `virtiofsd did not exit for these sockets: ${f.sockets.join(', ')}`,
    explanation: 'A virtiofsd process did not exit. The error lists its socket.',
  },
  share_source: {
    class: 'resource',
    left: 'known',
    message: (f) =>
      `node ${f.node}: share ${f.source} ${f.problem}, so the node cannot start. Fix the directory, or apply another path in vm_shares with reload --shares`,
    explanation: 'The host directory of a share is missing or unusable. Restore it before starting the node.',
  },
  share_overlap: {
    class: 'conflict',
    left: 'nothing',
    message: (f) =>
      f.isOurs
        ? `node ${f.node}: share ${f.source} overlaps with ${f.other}. Paddock's own directories cannot be shared, even read-only. Share a directory beside it, or set PADDOCK_HOME and PADDOCK_CACHE outside the share`
        : `node ${f.node}: share ${f.source} overlaps with ${f.other}. Shares can overlap only if both are read-only`,
    explanation:
      "A share overlaps Paddock's own directories or another share. Two shares may overlap only if both are read-only.",
  },
} satisfies FailureTexts<ShareFailures>;
