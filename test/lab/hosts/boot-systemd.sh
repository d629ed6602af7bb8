#!/bin/sh
# Usage: boot-systemd.sh ROOT DIRECTORY NODE UID
# Boots a throwaway copy of ROOT with DIRECTORY at /lab, NODE at /usr/bin/node and a user named tester. Must be process 1 of
# new pid, mount, network, IPC, UTS and cgroup namespaces. The kernel's settings and devices stay out of systemd's reach.
set -eu
umask 022
PATH=$PATH:/usr/sbin:/sbin
lower=$1 lab=$2 node=$3 uid=$4
[ $$ = 1 ] || { echo 'boot-systemd.sh: not in a new pid namespace' >&2; exit 1; }

layer=$lab/.systemd
mkdir "$layer"
mount -t tmpfs -o mode=755 none "$layer"
mkdir "$layer/upper" "$layer/work" "$layer/root"
mount -t overlay -o "lowerdir=$lower,upperdir=$layer/upper,workdir=$layer/work" none "$layer/root"
cd "$layer/root"

mkdir lab old
touch usr/bin/node
mount --bind "$lab" lab
mount --bind -o ro "$node" usr/bin/node
mount -t proc none proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro none sys
mount -t cgroup2 none sys/fs/cgroup
mount -t tmpfs -o mode=755 none dev
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev/

echo "tester:x:$uid:$uid::/lab:/bin/sh" >>etc/passwd
echo 'tester:*:20000::::::' >>etc/shadow
echo "tester:x:$uid:" >>etc/group
echo 'tester:1700000:65536' | tee etc/subuid >etc/subgid
echo 'nameserver 127.0.0.1' >etc/resolv.conf
printf '[Login]\nUserStopDelaySec=0\n' >etc/systemd/logind.conf

# A chroot would deny the user namespaces that shares use.
pivot_root . old
umount -l /old
exec setpriv --bounding-set -sys_time,-sys_module,-sys_boot,-sys_rawio,-syslog,-audit_control,-audit_read \
  env -i container=paddock-test /usr/lib/systemd/systemd --unit=multi-user.target
