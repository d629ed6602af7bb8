#!/bin/sh
# Usage: build-systemd-root.sh DIRECTORY
# Installs a Debian 13 host with systemd, logind, a user bus and QEMU. Needs root, a Debian apt source and mmdebstrap.
set -eu
umask 022
root=${1:?usage: build-systemd-root.sh DIRECTORY}
packages='systemd dbus dbus-user-session libpam-systemd qemu-system-x86 qemu-utils virtiofsd openssh-client uidmap libstdc++6 libatomic1'
# shellcheck disable=SC2016 # apt expands the variable.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | head -n 1)
: "${mirror:?apt has no Debian package lists}"

[ ! -d "$root" ] || exit 0
rm -rf "$root.partial"
# The mount namespace keeps an interrupted build from leaving mounts behind.
unshare --mount mmdebstrap --variant=essential --format=directory --dpkgopt=force-unsafe-io --include="$packages" \
  trixie "$root.partial" "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main"
mv "$root.partial" "$root"
