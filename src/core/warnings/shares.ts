// Warnings about shared directories.
import type { CommandFormatter } from '../errors/classes.ts';
import type { LoginIds } from '../shares/model.ts';
import { type Caused, describeCauses, type OnNode } from './fields.ts';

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
  share_needs_host_uid: (f: Caused & { nodes: readonly string[]; remedy: UidRemedy }, run: CommandFormatter) => {
    const remedies: Record<UidRemedy, string> = {
      permissions: 'Make the directory writable for that user, or run Paddock as an ordinary user',
      recreate: `Make the directory writable for that user, or give it your uid with ${run(['recreate', ...f.nodes])}, which erases the root disk`,
      manifest: 'Set node_admin_uid: host before you create the lab',
    };
    const fallback = f.causes.length === 0 ? '' : `. virtiofs cannot be used (${describeCauses(f, run)})`;
    return `9p maps no user IDs, so the login user of ${f.nodes.join(', ')} may be unable to write to your files. ${remedies[f.remedy]}${fallback}`;
  },
  share_takes_host_uid: (f: { nodes: readonly string[]; uid: number; hostUid: number }) =>
    `the login user of ${f.nodes.join(', ')} gets your uid (${f.hostUid}) instead of ${f.uid}, to write to shares that map no user IDs. To give it to all nodes, set node_admin_uid: host`,
  share_ids_differ: (f: OnNode & { login: LoginIds; host: LoginIds }) =>
    `shares: the login user cannot create files, because it has the IDs ${f.login.uid}:${f.login.gid}, and virtiofsd cannot map them to yours (${f.host.uid}:${f.host.gid}) on this host. Use virtiofsd 1.13 or newer, or set node_admin_uid: host and recreate the lab`,
  share_ids_not_mapped: (f: OnNode & { uid: number; gid: number }, run: CommandFormatter) =>
    `shares: the login user has the IDs ${f.uid}:${f.gid}, which are not mapped to yours yet. To map them, run ${run(['restart', f.node])}`,
  share_cached: (f: OnNode, run: CommandFormatter) =>
    `shares: the node was started with a cache that can hide host edits, so Git in the node can lose commits. To end that, run ${run(['restart', f.node])}`,
  share_open_file_limit(f: LowLimit | NearLimit, run: CommandFormatter) {
    if (!('nodes' in f))
      return `share ${f.guest}: its server on the host holds ${f.open} of ${f.limit} open files. Near that limit the guest gets "Too many open files". ${raiseLimit(f.limit)}, and then ${run(['restart', f.node])}`;
    return `a cached share of ${f.nodes.join(', ')} fails with "Too many open files" once the guest has seen about ${f.limit} of its files, which is your limit (ulimit -Hn). ${raiseLimit(f.limit)}, or else remove cache: true from the share. A node that is already running then needs ${run(['restart', ...f.nodes])}`;
  },
  share_server_exited: (f: OnShare, run: CommandFormatter) =>
    `share ${f.guest}: its server on the host has exited, so access from the guest hangs. To restore it, run ${run(['restart', f.node])}`,
  share_source_replaced: (f: OnShare, run: CommandFormatter) =>
    `${staleSource(f)}. To share the directory that replaced it, run ${run(['restart', f.node])}`,
  share_source_unusable: (f: OnShare & { problem: string }) =>
    `${staleSource(f)}. That path now ${f.problem}, so the next start will fail`,
  share_unprotected: (f: OnNode & { paths: readonly string[] }) =>
    `shares: ${f.paths.map((path) => JSON.stringify(path)).join(', ')} could not be set up. guest_dirs, watch and Git in a share need sudo and free space on a writable root disk`,
  share_guest_dir_unmounted: (f: OnNode & { path: string }) =>
    `shares: Git now tracks a file in ${f.path}, so the node has the host's directory there, and not its own. Untrack the file, or list a subdirectory in guest_dirs`,
  share_guest_dir_conflict: (f: OnNode & { path: string }) =>
    `shares: Git now tracks a file in ${f.path} of which the node and the host have different copies, so Git in the node refuses to work and names the file. Delete one copy, or untrack the file on the host`,
  share_guest_dir_emptied: (
    f: OnNode & { paths: readonly string[]; steps: readonly string[] },
    run: CommandFormatter,
  ) =>
    `shares: the copy has nothing in ${f.paths.join(', ')}, but its steps stay finished. If one of them has filled such a directory, repeat it: ${f.steps.map((step) => run(['provision', '--step', step, f.node])).join(', ')}`,
  share_guest_dir_leaked: (f: OnNode & { path: string }) =>
    `shares: files were written to ${f.path} on the host while a program in the node used that directory instead of its own. The node no longer sees them, so repeat its work there`,
  share_worktree_unshared: (f: OnNode & { path: string }) =>
    `shares: the host has no path ${JSON.stringify(f.path)}, so its Git can prune that worktree. In the node, move it into the checkout with git worktree move`,
  share_directory_unwatched: (f: OnNode & { path: string; pid: number; program: string }) =>
    `shares: ${f.program} (pid ${f.pid}) does not watch the new directory ${JSON.stringify(f.path)}. To reload on edits there, restart it`,
  /** `causes` is empty unless the watcher has just failed to start. */
  share_watcher_stopped: (f: OnNode & Caused, run: CommandFormatter) =>
    `the watcher is not running${f.causes.length === 0 ? '' : ` (${describeCauses(f, run)})`}, so host edits raise no file events, vm_auto_ports opens no port, and lost mounts return only before a command. To start it, run ${run(['up', f.node])}`,
  share_watcher_disconnected: (f: OnNode & { problem: string }, run: CommandFormatter) =>
    `the watcher cannot work in the guest (${f.problem}), so host edits raise no file events, and vm_auto_ports opens no port. It keeps trying, and needs sudo without a password. If that works, run ${run(['restart', f.node])}`,
  share_watch_limit: (f: OnNode & { side: 'host' | 'guest'; setting: string }, run: CommandFormatter) =>
    f.side === 'host'
      ? `shares: the host has reached its limit fs.inotify.${f.setting}, so file events can be seconds late. Raise it with sysctl, or add large directories to .gitignore. Then run ${run(['up', f.node])}`
      : `shares: the guest has reached its limit fs.inotify.${f.setting}, so its programs miss file events. Raise it with sysctl in the guest, and restart those programs`,
  /** `refused` is null if the host's queue has overflowed. */
  share_events_lost: (f: OnNode & { refused: { count: number; path: string } | null }, run: CommandFormatter) =>
    f.refused === null
      ? `shares: the host lost file events, so the watcher had to search for the edits. Raise fs.inotify.max_queued_events with sysctl, or add busy directories to .gitignore. To clear this warning, run ${run(['up', f.node])}`
      : `shares: the guest could not raise ${f.refused.count === 1 ? 'a file event,' : `${f.refused.count} file events, the last`} for ${JSON.stringify(f.refused.path)}. The file must be yours and in your primary group, and the share writable. To clear this warning, run ${run(['up', f.node])}`,
  /** `isApplied` is false if only the manifest gives the node a work directory. */
  session_starts_at_home: (f: OnNode & { isApplied: boolean }, run: CommandFormatter) =>
    f.isApplied
      ? "the command starts in the guest's home directory, because no share with workdir contains your working directory"
      : `the command starts in the guest's home directory, because the manifest's workdir is not applied. To apply it, run ${run(['up', f.node])}`,
  remount_pending: (f: OnNode, run: CommandFormatter) =>
    `shares: the guest has unmounted them for a save of its memory. To mount them, run ${run(['up', f.node])}`,
  shares_detached: (f: OnNode, run: CommandFormatter) =>
    `the restore returns to the shares that it had at the save. To attach those of the manifest again, run ${run(['reload', '--shares', f.node])}`,
};

/** `ulimit` cannot raise a hard limit, and `sudo` would lose the new limit when it exits. */
function raiseLimit(limit: number): string {
  const raised = limit < 524_288 ? 524_288 : 1_048_576;
  return `To raise the limit in this shell, run sudo prlimit --pid $$ --nofile=:${raised}`;
}

function staleSource({ guest, host }: OnShare): string {
  return `share ${guest}: the guest still uses the directory that was at ${host} when the VM started`;
}
