// Warnings about shared directories.
import type { LoginIds } from '../shares/model.ts';
import { type Caused, defineWarning, describeCauses, type OnNode } from './fields.ts';

interface OnShare extends OnNode {
  readonly host: string;
  readonly guest: string;
}

/** The limit on open files of the servers that are about to start. */
interface LowLimit {
  readonly nodes: readonly string[];
  readonly limit: number;
}

/** The open files of a running server. */
interface NearLimit extends OnShare {
  readonly open: number;
  readonly limit: number;
}

/** How a login user without the host user's uid gets write access to a 9p share. */
export type UidRemedy = 'permissions' | 'recreate' | 'manifest';

export const shareWarningTexts = {
  /** `causes` say why virtiofs is unavailable. */
  share_needs_host_uid: defineWarning<Caused & { nodes: readonly string[]; remedy: UidRemedy }>((f, run) => {
    const remedies: Record<UidRemedy, string> = {
      permissions: 'Make the directory writable for that user, or run Paddock as an ordinary user',
      recreate: `Make the directory writable for that user, or give it your uid with ${run(['recreate', ...f.nodes])}, which erases the root disk`,
      manifest: 'Set node_admin_uid: host before you create the lab',
    };
    const fallback = f.causes.length === 0 ? '' : `. virtiofs cannot be used (${describeCauses(f, run)})`;
    return `9p maps no user IDs, so the login user of ${f.nodes.join(', ')} may be unable to write to your files. ${remedies[f.remedy]}${fallback}`;
  }, 'The shares will use 9p, which maps no user IDs, so the login user may be unable to write to your files. A new node gets your uid unless you are root, and needs node_admin_uid: host for that if it has a persistent disk.'),
  share_takes_host_uid: defineWarning<{ nodes: readonly string[]; uid: number; hostUid: number }>(
    (f) =>
      `the login user of ${f.nodes.join(', ')} gets your uid (${f.hostUid}) instead of ${f.uid}, to write to shares that map no user IDs. To give it to all nodes, set node_admin_uid: host`,
    'Neither 9p nor an old virtiofsd on a host that restricts user namespaces maps IDs, so the login user of a new node with a writable share gets your uid. To give it to all nodes, set node_admin_uid: host.',
  ),
  share_ids_differ: defineWarning<OnNode & { login: LoginIds; host: LoginIds }>(
    (f) =>
      `shares: the login user cannot create files, because it has the IDs ${f.login.uid}:${f.login.gid}, and virtiofsd cannot map them to yours (${f.host.uid}:${f.host.gid}) on this host. Use virtiofsd 1.13 or newer, or set node_admin_uid: host and recreate the lab`,
    'The login user cannot create files in a share, because virtiofsd cannot map its IDs to yours. Use virtiofsd 1.13 or newer, or set node_admin_uid: host and recreate the lab.',
  ),
  share_ids_not_mapped: defineWarning<OnNode & { uid: number; gid: number }>(
    (f, run) =>
      `shares: the login user has the IDs ${f.uid}:${f.gid}, which are not mapped to yours yet. To map them, run ${run(['restart', f.node])}`,
    "The share's server does not map the login user's current IDs to yours. To map them, run paddock restart NODE.",
  ),
  share_open_file_limit: defineWarning<LowLimit | NearLimit>((f, run) => {
    if (!('nodes' in f))
      return `share ${f.guest}: its server on the host holds ${f.open} of ${f.limit} open files. Near that limit the guest gets "Too many open files". ${raiseLimit(f.limit)}, and then ${run(['restart', f.node])}`;
    return `a cached share of ${f.nodes.join(', ')} fails with "Too many open files" once the guest has seen about ${f.limit} of its files, which is your limit (ulimit -Hn). ${raiseLimit(f.limit)}, or else remove cache: true from the share. A node that is already running then needs ${run(['restart', ...f.nodes])}`;
  }, "The share's server is near its limit of open files, or that limit is low for a cached share. Raise the hard limit of your shell with sudo prlimit --pid $$ --nofile=:524288, then run paddock restart NODE."),
  share_server_exited: defineWarning<OnShare>(
    (f, run) =>
      `share ${f.guest}: its server on the host has exited, so access from the guest hangs. To restore it, run ${run(['restart', f.node])}`,
    "The share's server on the host has exited, so access from the guest hangs. Run paddock restart NODE.",
  ),
  share_source_replaced: defineWarning<OnShare>(
    (f, run) => `${staleSource(f)}. To share the directory that replaced it, run ${run(['restart', f.node])}`,
    'The shared directory was replaced on the host, and the guest still uses the old one. To share the new directory, run paddock restart NODE.',
  ),
  share_source_unusable: defineWarning<OnShare & { problem: string }>(
    (f) => `${staleSource(f)}. That path now ${f.problem}, so the next start will fail`,
    'The path of a share is no longer a usable directory, so the next start will fail. Restore the directory, or edit vm_shares and run paddock reload --shares NODE.',
  ),
  share_unprotected: defineWarning<OnNode & { paths: readonly string[] }>(
    (f) =>
      `shares: ${f.paths.map((path) => JSON.stringify(path)).join(', ')} could not be set up. guest_dirs, watch and Git in a share need sudo and free space on a writable root disk`,
    'Paddock could not mount a directory of guest_dirs or a Git directory, or could not write the files that Git needs in the node. Repair sudo or free space on the root disk, and the next command tries again.',
  ),
  share_guest_dir_unmounted: defineWarning<OnNode & { path: string }>(
    (f) =>
      `shares: Git now tracks a file in ${f.path}, so the node has the host's directory there, and not its own. Untrack the file, or list a subdirectory in guest_dirs`,
    "An entry of guest_dirs would hide a tracked file, which Git in the node would take for deleted. The node uses the host's directory until no file there is tracked, and keeps its own contents meanwhile.",
  ),
  share_guest_dir_conflict: defineWarning<OnNode & { path: string }>(
    (f) =>
      `shares: Git now tracks a file in ${f.path} of which the node and the host have different copies, so Git in the node refuses to work and names the file. Delete one copy, or untrack the file on the host`,
    "Git tracks a file below an entry of guest_dirs, and showing the host's copy would hide a different copy of the node's. Git in the node refuses until you delete one of them, and both sides then have the other.",
  ),
  share_guest_dir_emptied: defineWarning<OnNode & { paths: readonly string[]; steps: readonly string[] }>(
    (f, run) =>
      `shares: the copy has nothing in ${f.paths.join(', ')}, but its steps stay finished. If one of them has filled such a directory, repeat it: ${f.steps.map((step) => run(['provision', '--step', step, f.node])).join(', ')}`,
    "A copy for another checkout keeps only the entries of guest_dirs that hold dependencies, because a build tool would take the other checkout's outputs for current. Repeat the steps that have filled the other entries.",
  ),
  checkout_replaced: defineWarning<OnNode & { path: string; aside: string; steps: readonly string[] }>(
    (f, run) =>
      `${f.path} gets a new copy of this checkout. The source's files, with its ignored files, are now in ${f.aside}. A service that has started from them uses them until ${run(['restart', f.node])}${f.steps.length === 0 ? '' : `. If a finished step has written to the checkout, repeat it: ${f.steps.map((step) => run(['provision', '--step', step, f.node])).join(', ')}`}`,
    "A node that up --from has copied for another checkout gets the files of that checkout, and the source node is unchanged. The copy of the source's files stays on the disk until you delete it, and does not count as work.",
  ),
  share_guest_dir_leaked: defineWarning<OnNode & { path: string }>(
    (f) =>
      `shares: files were written to ${f.path} on the host while a program in the node used that directory instead of its own. The node no longer sees them, so repeat its work there`,
    "The host removed or replaced a directory of guest_dirs, a program in the node used the host's directory before the mount returned, and files there changed meanwhile. Check them; paddock up NODE clears the warning once a command has shown it.",
  ),
  share_worktree_unshared: defineWarning<OnNode & { path: string }>(
    (f) =>
      `shares: the host has no path ${JSON.stringify(f.path)}, so its Git can prune that worktree. In the node, move it into the checkout with git worktree move`,
    'A worktree lies outside the shares, so Git on the host can prune its index, and recreate, destroy and purge erase its files. Move it into the checkout, or remove it.',
  ),
  share_directory_unwatched: defineWarning<OnNode & { path: string; pid: number; program: string }>(
    (f) =>
      `shares: ${f.program} (pid ${f.pid}) does not watch the new directory ${JSON.stringify(f.path)}. To reload on edits there, restart it`,
    'No safe file event announces a directory that the host has created, so some programs miss the edits in it. Restart the named program.',
  ),
  /** `causes` is empty unless the watcher has just failed to start. */
  share_watcher_stopped: defineWarning<OnNode & Caused>(
    (f, run) =>
      `the watcher is not running${f.causes.length === 0 ? '' : ` (${describeCauses(f, run)})`}, so host edits raise no file events, vm_auto_ports opens no port, and lost mounts return only before a command. To start it, run ${run(['up', f.node])}`,
    'The watcher, which raises file events, refreshes cached shares, restores the mounts of guest_dirs and serves vm_auto_ports, is not running. Run paddock up NODE.',
  ),
  share_watcher_disconnected: defineWarning<OnNode & { problem: string }>(
    (f, run) =>
      `the watcher cannot work in the guest (${f.problem}), so host edits raise no file events, and vm_auto_ports opens no port. It keeps trying, and needs sudo without a password. If that works, run ${run(['restart', f.node])}`,
    'The watcher of shares and ports cannot log in to the guest or use sudo there, and keeps trying. Repair the login, or run paddock restart NODE.',
  ),
  share_watch_limit: defineWarning<OnNode & { side: 'host' | 'guest'; setting: string }>(
    (f, run) =>
      f.side === 'host'
        ? `shares: the host has reached its limit fs.inotify.${f.setting}, so file events can be seconds late. Raise it with sysctl, or add large directories to .gitignore. Then run ${run(['up', f.node])}`
        : `shares: the guest has reached its limit fs.inotify.${f.setting}, so its programs miss file events. Raise it with sysctl in the guest, and restart those programs`,
    'The host or the guest has reached an inotify limit, so file events are late or missing. Raise the named setting with sysctl, and for the host then run paddock up NODE.',
  ),
  /** `refused` is null if the host's queue has overflowed. */
  share_events_lost: defineWarning<OnNode & { refused: { count: number; path: string } | null }>(
    (f, run) =>
      f.refused === null
        ? `shares: the host lost file events, so the watcher had to search for the edits. Raise fs.inotify.max_queued_events with sysctl, or add busy directories to .gitignore. To clear this warning, run ${run(['up', f.node])}`
        : `shares: the guest could not raise ${f.refused.count === 1 ? 'a file event,' : `${f.refused.count} file events, the last`} for ${JSON.stringify(f.refused.path)}. The file must be yours and in your primary group, and the share writable. To clear this warning, run ${run(['up', f.node])}`,
    "The host's queue of file events overflowed, or the guest could not raise an event for a file. Follow the message, then run paddock up NODE to clear the warning.",
  ),
  /** `isApplied` is false if only the manifest gives the node a work directory. */
  session_starts_at_home: defineWarning<OnNode & { isApplied: boolean }>(
    (f, run) =>
      f.isApplied
        ? "the command starts in the guest's home directory, because no share with workdir contains your working directory"
        : `the command starts in the guest's home directory, because the manifest's workdir is not applied. To apply it, run ${run(['up', f.node])}`,
    "In a project with workdir, ssh or exec starts in the guest's home directory. Change to a shared directory, or run paddock up if workdir is new.",
  ),
  checkout_hooks_skipped: defineWarning<OnNode & { guest: string; hooks: readonly string[] }>(
    (f) =>
      `the private checkout ${f.guest} does not run these Git hooks of the host: ${f.hooks.map((hook) => JSON.stringify(hook)).join(', ')}. Install them in the node, or check its commits after you fetch them`,
    'A hook may hold a credential, so a private checkout runs only the hooks among its own files, which exclude ignored files. Install the others in the node, or commit them and set core.hooksPath.',
  ),
  remount_pending: defineWarning<OnNode>(
    (f, run) =>
      `shares: the guest has unmounted them for a save of its memory. To mount them, run ${run(['up', f.node])}`,
    'The guest unmounted its 9p shares for a save, and --no-wait or an interruption left them so. Run paddock up NODE.',
  ),
  shares_detached: defineWarning<OnNode>(
    (f, run) =>
      `the restore returns to the shares that it had at the save. To attach those of the manifest again, run ${run(['reload', '--shares', f.node])}`,
    "A restore returns a node to the shares that it had at the save. To attach the manifest's shares again, run paddock reload --shares NODE.",
  ),
};

/** `ulimit` cannot raise a hard limit, and `sudo` would lose the new limit when it exits. */
function raiseLimit(limit: number): string {
  const raised = limit < 524_288 ? 524_288 : 1_048_576;
  return `To raise the limit in this shell, run sudo prlimit --pid $$ --nofile=:${raised}`;
}

function staleSource({ guest, host }: OnShare): string {
  return `share ${guest}: the guest still uses the directory that was at ${host} when the VM started`;
}
