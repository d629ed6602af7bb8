# shellcheck shell=dash
# Functions that apply the mount options of data disks. The probe of a disk never uses them, so a bad option cannot look
# like damage. The marked section is also part of /sbin/mount.paddock.
#
# A mounted disk has the options of its fstab entry, unless it has a deviation file. That file lasts until the next mount,
# and has three lines: the options in effect, the wanted options, and the reason for the difference.

# mount.paddock begin
DEVIATION_PREFIX=/run/paddock-options.

# The options that every file system has, and that a remount sets anew.
MOUNT_FLAGS=ro,rw,exec,noexec,suid,nosuid,dev,nodev,sync,async,atime,noatime,diratime,nodiratime,relatime,norelatime,strictatime

has_option() { case ,$1, in *",$2,"*) return 0 ;; *) return 1 ;; esac; }

# drop_options OPTIONS UNWANTED: sets $REPLY to the remaining options.
drop_options() {
  local rest="${1:+$1,}" unwanted="$2" option
  REPLY=''
  while [ -n "$rest" ]; do
    option=${rest%%,*} rest=${rest#*,}
    has_option "$unwanted" "$option" || REPLY=${REPLY:+$REPLY,}$option
  done
}

# read_fstab_options PATH: sets $REPLY to the manifest's options in the entry that add_fstab_entry wrote.
read_fstab_options() {
  local wanted source target options
  wanted=$(escape_mount_path "$1")
  REPLY=''
  [ -f /etc/fstab ] || return 0
  while read -r source target _ options _; do
    case $source:$options in /dev/disk/by-id/virtio-*:*discard,*,nofail) ;; *) continue ;; esac
    # mount(8) resolves the symlinks in PATH.
    [ "$target" = "$wanted" ] || [ "$(readlink -f "$target")" = "$wanted" ] || continue
    options=${options#*discard,}
    REPLY=${options%,nofail}
  done </etc/fstab
}

# mount_with_fallback DEVICE TYPE PATH ALL_OPTIONS MANIFEST_OPTIONS: if the kernel rejects the options, mounts the disk
# with only the flags among the manifest's options, because services would otherwise write to the root disk.
mount_with_fallback() {
  local device="$1" type="$2" path="$3" options="$4" wanted="$5" tuning reason
  forget_deviation "$device"
  mount_with_timeout "$device" "$type" "$path" "$options" && return 0
  drop_options "$wanted" "$MOUNT_FLAGS"
  tuning=$REPLY
  if [ -z "$tuning" ] || grep -q 'did not end within' "$WORK_DIR/output"; then return 1; fi
  reason=$(describe_rejection "$device" "$type")
  drop_options "$options" "$tuning"
  mount_with_timeout "$device" "$type" "$path" "${REPLY:-defaults}" || return 1
  drop_options "$wanted" "$tuning"
  record_deviation "$device" "$REPLY" "$wanted" "is mounted without the options $tuning, which $type rejected ($reason). Correct them in vm_disks and run up"
  return 0
}

# describe_rejection DEVICE TYPE: older versions of mount say only "bad option", and the kernel logs the reason.
describe_rejection() {
  local device="$1" type="$2" reason=''
  if grep -qE 'bad option|Invalid argument' "$WORK_DIR/output"; then
    reason=$(dmesg 2>/dev/null | tail -n 3 | sed 's/^\[[^]]*\] *//' | grep -iE "^$type(-fs)?( \(${device##*/}\))?: " | tail -n 1)
  fi
  printf '%s\n' "${reason:-$(head -n 1 "$WORK_DIR/output")}"
}

# record_deviation DEVICE IN_EFFECT WANTED REASON
record_deviation() { printf '%s\n' "$2" "$3" "$4" >"$DEVIATION_PREFIX${1##*/}"; }

forget_deviation() { [ ! -e "$DEVIATION_PREFIX${1##*/}" ] || rm -f "$DEVIATION_PREFIX${1##*/}"; }
# mount.paddock end

# Applies changed options to a mounted disk. It never unmounts the disk, because a service could write to the mount point
# meanwhile. While the manifest's options stay the same, a remount by the user stays too.
change_options() {
  local device="$1" type="$2" path="$3" wanted="$4" current tried='' reason=''
  read_fstab_options "$path"
  current=$REPLY
  if [ -f "$DEVIATION_PREFIX${device##*/}" ]; then
    { read -r current && read -r tried && read -r reason; } <"$DEVIATION_PREFIX${device##*/}"
    # A remount may silently ignore an option that the mount has rejected.
    case $tried:$reason in "$wanted:is mounted without "*) return 0 ;; esac
  elif [ "$current" = "$wanted" ]; then
    return 0
  fi
  if ! remount_disk "$device" "$type" "$path" "discard${wanted:+,$wanted}"; then
    reason=$(describe_rejection "$device" "$type")
    record_deviation "$device" "$current" "$wanted" "keeps its previous mount options, because the remount failed ($reason). Correct the options in vm_disks, or restart the node to apply them"
    return 0
  fi
  verify_remount "$device" "$path" "$current" "$wanted"
}

# remount_disk DEVICE TYPE PATH OPTIONS: resets the flags that OPTIONS lacks. Errors go to $WORK_DIR/output.
remount_disk() {
  local device="$1" type="$2" path="$3" options="$4" defaults=rw,exec,suid,dev,async,diratime
  # The kernel keeps the access time mode unless the remount names one.
  has_option "$options" noatime || has_option "$options" strictatime || defaults=$defaults,relatime
  mount_with_timeout "$device" "$type" "$path" "remount,$defaults${options:+,$options}"
}

# Like remount_disk, with only the flags among the options.
remount_flags() {
  local device="$1" type="$2" path="$3" options="$4"
  drop_options "$options" "$MOUNT_FLAGS"
  drop_options "$options" "$REPLY"
  remount_disk "$device" "$type" "$path" "$REPLY"
}

# A remount succeeds although XFS ignores most added options, and ext4 keeps removed ones. The mount table does not
# list every option under its own name, so a change counts as applied only if the table shows the new option or value.
verify_remount() {
  local device="$1" path="$2" previous="$3" wanted="$4" listed missing kept='' option
  listed=$(TARGET="$(mount_table_path "$path")" awk '$2 == ENVIRON["TARGET"] { options = $4 } END { print options }' /proc/self/mounts)
  has_option "$listed" discard || listed=$listed,nodiscard
  drop_options "$wanted" "$MOUNT_FLAGS,$previous,$listed"
  missing=$REPLY
  drop_options "$previous" "$MOUNT_FLAGS,discard,$wanted"
  for option in $(echo "$REPLY" | tr , ' '); do
    case ,$wanted in *",${option%%=*}="*) has_option "$listed" "$option" || continue ;; esac
    [ "$option" != nodiscard ] || has_option "$listed" nodiscard || continue
    kept=$kept,$option
  done
  if [ -z "$missing$kept" ]; then
    forget_deviation "$device"
  else
    drop_options "$wanted" "$missing"
    option=$missing$kept
    record_deviation "$device" "$REPLY$kept" "$wanted" "a remount cannot apply the change of its mount options (${option#,}). Restart the node to apply it"
  fi
}

warn_about_options() {
  local file="$DEVIATION_PREFIX${1##*/}" path="$2"
  [ ! -f "$file" ] || warn_about_usable_mount "$path" "$(tail -n 1 "$file")"
}
