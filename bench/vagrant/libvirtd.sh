#!/bin/sh
# Runs a private libvirtd until stdin closes. Must be the first process of new mount, network and PID namespaces, so that
# its exit ends every daemon and VM. The working directory holds the storage pool, and gets the file `ready`.
set -eu
[ $$ = 1 ] || { echo 'libvirtd.sh must run in its own namespaces; use npm run bench' >&2; exit 1; }

# Hide the sockets, networks and domains of the host's libvirt.
for directory in /run /var/lib /var/cache /var/log /etc/libvirt; do
  mount -t tmpfs -o mode=755 none "$directory"
done
# A new sysfs lists this namespace's interfaces, and hides the host's cgroups.
mount -t sysfs none /sys
ip link set lo up

# libvirtd looks up this account before it reads qemu.conf. Only libvirt-daemon-system creates it.
{ cat /etc/passwd; echo 'libvirt-qemu:x:64055:64055::/:/bin/false'; } >passwd
{ cat /etc/group; echo 'libvirt-qemu:x:64055:'; } >group
mount --bind passwd /etc/passwd
mount --bind group /etc/group

echo 'auth_unix_rw = "none"' >/etc/libvirt/libvirtd.conf
cat >/etc/libvirt/qemu.conf <<EOF
user = "root"
group = "root"
security_driver = "none"
dynamic_ownership = 0
cgroup_controllers = []
namespaces = []
stdio_handler = "file"
EOF

mkdir /var/log/libvirt
libvirtd --daemon
virsh pool-create-as default dir --target "$PWD/pool"
# libvirt probes QEMU once per installation, so the probe does not belong in the first `up`.
virsh capabilities
touch ready
# While it waits for cat, the shell reaps orphans. libvirt would take a zombie for a running QEMU.
cat >/dev/null
