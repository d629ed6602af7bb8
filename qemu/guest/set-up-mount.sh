# shellcheck shell=sh disable=SC2154,SC2034
# Functions that format and mount data disks. Only make_filesystem runs mkfs.

# Precondition: the disk is proven empty.
format_disk() {
  choose_type
  if ! make_mount_point; then
    warn "$path: its disk is empty, but cannot be mounted there ($(last_error))"
  elif ! permissions=$(stat -c '%a %u:%g' "$path"); then
    warn "$path: its disk is empty, but the mount point cannot be inspected"
  elif ! command -v "mkfs.$type" >/dev/null; then
    warn "$path: its disk is empty, but the guest has no mkfs.$type"
  elif ! make_filesystem empty; then
    warn "$path: its disk could not be formatted ($(last_error))"
  elif mount_disk "$type"; then
    inherit_permissions "$path"
    # A new file system has no SELinux label, which denies access to confined services.
    relabel "$path"
    printf 'formatted %s %s\n' "$serial" "$type"
  else
    warn "$path: its disk was formatted but not mounted ($(last_error))"
  fi
}

# inherit_permissions DIR: gives the new file system at DIR the mode and owner of its mount point ($permissions). For
# example, a disk at /tmp stays world-writable.
inherit_permissions() {
  chmod "${permissions% *}" "$1" && chown "${permissions#* }" "$1"
}

choose_type() {
  case $fs in
    auto) if supports_xfs; then type=xfs; else type=ext4; fi ;;
    *) type=$fs ;;
  esac
}

# make_filesystem empty|damaged: formats $device as $type. mkfs is forced only for a damaged disk. An empty disk must
# pass the checks of mkfs itself and must not have been written since boot.
make_filesystem() {
  if [ "$1" = empty ] && was_written_since_boot; then
    echo 'the disk has been written to since the guest booted' >"$work/output"
    return 1
  fi
  force=''
  case $1-$type in
    damaged-xfs) force=-f ;;
    damaged-*) force=-F ;;
  esac
  "mkfs.$type" -q ${force:+"$force"} "$device" >"$work/output" 2>&1 </dev/null || {
    mkfs_status=$?
    [ -s "$work/output" ] || echo "exit status $mkfs_status" >"$work/output"
    return 1
  }
}

# The host cannot see writes that are still in the guest's cache, so flush them and count the written sectors.
was_written_since_boot() {
  blockdev --flushbufs "$device" 2>/dev/null || return 0
  count_sectors
  [ "$sectors" -ne 0 ]
}

count_sectors() { read -r _ _ _ _ _ _ sectors _ <"/sys/block/$name/stat"; }

# XFS needs at least 300 MiB.
supports_xfs() {
  command -v mkfs.xfs >/dev/null || return 1
  [ "$(cat "/sys/block/$name/size")" -ge $((300 * 2048)) ] || return 1
  grep -qw xfs /proc/filesystems || modprobe xfs 2>/dev/null
}

# Errors go to $work/output.
make_mount_point() {
  if [ -L "$path" ] || { [ -e "$path" ] && [ ! -d "$path" ]; }; then
    echo "$path is not a directory" >"$work/output"
    return 1
  fi
  mkdir -p "$path" 2>"$work/output"
}

# mount_disk TYPE: mounts the disk at $path and restores the mounts that it hides. Errors go to $work/output.
mount_disk() {
  make_mount_point || return 1
  mounts_below >"$work/below"
  if hidden=$(grep -vE '^/ [^ ]+ (virtiofs|9p|ext4|xfs) ' "$work/below"); then
    # At the next boot, the disk is mounted before the mounts below it.
    add_fstab_entry "$1"
    printf 'it would hide the mounts at %s; restart the node to mount them in order\n' "$(echo "$hidden" | cut -d' ' -f2 | tr '\n' ' ' | sed 's/ $//')" >"$work/output"
    return 1
  fi
  find_hidden_files
  mount_with_timeout "$1" discard || return 1
  while read -r _ at mount_type source flags options; do restore_submount </dev/null; done <"$work/below"
  warn_about_hidden_files disk
  add_fstab_entry "$1"
}

# Sets $covered if mounting at $path would hide a file. Directories are ignored because they may be mount points.
find_hidden_files() { covered=$(timeout 10 find "$path" -xdev -mindepth 1 ! -type d | head -n 1); }

# warn_about_hidden_files disk|share
warn_about_hidden_files() {
  [ -z "$covered" ] || warn_about_usable_mount "hides existing files in that directory until the $1 is unmounted"
}

# Prints `ROOT AT TYPE SOURCE FLAGS OPTIONS` for each mount below $path, in mount order.
mounts_below() {
  BELOW="$(real_path)/" awk 'index($5, ENVIRON["BELOW"]) == 1 { for (i = 7; $i != "-"; i++); print $4, $5, $(i + 1), $(i + 2), $6, $(i + 3) }' /proc/self/mountinfo
}

# Mounts a hidden share or disk again on top of the new mount. The original mount stays, so open files remain valid.
restore_submount() {
  at=$(printf '%b' "$(printf '%s' "$at" | sed 's/\\/\\0/g')")
  case $mount_type in
    virtiofs | 9p) what='the share' flags=$flags,$options ;;
    *) what='the disk' ;;
  esac
  mkdir -p "$at" && timeout 30 mount -t "$mount_type" -o "$flags" "$source" "$at" >"$work/output" 2>&1 && return 0
  warn_about_usable_mount "hides $what that is mounted at $at ($(last_error)); restart the node to restore it"
}

# Prints the last line of $work/output, skipping the dmesg hint that mount(8) appends.
last_error() { grep -v 'dmesg(1) may have more' "$work/output" | tail -n 1; }

# add_fstab_entry TYPE: the fstab type `paddock` makes mount(8) call mount.paddock, which probes the disk first.
add_fstab_entry() {
  case $1 in
    ext4 | xfs) mount_type=paddock ;;
    *) mount_type=$1 ;;
  esac
  # Use the serial because device order can change between boots.
  printf '/dev/disk/by-id/virtio-%s %s %s discard,nofail 0 0\n' "$serial" "$(escape_mount_path "$path")" "$mount_type" >>"$work/fstab"
}

# Installs mount.paddock, then the fstab entries that depend on it.
persist_mounts() {
  if [ -s "$work/fstab" ]; then
    functions=$(sed -n '/^# mount.paddock begin/,/^# mount.paddock end/p; /^# mount.paddock end/q' "$0")
    write_file /sbin/mount.paddock 755 0:0 "#!/bin/sh$nl$functions${nl}mount_helper \"\$@\"$nl" || return 1
  fi
  write_fstab_block paddock "$work/fstab"
}
