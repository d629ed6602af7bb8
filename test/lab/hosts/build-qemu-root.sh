#!/bin/sh
# Usage: build-qemu-root.sh DIRECTORY VERSION
# Installs a minimal Debian 13 host with virtiofsd and QEMU 10, or QEMU 11 from the backports. Needs root, a Debian apt
# source and mmdebstrap.
set -eu
umask 022
root=${1:?usage: build-qemu-root.sh DIRECTORY VERSION}
version=${2:?usage: build-qemu-root.sh DIRECTORY VERSION}
packages='qemu-system-x86 qemu-utils ovmf virtiofsd openssh-client procps uidmap iproute2 mount libstdc++6 libatomic1'
# shellcheck disable=SC2016 # apt expands the variable.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | head -n 1)
: "${mirror:?apt has no Debian package lists}"
source="deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror"

case $version in
  10) set -- "$source trixie main" ;;
  11)
    packages="$packages qemu-system-arm qemu-efi-aarch64 lsof"
    pin='Package: src:qemu src:seabios\nPin: release n=trixie-backports\nPin-Priority: 990\n'
    set -- --setup-hook="printf '$pin' >\"\$1/etc/apt/preferences.d/qemu\"" \
      "$source trixie main" "$source trixie-backports main"
    ;;
  *) echo "build-qemu-root.sh: the version must be 10 or 11, not $version" >&2 && exit 2 ;;
esac

[ ! -d "$root" ] || exit 0
rm -rf "$root.partial"
# The mount namespace keeps an interrupted build from leaving mounts behind.
unshare --mount mmdebstrap --variant=essential --format=directory --dpkgopt=force-unsafe-io --include="$packages" \
  trixie "$root.partial" "$@"
mv "$root.partial" "$root"
