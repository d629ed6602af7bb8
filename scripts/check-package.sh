#!/bin/sh
# Usage: check-package.sh PADDOCK IMAGE ACCELERATOR
# Boots a temporary lab with an installed Paddock, and tests its network, a writable 9p share and a snapshot.
# The workflows run this script on macOS, so it must not rely on GNU tools.
set -eu

if [ $# -ne 3 ]; then
  echo 'usage: check-package.sh PADDOCK IMAGE ACCELERATOR' >&2
  exit 2
fi
program=$1
image=$2
accelerator=$3
work=$(mktemp -d "${TMPDIR:-/tmp}/paddock-check-XXXXXX")
# The purge must not reach a lab that the caller has selected.
export PADDOCK_HOME="$work/lab"
unset PADDOCK_LAB PADDOCK_REMOTE

clean_up() {
  status=$?
  if [ "$status" -ne 0 ]; then
    for node in main peer; do
      "$program" logs "$node" >&2 || true
      "$program" logs "$node" --source qemu >&2 || true
    done
  fi
  if [ -d "$PADDOCK_HOME" ]; then "$program" purge --yes; fi
  rm -rf "$work"
  exit "$status"
}
trap clean_up EXIT
trap 'exit 130' INT TERM

guest() {
  "$program" exec main -- sh -ec "$1" </dev/null
}

# expect SUBJECT ACTUAL EXPECTED
expect() {
  if [ "$2" != "$3" ]; then
    echo "error: $1 is \"$2\" instead of \"$3\"" >&2
    exit 1
  fi
}

# Sends the name of the stage through the share in both directions, pings the peer and opens the root shell.
check_lab() {
  echo "$1" >"$work/share/$1.host"
  guest "cat /src/$1.host >/src/$1.guest"
  expect "the guest's copy of a shared file" "$(cat "$work/share/$1.guest")" "$1"
  guest 'sudo ping -c 1 -w 60 peer'
  # Only a guest with systemd serves the root shell.
  if guest 'test -d /run/systemd/system'; then
    expect 'the user of the root shell' "$(echo 'id -un' | "$program" console main --root)" root
  fi
}

mkdir "$work/share"
cat >"$work/paddock.yml" <<MANIFEST
all:
  vars: { vm_accel: $accelerator, vm_cpu: 1, vm_mem: 1GiB, vm_disk: 16GiB, vm_disks: [] }
  hosts:
    10.10.10.10:
      nodename: main
      vm_shares: [{ host: share, guest: /src, readonly: false, transport: 9p }]
    10.10.10.11: { nodename: peer }
MANIFEST

"$program" up --yes -f "$work/paddock.yml" --image "$image"
check_lab booted

boot_id=$(guest 'cat /proc/sys/kernel/random/boot_id')
guest 'echo saved >note'
"$program" snapshot save ready
check_lab saved

guest 'echo changed >note'
"$program" snapshot restore ready --yes
expect 'the restored file' "$(guest 'cat note')" saved
expect 'the boot ID after the restore' "$(guest 'cat /proc/sys/kernel/random/boot_id')" "$boot_id"
check_lab restored

echo 'The package passed all checks.'
