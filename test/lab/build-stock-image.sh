#!/bin/sh
# Usage: build-stock-image.sh OUTPUT.qcow2
#
# Builds a Debian 13 UEFI image that stands in for a publisher's cloud image. It must have none of the tuning of the
# images in qemu/images. Needs root, a Debian apt source, mmdebstrap, fdisk, mtools, e2fsprogs and qemu-utils.
set -eu
umask 022
export LC_ALL=C PATH="$PATH:/usr/sbin:/sbin"

output=${1:?usage: build-stock-image.sh OUTPUT.qcow2}
packages='systemd-sysv systemd-resolved systemd-timesyncd libpam-systemd dbus udev kmod
  linux-image-cloud-amd64 initramfs-tools zstd systemd-boot-efi cloud-init netplan.io cloud-guest-utils
  openssh-server sudo python3 acl e2fsprogs xfsprogs btrfs-progs fdisk iproute2 iputils-ping procps'

die() {
  echo "$*" >&2
  exit 1
}

install_system() {
  # shellcheck disable=SC2016 # apt expands the variable.
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | head -n 1)
  [ -n "$mirror" ] || die 'apt has no Debian package lists; add a Debian source and run apt-get update'
  # The mount namespace keeps an interrupted build from leaving mounts behind.
  unshare --mount mmdebstrap --variant=minbase --dpkgopt=force-unsafe-io --include="$packages" trixie "$root" \
    "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main"
}

configure_system() {
  # A test guest must never probe a cloud's metadata service.
  echo 'datasource_list: [NoCloud, None]' >"$root/etc/cloud/cloud.cfg.d/99-nocloud.cfg"
  echo 'LABEL=root / ext4 rw,discard,errors=remount-ro,x-systemd.growfs 0 1' >"$root/etc/fstab"
  echo '127.0.0.1 localhost' >"$root/etc/hosts"
  rm -f "$root"/etc/ssh/ssh_host_* "$root/etc/hostname" "$root/var/lib/dbus/machine-id"
  : >"$root/etc/machine-id"
  chroot "$root" systemctl --quiet enable systemd-networkd
}

write_disk() {
  disk=$work/disk.raw
  truncate -s 2G "$disk"
  printf '%s\n' 'label: gpt' 'start=1MiB,size=127MiB,type=U' 'start=128MiB,size=1900MiB,type=L' | sfdisk -q "$disk"
  esp=$disk@@1M
  printf '%s\n' 'linux /vmlinuz' 'initrd /initrd.img' 'options root=LABEL=root ro console=ttyS0' >"$work/debian.conf"
  mformat -i "$esp" -T $((127 * 2048)) -h 16 -s 63 ::
  mmd -i "$esp" ::/EFI ::/EFI/BOOT ::/loader ::/loader/entries
  mcopy -i "$esp" "$root/usr/lib/systemd/boot/efi/systemd-bootx64.efi" ::/EFI/BOOT/BOOTX64.EFI
  mcopy -i "$esp" "$root"/boot/vmlinuz-* ::/vmlinuz
  mcopy -i "$esp" "$root"/boot/initrd.img-* ::/initrd.img
  mcopy -i "$esp" "$work/debian.conf" ::/loader/entries/
  mke2fs -q -F -t ext4 -L root -E offset=$((128 * 1024 * 1024)) -d "$root" "$disk" 1900M
  qemu-img convert -f raw -O qcow2 "$disk" "$work/disk.qcow2"
}

[ "$(id -u)" -eq 0 ] || die 'building the stock image needs root'
work=$(mktemp -d "$output.XXXXXX")
root=$work/root
trap 'rm -rf --one-file-system "$work"' EXIT
trap 'exit 130' INT TERM HUP

install_system
configure_system
write_disk
mv "$work/disk.qcow2" "$output"
