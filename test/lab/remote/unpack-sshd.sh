#!/bin/sh
# Usage: unpack-sshd.sh DIRECTORY
# Unpacks Debian's OpenSSH server and the libraries that it lacks. Installing the package would start a service.
set -eu
target=$1
[ ! -e "$target" ] || exit 0
work=$(mktemp -d "$target.XXXXXX")
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"
cd "$work"
libraries=$(apt-get -s install --no-install-recommends openssh-server | awk '$1 == "Inst" && $2 ~ /^lib/ { print $2 }')
# shellcheck disable=SC2086
apt-get download -qq openssh-server $libraries 2>/dev/null
for package in ./*.deb; do dpkg-deb -x "$package" root; done
mv root "$target"
