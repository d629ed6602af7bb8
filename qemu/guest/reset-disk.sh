# shellcheck shell=sh disable=SC2154,SC2034
# Usage: reset-disk.sh SERIAL FS PROOF PATH
# Reformats a damaged data disk that the host has already snapshotted, if a second check yields the same PROOF.
# The host prepends the setup functions. Prints one of:
#   reset TYPE     the disk was reformatted
#   kept REASON    mkfs was not started
#   begun REASON   mkfs was started and failed
set -u
work=${0%/*}
serial=$1 fs=$2 expected=$3 path=$4

refuse() {
  printf 'kept %s\n' "$*"
  exit 0
}

find_device || refuse 'its disk is no longer attached'
[ -z "$(mount_of_disk)" ] || refuse 'the disk is now mounted'
! is_in_use || refuse "its disk is in use by $held_by"
blkid -p -o export "$device" >"$work/found" 2>"$work/output" || refuse "blkid no longer recognizes the disk ($(last_error))"
type=$(sed -n 's/^TYPE=//p' "$work/found")
make_mount_point || refuse "the mount point is unusable ($(last_error))"
! probe_mount "$type" || refuse 'the file system now mounts'
is_damaged "$type" || refuse "a second check did not confirm the damage (${reason:-no reason given})"
[ "$proof" = "$expected" ] || refuse 'the damage differs from the first check'
[ "$fs" = auto ] || type=$fs
command -v "mkfs.$type" >/dev/null || refuse "the guest has no mkfs.$type"
permissions=$(stat -c '%a %u:%g' "$path") || refuse "the mount point cannot be inspected"
# A program may have opened the disk while the checker ran.
! is_in_use || refuse "its disk is in use by $held_by"
if make_filesystem damaged; then
  # Mount it only to set its permissions and label. The next setup mounts it at PATH.
  mkdir -p "$work/probe"
  if mount -t "$type" "$device" "$work/probe"; then
    inherit_permissions "$work/probe"
    # The policy defines the label for PATH, so copy it from the mount point.
    relabel "$path"
    if has_selinux; then chcon --reference="$path" "$work/probe"; fi
    umount "$work/probe"
  fi 2>/dev/null
  printf 'reset %s\n' "$type"
  exit 0
fi
# mkfs may have written to the disk, and may still be writing.
printf 'begun %s\n' "mkfs.$type failed ($(last_error))"
