# shellcheck shell=sh disable=SC2154,SC2034
# Setup stage for data disks: formats empty disks and mounts ext4 and XFS. Any other disk is left unchanged.
# The disk functions in all setup files share $serial, $fs, $path and the variables that find_device sets.

# Input lines: `disk SERIAL FS blank|unproven PATH`. `blank` means that the host verified that the disk was never
# written.
stage_disks() {
  : >"$work/fstab"
  while read -r _ serial fs blank path; do prepare_disk </dev/null; done
  persist_mounts || warn 'data disks will not be mounted after a reboot: /etc/fstab or /sbin/mount.paddock cannot be written'
}

prepare_disk() {
  find_device || {
    warn "$path: no disk with the serial $serial appeared"
    return
  }
  # Mounts are matched by device number because device names and symlinks can change.
  at=$(mount_of_disk)
  real=$(real_path)
  if is_mounted_at_path; then
    add_fstab_entry "$(awk -v number="$number" '$3 == number { for (i = 7; i < NF; i++) if ($i == "-") { print $(i + 1); exit } }' /proc/self/mountinfo)"
  elif [ -n "$at" ] && [ "$at" != "$real" ]; then
    warn "$path: its disk is mounted at $at, and is left there"
  elif [ -n "$seen" ]; then
    warn "$path: another file system is mounted there, so its disk was not mounted"
  elif is_in_use; then
    warn "$path: its disk is in use by $held_by and was left unchanged"
  else
    inspect_disk
  fi
  if is_mounted_at_path; then
    printf 'mounted %s\n' "$serial"
  elif ! grep -q "/virtio-$serial " "$work/fstab"; then
    # Keep the fstab entry, since the user may repair the disk and reboot. mount.paddock will not mount it while
    # damaged.
    grep "^/dev/disk/by-id/virtio-$serial " /etc/fstab >>"$work/fstab" 2>/dev/null
  fi
}

# Succeeds if the topmost mount at the path is the root of this disk. Sets $seen, which is empty if nothing is mounted.
is_mounted_at_path() {
  seen=$(TARGET=$real awk '$5 == ENVIRON["TARGET"] { top = $3 $4 } END { print top }' /proc/self/mountinfo)
  [ "$seen" = "$number/" ]
}

# Sets $device (/dev/vdb), $name (vdb) and $number (MAJOR:MINOR). Waits up to 5 s, since a disk can appear after boot.
find_device() {
  tries=0
  while [ "$tries" -lt 20 ]; do
    for dir in /sys/block/*; do
      [ "$(cat "$dir/serial" 2>/dev/null)" = "$serial" ] || continue
      name=${dir##*/}
      device=/dev/$name
      number=$(cat "$dir/dev")
      return 0
    done
    tries=$((tries + 1))
    sleep 0.25
  done
  return 1
}

inspect_disk() {
  blkid -p -o export "$device" >"$work/found" 2>"$work/output"
  probed=$?
  type=$(sed -n 's/^TYPE=//p' "$work/found")
  usage=$(sed -n 's/^USAGE=//p' "$work/found")
  table=$(sed -n 's/^PTTYPE=//p' "$work/found")
  case $probed in
    0)
      if [ -n "$table" ]; then
        warn "$path: its disk has a partition table ($table) and was left unchanged"
      elif [ "$usage" = filesystem ] && { [ "$type" = ext4 ] || [ "$type" = xfs ]; }; then
        mount_existing
      else
        warn "$path: its disk holds ${type:-unrecognized data} and was left unchanged"
      fi
      ;;
    2) format_when_blank ;;
    8) warn "$path: its disk has several signatures and was left unchanged" ;;
    *) warn "$path: blkid could not probe its disk (exit status $probed), so it was left unchanged" ;;
  esac
}

mount_existing() {
  if ! probe_mount "$type"; then
    diagnose
  elif ! mount_disk "$type"; then
    warn "$path: its $type file system does not mount and was left unchanged ($(last_error))"
  elif [ "$fs" != auto ] && [ "$fs" != "$type" ]; then
    warn_about_usable_mount "its disk holds $type, not $fs, and is used as it is"
  fi
}

# A missing signature does not prove that a disk is empty. The format may be unknown, and blkid ignores read errors.
format_when_blank() {
  recovery_hint="see disk list for its snapshots, or save its data with disk export. Once ext4 or XFS on $device is repaired or created, up mounts it"
  [ -s "$work/output" ] || dd if="$device" bs=65536 count=1 of=/dev/null 2>"$work/dd" || grep -v records "$work/dd" >"$work/output"
  if [ -s "$work/output" ]; then
    warn "$path: its disk cannot be read and was left unchanged ($(last_error))"
  elif [ "$blank" != blank ]; then
    warn "$path: its disk has no signature but was written to, and was left unchanged; $recovery_hint"
  elif reads_as_zero; then
    format_disk
  else
    warn "$path: its disk has no signature but is not proven empty, and was left unchanged; $recovery_hint"
  fi
}

# Checks both ends of the disk, where signatures are stored, and samples in between. A read error fails the check.
reads_as_zero() {
  kib=$(($(cat "/sys/block/$name/size") / 2))
  [ "$kib" -ge 1 ] || return 1
  zero_at 0 64 || return 1
  zero_at "$((kib > 4096 ? kib / 64 - 64 : 0))" 65 || return 1
  part=1
  while [ "$part" -lt 16 ]; do
    zero_at "$((kib * part / 1024))" 1 || return 1
    part=$((part + 1))
  done
}

# zero_at START COUNT, in units of 64 KiB
zero_at() {
  other=$({ dd if="$device" bs=65536 skip="$1" count="$2" 2>/dev/null || echo unreadable; } | tr -d '\000' | head -c 1 | wc -c)
  [ "$other" -eq 0 ]
}
