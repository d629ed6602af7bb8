# shellcheck shell=dash
# Usage: reset-disk.sh SERIAL FS PROOF PATH
# Reformats a damaged data disk that the host has already snapshotted, if a second check yields the same PROOF.
# The host prepends the setup functions. Prints one of:
#   reset TYPE     the disk was reformatted
#   kept REASON    mkfs was not started
#   begun REASON   mkfs was started and failed
set -u
WORK_DIR=${0%/*}

refuse() {
  printf 'kept %s\n' "$*"
  exit 0
}

main() {
  local serial="$1" wanted_type="$2" expected_proof="$3" path="$4" device number type loop finding permissions
  find_device "$serial" || refuse 'its disk is no longer attached'
  device=$REPLY
  number=$(cat "/sys/block/${device##*/}/dev")
  [ -z "$(first_mount_point "$number")" ] || refuse 'the disk is now mounted'
  ! is_in_use "$device" || refuse "its disk is in use by $REPLY"
  blkid -p -o export "$device" >"$WORK_DIR/found" 2>"$WORK_DIR/output" || refuse "blkid no longer recognizes the disk ($(last_error))"
  type=$(sed -n 's/^TYPE=//p' "$WORK_DIR/found")
  make_mount_point "$path" || refuse "the mount point is unusable ($(last_error))"
  ! probe_mount "$device" "$type" || refuse 'the file system now mounts'
  loop=$REPLY
  finding=$(confirm_damage "$device" "$type" "$loop") || refuse "a second check did not confirm the damage (${finding:-no reason given})"
  [ "${finding%% *}" = "$expected_proof" ] || refuse 'the damage differs from the first check'
  [ "$wanted_type" = auto ] || type=$wanted_type
  command -v "mkfs.$type" >/dev/null || refuse "the guest has no mkfs.$type"
  permissions=$(stat -c '%a %u:%g' "$path") || refuse "the mount point cannot be inspected"
  # A program may have opened the disk while the checker ran.
  ! is_in_use "$device" || refuse "its disk is in use by $REPLY"
  if make_filesystem "$device" "$type" damaged; then
    # Mount it only to set its permissions and label. The next setup mounts it at PATH.
    mkdir -p "$WORK_DIR/probe"
    if mount -t "$type" "$device" "$WORK_DIR/probe"; then
      inherit_permissions "$WORK_DIR/probe" "$permissions"
      # The policy defines the label for PATH, so copy it from the mount point.
      relabel "$path"
      if has_selinux; then chcon --reference="$path" "$WORK_DIR/probe"; fi
      umount "$WORK_DIR/probe"
    fi 2>/dev/null
    printf 'reset %s\n' "$type"
    exit 0
  fi
  # mkfs may have written to the disk, and may still be writing.
  printf 'begun %s\n' "mkfs.$type failed ($(last_error))"
}

main "$@"
