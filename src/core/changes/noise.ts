// The changes that say nothing about a run. A report counts them, and `--all` shows them.
import ignore, { type Ignore } from 'ignore';
import type { Difference, Section } from './report.ts';

/** Temporary files, logs, caches and the layers of containers. */
export const unreadDirectories = [
  ...['/dev', '/run', '/sys', '/tmp', '/var/tmp', '/var/log', '/var/cache', '/var/lib/apt/lists'],
  ...['/var/lib/containerd', '/var/lib/docker/overlay2'],
];

/** The patterns have the syntax of .gitignore, and are separated by spaces. A row with a condition needs both. */
const noise: readonly (readonly [Section, patterns: string, condition?: Difference['condition']])[] = [
  // The databases of the package managers.
  [
    'files',
    '/var/lib/dpkg /var/lib/apt /var/lib/ucf /var/lib/pam /var/lib/systemd/deb-systemd-* /var/backups/*.[0-9]*',
  ],
  [
    'files',
    '/var/lib/rpm /usr/lib/sysimage /var/lib/dnf /var/lib/alternatives /var/lib/PackageKit /var/lib/shells.state',
  ],
  // Indexes and compiled files that follow from other files.
  ['files', '__pycache__ /etc/ld.so.cache /usr/share/info/dir* /usr/share/mime /var/lib/systemd/catalog'],
  ['files', '/usr/share/man /etc/alternatives/*.gz /etc/ssl/certs/????????.[0-9] /etc/.updated /var/.updated'],
  // The section `services` has the enablement.
  ['files', '/etc/rc?.d/[KS][0-9][0-9]*'],
  // The backups and the lock of the account tools.
  ['files', '/etc/passwd- /etc/group- /etc/shadow- /etc/gshadow- /etc/sub[ug]id- /etc/.pwd.lock'],
  // The traces of logins and of Ansible.
  ['files', '.ansible .ansible_async .bash_history .ash_history .lesshst .viminfo .sudo_as_admin_successful'],
  ['files', '/root/.cache /home/*/.cache /var/lib/sudo /var/lib/wtmpdb /var/lib/lastlog'],
  // Each boot or restore writes these.
  ['files', '/var/lib/cloud /var/lib/paddock /var/lib/systemd/random-seed /boot/grub*/grubenv /boot/efi/NvVars'],
  // These follow the host's settings of Git.
  ['files', '/etc/paddock/git'],
  // An upgrade of Paddock rewrites its boot scripts.
  ['files', '/etc/paddock/*.sh /sbin/mount.paddock /usr/sbin/mount.paddock'],
  ['files', '/etc/systemd/system/cloud-*.service.d/paddock.conf /etc/systemd/system/**/paddock-order.target'],
  // Each new node gets its own identity, and its peers learn the keys.
  ['files', '/etc/ssh/ssh_host_* /etc/dropbear/*_key /etc/machine-id /var/lib/dbus/machine-id', 'recreated'],
  ['files', '**/.ssh/paddock_*'],
  // Timers, clocks and leases.
  ['files', '/var/lib/systemd/timers /var/lib/systemd/timesync /var/lib/chrony /var/lib/logrotate /var/spool/anacron'],
  ['files', '/var/lib/dhcp/dhclient* /var/lib/dhcpcd /var/lib/NetworkManager /var/lib/rsyslog/imjournal.state'],
  // The state of Ubuntu's login messages and background services.
  ['files', '/var/lib/landscape /var/lib/update-notifier /var/lib/ubuntu-release-upgrader /var/lib/ubuntu-advantage'],
  ['files', '/var/lib/snapd/state.json /var/lib/command-not-found /var/lib/fwupd'],
  // An idle PostgreSQL writes its log, its maps and its statistics, whose catalogs have these numbers.
  [
    'files',
    '**/pg_wal/* **/pg_xact/* **/pg_subtrans/* **/pg_stat/* **/global/pg_control pg_internal.init postmaster.pid',
  ],
  ['files', '**/base/*/*_fsm **/base/*/*_vm **/base/*/2619 **/base/*/2696 **/base/*/284[01]'],
  // The lock and the random seed of Postfix.
  ['files', '/var/lib/postfix/master.lock /var/lib/postfix/prng_exch /var/spool/postfix/pid/*'],
  // Logins and requests start these, and they stop when idle.
  [
    'services',
    'user@* user-runtime-dir@* ssh*@* *getty@* packagekit.* polkit.* fwupd.* NetworkManager-dispatcher.*',
    'activity',
  ],
  ['services', 'systemd-hostnamed.* systemd-timedated.* systemd-localed.* systemd-fsckd.* snapd.service', 'activity'],
  // Only some boots run these.
  ['services', 'systemd-* paddock-* cloud-* ldconfig.* ssh*keygen* user-runtime-dir@*', 'one_shot'],
  // The ports of clients, including those of DHCP, and local ports that change with each start.
  ['ports', 'udp*:68 udp*:546'],
  ['ports', 'udp* tcp?127.0.0.1:*', 'ephemeral'],
  // The mounts of sessions, services and containers, and those that the first access makes.
  ['mounts', '/run/user /run/credentials /run/netns /run/docker /run/containerd /var/lib/docker/* /var/lib/kubelet/*'],
  ['mounts', '/proc/sys/fs/binfmt_misc /sys/kernel/debug/tracing'],
  // Sizes that follow the memory of a boot.
  ['mounts', '/dev /run /tmp', 'drift'],
  [
    'kernel',
    'user.max_* kernel.threads-max fs.*max* net.*_mem net.*_[rw]mem *.inet_peer_threshold vm.*_kbytes',
    'drift',
  ],
  // Values that the kernel itself adjusts.
  ['kernel', 'kernel.ns_last_pid kernel.perf_event_max_sample_rate kernel.sched_domain.* net.netfilter.nf_log.*'],
  // Each interface brings its own settings.
  ['kernel', 'net.*.conf.* net.*.neigh.*', 'presence'],
];

/** A matcher remembers each name that it has seen. */
const maxCachedNames = 10_000;

/** `patterns` are the user's, and apply to all sections. Only they can hide a failure or notable permissions. */
export function noiseFilter(section: Section, patterns: readonly string[]): (difference: Difference) => boolean {
  const matchers = new Map<string, Ignore>();
  let lookups = 0;
  return ({ name, kind, hasNotablePermissions, condition }) => {
    lookups += 1;
    if (lookups % maxCachedNames === 0) matchers.clear();
    const isSerious = kind === 'failed' || hasNotablePermissions === true;
    const key = isSerious ? 'serious' : (condition ?? '');
    if (!matchers.has(key)) {
      const rows = noise.filter(([each, , needed = key]) => each === section && needed === key && !isSerious);
      const all = [...rows.flatMap(([, words]) => words.split(' ')), ...patterns];
      matchers.set(key, ignore({ ignorecase: false, allowRelativePaths: true }).add(all));
    }
    // A port such as `tcp [::]:80` is no pattern for itself.
    return patterns.includes(name) || matchers.get(key)?.ignores(name.replace(/^\//u, '') || '/') === true;
  };
}
