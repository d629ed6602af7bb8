# shellcheck shell=dash
# Functions that format and mount data disks. Only make_filesystem runs mkfs.

# Precondition: the disk is proven empty.
format_disk() {
  local serial="$1" device="$2" type="$3" path="$4" options="$5" permissions
  if [ "$type" = auto ]; then
    if supports_xfs "$device"; then type=xfs; else type=ext4; fi
  fi
  if ! make_mount_point "$path"; then
    warn "$path: its disk is empty, but cannot be mounted there ($(last_error))"
  elif ! permissions=$(stat -c '%a %u:%g' "$path"); then
    warn "$path: its disk is empty, but the mount point cannot be inspected"
  elif ! command -v "mkfs.$type" >/dev/null; then
    warn "$path: its disk is empty, but the guest has no mkfs.$type"
    [ "$type" != xfs ] || suggest_remedy "$serial" apt-get dnf mkfs.ext4
  elif ! make_filesystem "$device" "$type" empty; then
    warn "$path: its disk could not be formatted ($(last_error))"
  elif mount_disk "$serial" "$device" "$type" "$path" "$options"; then
    if has_option "$options" ro; then remount_flags "$device" "$type" "$path" rw; fi
    inherit_permissions "$path" "$permissions"
    # A new file system has no SELinux label, which denies access to confined services.
    relabel "$path"
    if has_option "$options" ro; then remount_flags "$device" "$type" "$path" "$options"; fi
    printf 'formatted %s %s\n' "$serial" "$type"
  else
    warn "$path: its disk was formatted but not mounted ($(last_error))"
  fi
}

# inherit_permissions DIR 'MODE UID:GID': gives the new file system at DIR the mode and owner of its mount point. For
# example, a disk at /tmp stays world-writable.
inherit_permissions() {
  local dir="$1" permissions="$2"
  chmod "${permissions% *}" "$dir" && chown "${permissions#* }" "$dir"
}

# make_filesystem DEVICE TYPE empty|damaged: mkfs is forced only for a damaged disk. An empty disk must pass the
# checks of mkfs itself and must not have been written since boot.
make_filesystem() {
  local device="$1" type="$2" condition="$3" options status
  if [ "$condition" = empty ] && was_written_since_boot "$device"; then
    echo 'the disk has been written to since the guest booted' >"$WORK_DIR/output"
    return 1
  fi
  # Discarding an empty disk frees nothing, and makes qcow2 allocate and flush a table for every 512 MiB.
  case $condition-$type in
    damaged-xfs) options=-f ;;
    damaged-*) options=-F ;;
    empty-xfs) options=-K ;;
    *) options=-Enodiscard ;;
  esac
  "mkfs.$type" -q "$options" "$device" >"$WORK_DIR/output" 2>&1 </dev/null || {
    status=$?
    [ -s "$WORK_DIR/output" ] || echo "exit status $status" >"$WORK_DIR/output"
    return 1
  }
}

# The host cannot see writes that are still in the guest's cache, so flush them and count the written sectors.
was_written_since_boot() {
  local device="$1"
  blockdev --flushbufs "$device" 2>/dev/null || return 0
  count_written_sectors "$device"
  [ "$REPLY" -ne 0 ]
}

# count_written_sectors DEVICE: sets $REPLY to the number of sectors written since boot. An unreadable counter is a
# fatal error under `set -u`, so it cannot be mistaken for zero.
count_written_sectors() {
  local device="$1" sectors
  unset sectors
  read -r _ _ _ _ _ _ sectors _ <"/sys/block/${device##*/}/stat"
  REPLY=$sectors
}

# XFS needs at least 300 MiB.
supports_xfs() {
  local device="$1"
  command -v mkfs.xfs >/dev/null || return 1
  [ "$(cat "/sys/block/${device##*/}/size")" -ge $((300 * 2048)) ] || return 1
  grep -qw xfs /proc/filesystems || modprobe xfs </dev/null 2>/dev/null 9>&-
}

# Errors go to $WORK_DIR/output.
make_mount_point() {
  local path="$1"
  if [ -L "$path" ] || { [ -e "$path" ] && [ ! -d "$path" ]; }; then
    echo "$path is not a directory" >"$WORK_DIR/output"
    return 1
  fi
  mkdir -p "$path" 2>"$WORK_DIR/output"
}

# Mounts the disk and restores the mounts that it hides. Errors go to $WORK_DIR/output.
mount_disk() {
  local serial="$1" device="$2" type="$3" path="$4" options="$5" unrestorable hidden_file
  make_mount_point "$path" || return 1
  mounts_below "$path" >"$WORK_DIR/below"
  if unrestorable=$(grep -vE '^/ [^ ]+ (virtiofs|9p|ext4|xfs) ' "$WORK_DIR/below"); then
    # At the next boot, the disk is mounted before the mounts below it.
    add_fstab_entry "$serial" "$type" "$path" "$options"
    printf 'it would hide the mounts at %s; restart the node to mount them in order\n' "$(echo "$unrestorable" | cut -d' ' -f2 | tr '\n' ' ' | sed 's/ $//')" >"$WORK_DIR/output"
    return 1
  fi
  find_hidden_file "$path"
  hidden_file=$REPLY
  mount_with_fallback "$device" "$type" "$path" "discard${options:+,$options}" "$options" || return 1
  restore_submounts "$path" <"$WORK_DIR/below"
  [ -z "$hidden_file" ] || warn_about_hidden_files "$path" disk
  add_fstab_entry "$serial" "$type" "$path" "$options"
}

# find_hidden_file PATH: sets $REPLY to a file that mounting at PATH would hide, or to nothing. Directories are ignored
# because they may be mount points.
find_hidden_file() { REPLY=$(timeout 10 find "$1" -xdev -mindepth 1 ! -type d | head -n 1); }

# warn_about_hidden_files PATH disk|share
warn_about_hidden_files() {
  local path="$1" kind="$2"
  warn_about_usable_mount "$path" "hides existing files in that directory until the $kind is unmounted"
}

# mounts_below PATH: prints `ROOT TARGET TYPE SOURCE FLAGS OPTIONS` for each mount below PATH, in mount order.
mounts_below() {
  BELOW="$(mount_table_path "$1")/" awk 'index($5, ENVIRON["BELOW"]) == 1 { for (i = 7; $i != "-"; i++); print $4, $5, $(i + 1), $(i + 2), $6, $(i + 3) }' /proc/self/mountinfo
}

# restore_submounts PATH: reads the output of mounts_below, and mounts each hidden share or disk again on top of the new
# mount. The original mounts stay, so open files remain valid.
restore_submounts() {
  local path="$1" target type source flags options kind
  while read -r _ target type source flags options; do
    unescape_mount_path "$target"
    target=$REPLY
    case $type in
      virtiofs | 9p) kind=share flags=$flags,$options ;;
      *) kind=disk ;;
    esac
    mkdir -p "$target" && timeout 30 mount -t "$type" -o "$flags" "$source" "$target" </dev/null >"$WORK_DIR/output" 2>&1 && continue
    warn_about_usable_mount "$path" "hides the $kind that is mounted at $target ($(last_error)); restart the node to restore it"
  done
}

# Prints the last line of $WORK_DIR/output, skipping the dmesg hint that mount(8) appends.
last_error() { grep -v 'dmesg(1) may have more' "$WORK_DIR/output" | tail -n 1; }

# The fstab type `paddock` makes mount(8) call mount.paddock, which probes the disk first.
add_fstab_entry() {
  local serial="$1" type="$2" path="$3" options="discard${4:+,$4}"
  case $type in ext4 | xfs) type=paddock ;; esac
  if [ "$type" = paddock ] && has_selinux && has_systemd && write_mount_service "$serial" "$path" "$options"; then
    options=x-systemd.requires=$REPLY,$options
  fi
  # By default, systemd gives up after 90 s. This limit exceeds those of the helper for the lock and the mount together.
  if has_systemd; then options=x-systemd.mount-timeout=21min,$options; fi
  # Use the serial because device order can change between boots.
  print_fstab_entry "/dev/disk/by-id/virtio-$serial" "$(escape_mount_path "$path")" "$type" "$options" >>"$WORK_DIR/fstab"
}

# write_mount_service SERIAL PATH OPTIONS: sets $REPLY to a service that mounts the disk ahead of its mount unit.
# At boot, SELinux confines mount helpers to a domain that may be unable to probe a disk, so the service runs
# mount.paddock in the context of this setup. If the service fails, the mount unit still tries the helper.
write_mount_service() {
  local serial="$1" path="$2" options="$3" service="paddock-mount-$1.service" device="/dev/disk/by-id/virtio-$1" context device_unit quoted
  context=$(id -Z) && device_unit=$(systemd-escape --path --suffix=device "$device") || return 1
  quoted=$(printf '%s\n' "$path" | sed 's/[\\"]/\\&/g; s/%/%%/g')
  write_file "/etc/systemd/system/$service" 644 0:0 "[Unit]
Description=Probe and mount the data disk $serial
DefaultDependencies=no
Requires=$device_unit
After=$device_unit local-fs-pre.target
RequiresMountsFor=\"${quoted%/*}/\"

[Service]
Type=oneshot
SELinuxContext=$context
ExecStart=-/bin/sh /sbin/mount.paddock $device \"$(printf '%s\n' "$quoted" | sed 's/\$/$$/g')\" -o $options
" || return 1
  REPLY=$service
}

# Installs mount.paddock, then the fstab entries that depend on it.
persist_mounts() {
  local functions
  if [ -s "$WORK_DIR/fstab" ]; then
    functions=$(print_wait_function && sed -n '/^# mount.paddock begin/,/^# mount.paddock end/p' "$0")
    write_file /sbin/mount.paddock 755 0:0 "#!/bin/sh$NL$functions${NL}mount_helper \"\$@\"$NL" || return 1
  fi
  write_fstab_block paddock "$WORK_DIR/fstab"
}
