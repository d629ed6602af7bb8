# shellcheck shell=sh disable=SC2154,SC2034
# Setup stage for shared host directories. It never formats, checks or deletes their content.

# Input lines: `share TAG ro|rw PATH`.
stage_shares() {
  : >"$work/shares"
  detect_transport
  while read -r _ tag mode path; do prepare_share </dev/null; done
  write_fstab_block 'paddock shares' "$work/shares" || warn '/etc/fstab cannot be written, so shares will not be mounted after a reboot'
}

# Sets $type and $options. All shares of a VM use the same transport, and virtio device ID 9 is 9p.
detect_transport() {
  type=virtiofs options=''
  for device in /sys/bus/virtio/devices/*/device; do
    kind=''
    [ ! -r "$device" ] || read -r kind <"$device"
    [ "$kind" != 0x0009 ] || type=9p options=,trans=virtio,version=9p2000.L,msize=262144
  done
  # Host files have no usable labels. The policy has booleans that open nfs_t to confined services.
  if has_selinux; then options=$options,context=system_u:object_r:nfs_t:s0; fi
}

load_share_driver() {
  [ "$type" != 9p ] || modprobe 9pnet_virtio 2>/dev/null
  grep -qw "$type" /proc/filesystems || modprobe "$type" 2>/dev/null
}

prepare_share() {
  check_share_mount_point || return 0
  if ! load_share_driver; then
    warn "$path: the guest kernel does not support $type"
  elif [ "$mounted_source" = "$tag" ] || mount_share; then
    apply_share_mode
    # Store the effective mode, because write access is not checked at boot.
    printf '%s %s %s %s%s,nofail 0 0\n' "$tag" "$escaped_path" "$type" "$mode" "$options" >>"$work/shares"
  fi
}

# Fails if another file system is mounted at $path. Sets $escaped_path and $mounted_source.
check_share_mount_point() {
  escaped_path=$(real_path)
  mounted_source=$(SHOWN=$escaped_path awk '$2 == ENVIRON["SHOWN"] { from = $1 } END { print from }' /proc/self/mounts)
  [ -z "$mounted_source" ] || [ "$mounted_source" = "$tag" ] || {
    warn "$path: another file system is mounted there, so the share was not mounted"
    return 1
  }
}

mount_share() {
  if [ -L "$path" ] || { [ -e "$path" ] && [ ! -d "$path" ]; }; then
    warn "$path: is not a directory, so the share is not mounted"
    return 1
  fi
  if mkdir -p "$path" 2>"$work/output"; then
    find_hidden_files
    if timeout 30 mount -t "$type" -o "$mode$options" "$tag" "$path" >"$work/output" 2>&1; then
      warn_about_hidden_files share
      return 0
    fi
  fi
  warn "$path: the share is not mounted ($(tail -n 1 "$work/output"))"
  return 1
}

# A read-write share falls back to read-only if the login user cannot write to it.
apply_share_mode() {
  if [ "$mode" = ro ]; then
    set_mode ro
  elif set_mode rw && sudo -n -u "$user" test -w "$path" 2>/dev/null; then
    return 0
  else
    mode=ro
    set_mode ro
    warn_about_usable_mount "$user cannot write to the host directory, so the share is read-only"
  fi
}

set_mode() {
  now=$(SHOWN=$escaped_path awk '$2 == ENVIRON["SHOWN"] { options = $4 } END { print options }' /proc/self/mounts)
  case ,$now, in *",$1,"*) return 0 ;; esac
  timeout 30 mount -o "remount,$1" "$path" >"$work/output" 2>&1
}
