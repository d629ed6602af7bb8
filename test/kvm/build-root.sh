#!/bin/sh
# Usage: build-root.sh DIRECTORY ARCH [PACKAGE...]
# Unpacks a Debian 13 host with a kernel and QEMU 10. None of its programs run, so ARCH may be a foreign architecture.
set -eu
umask 022
PATH=$PATH:/usr/sbin:/sbin
root=${1:?usage: build-root.sh DIRECTORY ARCH [PACKAGE...]}
arch=${2:?usage: build-root.sh DIRECTORY ARCH [PACKAGE...]}
shift 2
[ ! -d "$root" ] || exit 0

packages="base-files dash coreutils util-linux mount busybox kmod procps dropbear-bin openssh-client libstdc++6 libatomic1"
packages="$packages linux-image-cloud-$arch qemu-system-arm qemu-utils virtiofsd $*"
case $arch in
  amd64) packages="$packages qemu-system-x86 ovmf" ;;
  arm64) packages="$packages qemu-efi-aarch64" ;;
esac
# shellcheck disable=SC2016 # apt expands the variable.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | head -n 1)
: "${mirror:?apt has no Debian package lists}"

partial=$root.partial
rm -rf "$partial"
mmdebstrap --variant=extract --format=directory --architectures="$arch" --include="$packages" \
  trixie "$partial" "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main"
rm -rf "$partial/var/cache/apt" "$partial/var/lib/apt" "$partial/usr/share/doc" "$partial/usr/share/locale"
depmod -b "$partial" "$(ls "$partial/usr/lib/modules")"
mv "$partial"/boot/vmlinuz-* "$partial/boot/vmlinuz"
printf '%s\n' root:x:0:0::/root:/bin/sh tester:x:1700:1700::/home/tester:/bin/sh >"$partial/etc/passwd"
printf '%s\n' root:x:0: kvm:x:993: tester:x:1700: >"$partial/etc/group"
echo '127.0.0.1 localhost' >"$partial/etc/hosts"
od -An -N16 -tx1 /dev/urandom | tr -d ' ' >"$partial/etc/machine-id"
mv "$partial" "$root"
