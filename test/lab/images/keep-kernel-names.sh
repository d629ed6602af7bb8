#!/bin/sh
# Usage: keep-kernel-names.sh debian|rocky OUTPUT.qcow2 STOCK.qcow2
#
# Copies an image of build-stock-image.sh and adds net.ifnames=0 to its kernel options, so that its first NIC is eth0.
set -eu
export PATH="$PATH:/usr/sbin:/sbin"
variant=$1 output=$2 stock=$3
work=$(mktemp -d "$output.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM HUP
cd "$work"

add_option() { sed '/^[[:space:]]*linux[[:space:]]/s/$/ net.ifnames=0/' >grub.cfg && grep -q net.ifnames grub.cfg; }

qemu-img convert -f qcow2 -O raw "$stock" disk.raw
if [ "$variant" = debian ]; then
  root="disk.raw?offset=$((128 * 1024 * 1024))"
  debugfs -R 'cat /boot/grub/grub.cfg' "$root" | add_option
  printf '%s\n' 'cd /boot/grub' 'rm grub.cfg' 'write grub.cfg grub.cfg' | debugfs -w -f - "$root"
else
  mtype -i disk.raw@@1M ::/EFI/BOOT/grub.cfg | add_option
  mcopy -o -i disk.raw@@1M grub.cfg ::/EFI/BOOT/
fi
qemu-img convert -f raw -O qcow2 disk.raw disk.qcow2
mv disk.qcow2 "$output"
