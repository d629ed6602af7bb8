# shellcheck shell=dash
# Keeps systemd from waiting for a detached disk. The guest boots once more with its old fstab, and may have been stopped
# when the disk was detached. So a generator masks the mount units of absent disks until setup has rewritten fstab.

install_mount_generator() {
  local directory=/etc/systemd/system-generators functions
  functions=$(sed -n '/^# generator begin/,/^# generator end/p' "$0")
  [ -d "$directory" ] || mkdir -p "$directory" || return 1
  write_file "$directory/paddock-disks" 755 0:0 "#!/bin/sh$NL$functions${NL}mask_detached_mounts \"\$2\"$NL"
}

# Call this after fstab is written. A share or a unit of the user can then use the mount point.
unmask_detached_mounts() {
  [ ! -e /run/systemd/generator.early/.paddock-masks ] || timeout 120 systemctl daemon-reload </dev/null 9>&- || :
}

# generator begin
# mask_detached_mounts UNIT_DIRECTORY: mounts below a masked mount unit do not depend on it.
mask_detached_mounts() {
  local directory="$1" serials source target rest is_managed='' unit
  list_disk_serials || return 0
  serials=$REPLY
  while read -r source target rest; do
    case "$is_managed$source $target $rest" in
      '# paddock begin'*) is_managed=yes ;;
      'yes# paddock end'*) break ;;
      yes/dev/disk/by-id/virtio-*)
        case $serials in *" ${source#*/virtio-} "*) continue ;; esac
        target=$(printf '%s\n' "$target" | sed 's/\\040/ /g; s/\\134/\\/g')
        # systemd resolves the symlinks in a mount point.
        unit=$(systemd-escape --path --suffix=mount "$(readlink -m "$target")") || continue
        ln -s /dev/null "$directory/$unit" && : >"$directory/.paddock-masks"
        ;;
    esac
  done </etc/fstab
  return 0
}

# Sets $REPLY to the serials of the virtio disks, each between spaces. Fails if the kernel has not probed all of them
# yet, because a late disk must not count as detached.
list_disk_serials() {
  local device vendor product file serial
  REPLY=' '
  for device in /sys/bus/pci/devices/*; do
    read -r vendor <"$device/vendor" && read -r product <"$device/device" || return 1
    case $vendor:$product in 0x1af4:0x1001 | 0x1af4:0x1042) ;; *) continue ;; esac
    serial=''
    for file in "$device"/virtio*/block/*/serial; do read -r serial 2>/dev/null <"$file"; done
    [ -n "$serial" ] || return 1
    REPLY="$REPLY$serial "
  done
}
# generator end
