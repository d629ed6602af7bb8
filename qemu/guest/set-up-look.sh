# shellcheck shell=dash
# Functions that probe a disk without writing to it. The marked section is also installed as /sbin/mount.paddock, which
# mounts data disks at boot. A plain mount could write to a damaged disk before the host has snapshotted it.

# mount.paddock begin
# first_mount_point MAJOR:MINOR: prints the disk's first mount point.
first_mount_point() { awk -v number="$1" '$3 == number { print $5; exit }' /proc/self/mountinfo; }

# Prints a path as it appears in the mount table: escaped, with symlinks resolved.
mount_table_path() {
  local path="$1" resolved
  resolved=$(readlink -f "$path")
  escape_mount_path "${resolved:-$path}"
}

# fstab and mountinfo write a backslash and a space as octal escapes.
escape_mount_path() {
  case $1 in
    *[\\\ ]*) printf '%s\n' "$1" | sed 's/\\/\\134/g; s/ /\\040/g' ;;
    *) printf '%s\n' "$1" ;;
  esac
}

# Sets $REPLY to the path that a field of the mount table stands for.
unescape_mount_path() {
  REPLY=$1
  case $1 in *\\*) REPLY=$(printf '%b' "$(printf '%s' "$1" | sed 's/\\/\\0/g')") ;; esac
}

# Succeeds if the disk stays in use for 2 s, and sets $REPLY to its holders. Many programs open a disk only briefly.
is_in_use() {
  local device="$1" holders
  for _ in 1 2 3 4 5 6 7 8; do
    holders=$(list_holders "$device")
    [ -n "$holders" ] || return 1
    sleep 0.25
  done
  REPLY=${holders% }
}

# Lists the disk's users: stacked devices such as LVM and RAID, writable loop devices, and processes with write access.
list_holders() {
  local device="$1" dir backing_file read_only writer
  for dir in "/sys/block/${device##*/}/holders"/*; do [ ! -e "$dir" ] || printf '%s ' "${dir##*/}"; done
  for dir in /sys/block/loop*; do
    { read -r backing_file <"$dir/loop/backing_file" && read -r read_only <"$dir/ro"; } 2>/dev/null || continue
    [ "$backing_file $read_only" != "$device 0" ] || printf '%s ' "${dir##*/}"
  done
  # The mode of an fd symlink shows how the file was opened. Match by suffix to include processes in a chroot.
  # shellcheck disable=SC2012
  for writer in $(ls -l /proc/[0-9]*/fd 2>/dev/null |
    awk -v device="$device" '
      /^\/proc/ { split($0, at, "/") }
      /^l.w/ && substr($NF, length($NF) - length(device) + 1) == device { print at[3] }' | uniq); do
    printf '%s (pid %s) ' "$(cat "/proc/$writer/comm" 2>/dev/null)" "$writer"
  done
}

# probe_mount DEVICE TYPE: test-mounts the disk through a read-only loop device. Errors go to $WORK_DIR/output. Sets
# $REPLY to the loop device, under whose name the kernel logs errors.
# A direct mount writes to a damaged XFS before failing, and ext4 records errors even on a read-only mount. Making the
# disk itself read-only would break other writers.
probe_mount() {
  local device="$1" type="$2" loop status
  [ -e /dev/loop-control ] || modprobe loop </dev/null 2>/dev/null 9>&-
  for _ in 1 2 3 4 5; do
    loop=$(losetup -f 2>"$WORK_DIR/output") || break
    # Another process may have claimed the loop device.
    losetup -r "$loop" "$device" >"$WORK_DIR/output" 2>&1 || continue
    try_readonly_mount "$loop" "$type"
    status=$?
    losetup -d "$loop"
    sed "s|$loop|$device|g" "$WORK_DIR/output" >"$WORK_DIR/probe-output" && mv "$WORK_DIR/probe-output" "$WORK_DIR/output"
    REPLY=$loop
    return "$status"
  done
  echo "the guest has no loop device to probe the disk with: $(tail -n 1 "$WORK_DIR/output")" >"$WORK_DIR/output"
  REPLY=$loop
  return 1
}

try_readonly_mount() {
  local loop="$1" type="$2" options=ro
  case $type in
    # Override errors=panic, which would crash the guest.
    ext4) options=ro,noload,errors=continue ;;
    xfs) options=ro,norecovery ;;
  esac
  mkdir -p "$WORK_DIR/probe" &&
    mount -t "$type" -o "$options" "$loop" "$WORK_DIR/probe" >"$WORK_DIR/output" 2>&1 &&
    umount "$WORK_DIR/probe"
}

# Global MOUNT_TIMEOUT_SECONDS: the limit for the lock or a mount, which only the entry point of mount.paddock raises.
# BusyBox mounts sequentially, so this wait also delays its boot.
MOUNT_TIMEOUT_SECONDS=60

# Sets $REPLY to the uptime in seconds. Unlike the wall clock, uptime cannot be stepped.
read_uptime() {
  read -r REPLY _ </proc/uptime
  REPLY=${REPLY%%.*}
}

# Polls because not every flock has a timeout option.
acquire_lock() { wait_until "$MOUNT_TIMEOUT_SECONDS" flock -n 9; }

# Entry point of mount.paddock: DEVICE PATH [-o OPTIONS]. Ignores other flags. Like mount(8), returns 32 on failure.
mount_helper() {
  local device path options number status
  export PATH=/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C
  device=$(readlink -f "$1") path=$2 options=defaults
  while [ $# -gt 1 ]; do
    [ "$1" != -o ] || options=$2
    shift
  done
  # mount(8) also calls the helper for a remount, because it takes the type from fstab.
  case ,$options, in *,remount,*) exec mount -i -o "$options" "$device" "$path" ;; esac
  number=$(cat "/sys/class/block/${device##*/}/dev") || return 32
  # The fstab of a root disk from another node can name the serial of a raw disk.
  if is_raw_disk "$device"; then
    echo "$path: its disk is a raw disk, so it is not mounted" >&2
    return 32
  fi
  # Services start when the helper gives up, so it allows for a long log replay, also of the disks ahead of this one.
  [ ! -d /run/systemd/system ] || MOUNT_TIMEOUT_SECONDS=$((MOUNT_TIMEOUT_SECONDS * 10))
  # A concurrent setup probes and mounts the same disks.
  exec 9>/run/paddock.lock
  if ! acquire_lock; then
    echo "$path: another operation has held the disk lock for $MOUNT_TIMEOUT_SECONDS s, so the disk stays unmounted until the next paddock up" >&2
    return 32
  fi
  WORK_DIR=$(mktemp -d /run/paddock.XXXXXX) || return 32
  probe_and_mount "$device" "$number" "$path" "$options"
  status=$?
  [ "$status" -eq 0 ] || PREFIX=$path awk '{ print ENVIRON["PREFIX"] ": " $0 }' "$WORK_DIR/output" >&2
  rm -f "$WORK_DIR/output"
  rmdir "$WORK_DIR/probe" "$WORK_DIR" 2>/dev/null
  return "$status"
}

# Raw disks are the data disks that precede the seed on the PCI bus.
is_raw_disk() {
  local device="$1" dir serial is_passed=''
  for dir in /sys/bus/pci/devices/*/virtio*/block/*; do
    serial=''
    read -r serial 2>/dev/null <"$dir/serial"
    [ "$serial:$is_passed" != paddock_seed:yes ] || return 0
    [ "${dir##*/}" != "${device##*/}" ] || is_passed=yes
  done
  return 1
}

probe_and_mount() {
  local device="$1" number="$2" path="$3" options="$4" mounted_at type wanted
  : >"$WORK_DIR/output"
  mounted_at=$(first_mount_point "$number")
  [ "$mounted_at" != "$(mount_table_path "$path")" ] || return 0
  type=$(blkid -p -o value -s TYPE "$device")
  case $type in
    ext4 | xfs) ;;
    *)
      echo "its disk holds ${type:-no recognized file system}, so it is not mounted" >"$WORK_DIR/output"
      return 32
      ;;
  esac
  if [ -z "$mounted_at" ]; then
    if is_in_use "$device"; then
      echo "its disk is in use by $REPLY, so it is not mounted" >"$WORK_DIR/output"
      return 32
    fi
    probe_mount "$device" "$type" || return 32
  fi
  # Mount points under /run do not survive a reboot.
  mkdir -p "$path" 2>"$WORK_DIR/output" || return 32
  read_fstab_options "$path"
  wanted=$REPLY
  # BusyBox passes no flags to a helper, whereas util-linux passes at least one of these two.
  if ! has_option "$options" rw && ! has_option "$options" ro; then
    drop_options "$wanted" "$options"
    options=${REPLY:+$REPLY,}$options
  fi
  mount_with_fallback "$device" "$type" "$path" "$options" "$wanted" || return 32
}

# With ext4 multiple mount protection, the kernel can block for up to ten minutes.
mount_with_timeout() {
  local device="$1" type="$2" path="$3" options="$4"
  timeout -k 5 "$MOUNT_TIMEOUT_SECONDS" mount -t "$type" -o "$options" "$device" "$path" >"$WORK_DIR/output" 2>&1 && return 0
  [ -s "$WORK_DIR/output" ] || echo "mount did not end within $MOUNT_TIMEOUT_SECONDS s" >"$WORK_DIR/output"
  return 1
}
# mount.paddock end
