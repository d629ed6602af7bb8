#!/bin/sh
# Usage: build-debian-root.sh SUITE DIRECTORY
# Installs a Debian host that has only apt and the essential packages. Needs root, a Debian apt source and mmdebstrap.
set -eu
umask 022
suite=${1:?usage: build-debian-root.sh SUITE DIRECTORY}
root=${2:?usage: build-debian-root.sh SUITE DIRECTORY}
# shellcheck disable=SC2016 # apt expands the variable.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | head -n 1)
: "${mirror:?apt has no Debian package lists}"

[ ! -d "$root" ] || exit 0
rm -rf "$root.partial"
# The mount namespace keeps an interrupted build from leaving mounts behind.
unshare --mount mmdebstrap --variant=apt --format=directory --dpkgopt=force-unsafe-io \
  "$suite" "$root.partial" "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main"
mv "$root.partial" "$root"
