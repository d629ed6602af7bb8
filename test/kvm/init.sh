#!/bin/sh
# Process 1 of the emulated host.
set -eu
export PATH=/usr/sbin:/usr/bin
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mountpoint -q /dev || mount -t devtmpfs dev /dev
mount -t tmpfs -o mode=755 run /run
ln -s /proc/self/fd /dev/fd
modprobe -a virtio_pci virtio_net
# The arm64 kernel has KVM built in.
if [ ! -e /dev/kvm ]; then
  # TCG aborts if a nested guest writes CR8 while an interrupt is pending. OVMF's timer handler writes CR8, so it must
  # end before the next tick. This limit applies only to periodic timers, which Linux stops using early in its boot.
  modprobe kvm min_timer_period_us=500000
  modprobe kvm-amd
fi
chgrp kvm /dev/kvm
chmod 660 /dev/kvm
busybox ip link set lo up
busybox ip link set eth0 up
busybox ip address add 10.0.2.15/24 dev eth0
mkdir -p /etc/dropbear
dropbear -R -E -s
echo 'host is ready'
# The shell reaps orphans while it waits.
while :; do sleep 3600; done
