#!/bin/sh
# Usage: build-debian-mini.sh SUITE OUTPUT.qcow2 [RECIPE]
# Builds the mini image from the packages and kernel of one Debian release. The host's package lists do not change.
set -eu
suite=${1:?usage: build-debian-mini.sh SUITE OUTPUT.qcow2}
output=${2:?usage: build-debian-mini.sh SUITE OUTPUT.qcow2}
[ ! -f "$output" ] || exit 0
# shellcheck disable=SC2016 # apt expands the variable.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | head -n 1)
: "${mirror:?apt has no Debian package lists}"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/lists/partial"
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main" >"$work/sources.list"
cat >"$work/apt.conf" <<END
Dir::Etc::sourcelist "$work/sources.list";
Dir::Etc::sourceparts "/dev/null";
Dir::State::lists "$work/lists";
Dir::State::status "/dev/null";
Dir::Cache "$work";
APT::Sandbox::User "root";
END
export APT_CONFIG="$work/apt.conf"
apt-get update -q
sh "${3:-$(dirname "$0")/../../../qemu/images/mini}/build.sh" "$output" "$work/cache"
