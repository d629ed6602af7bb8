# shellcheck shell=dash
# Functions that determine whether an unmountable file system is damaged. They never write to the disk.

# Seconds per disk. A check that times out is inconclusive.
CHECK_TIMEOUT_SECONDS=45

# How util-linux and BusyBox mount report EUCLEAN and EBADMSG. No other mount error is evidence of damage.
MOUNT_CORRUPTION_ERRORS='Structure needs cleaning|probably corrupted filesystem|Bad message'
# EINVAL also occurs for intact file systems, such as a copy of a mounted XFS or one with blocks larger than a page.
MOUNT_UNSUPPORTED_ERRORS='wrong fs type, bad option, bad superblock|Invalid argument'

# Messages from e2fsck and xfs_repair that indicate damage to essential metadata.
EXT4_DAMAGE='Group descriptors look bad|Superblock invalid, trying backup|superblock is corrupt|has an invalid journal|Corrupt group descriptor|is not in group|Root inode is not|Inode ([1-9]|10) has illegal block|Resize inode not valid'
XFS_DAMAGE='Metadata corruption detected|Metadata CRC error detected|bad primary superblock|would reset bad ag[fi]|bad magic'

# Messages that mean the checker could not read or understand the whole file system. An unreplayed log also makes an
# intact file system look damaged.
INCONCLUSIVE_ERRORS='unsupported|unknown (compat|incompat|ro|feature)|newer version|more recent|[Mm]emory|[Ii]nput/output error|short read|Error (reading|writing)|[Pp]ermission denied|not permitted|[Rr]ead-only|is mounted|apparently in use|[Bb]usy|No such (file|device)|skipping journal recovery|valuable metadata changes|fatal error|Log inconsistent|cannot find log|[Kk]illed|[Tt]erminated|cancell?ed|core dumped'

# confirm_damage DEVICE TYPE LOOP: call this after probe_mount has failed on the loop device LOOP. Succeeds only if the
# mount error in $WORK_DIR/output, the checker's exit status and its output all indicate damage.
# On success, prints `PROOF DESCRIPTION`, where PROOF is a repeatable fingerprint. On failure, prints the reason.
confirm_damage() {
  local device="$1" type="$2" loop="$3" reason checker damage_statuses damage_pattern started status
  reason=$(last_error)
  if ! grep -qE "$MOUNT_CORRUPTION_ERRORS" "$WORK_DIR/output"; then
    if grep -qE "$MOUNT_UNSUPPORTED_ERRORS" "$WORK_DIR/output"; then reason=$(kernel_error "$device" "$loop" "$reason"); fi
    printf '%s\n' "$reason"
    return 1
  fi
  case $type in
    ext4) checker=e2fsck damage_statuses='4 12' damage_pattern=$EXT4_DAMAGE ;;
    xfs) checker=xfs_repair damage_statuses=1 damage_pattern=$XFS_DAMAGE ;;
    *)
      printf '%s\n' "$reason"
      return 1
      ;;
  esac
  command -v "$checker" >/dev/null || {
    echo "the guest has no $checker to check it with"
    return 1
  }
  read_uptime
  started=$REPLY
  status=$(run_checker "$checker" "$device")
  read_uptime
  classify_check "$type" "$checker" "$status" "$((REPLY - started))" "$damage_statuses" "$damage_pattern"
}

# Prints the reason for EINVAL from the kernel log, skipping the generic lines that XFS logs last.
kernel_error() {
  local device="$1" loop="$2" fallback="$3" kernel_line
  kernel_line=$(dmesg 2>/dev/null | grep -F "(${loop##*/}): " | sed "s/(${loop##*/})/(${device##*/})/" | grep -vE 'SB validate failed|safely mounted' | tail -n 1 | sed 's/^\[[^]]*\] *//' | cut -c 1-200)
  echo "${kernel_line:-$fallback}"
}

# Prints the checker's exit status. A pipe caps the size of $WORK_DIR/output, so the status is passed through a file.
run_checker() {
  local checker="$1" device="$2" force=''
  [ "$checker" = xfs_repair ] || force=-f
  {
    timeout -k 5 "$CHECK_TIMEOUT_SECONDS" "$checker" -n ${force:+"$force"} "$device" 2>&1
    echo $? >"$WORK_DIR/status"
  } </dev/null | {
    head -c 262144 >"$WORK_DIR/output"
    cat >/dev/null
  }
  cat "$WORK_DIR/status"
}

# Judges the checker's output in $WORK_DIR/output. Prints and returns the result of confirm_damage.
classify_check() {
  local type="$1" checker="$2" status="$3" elapsed_seconds="$4" damage_statuses="$5" damage_pattern="$6"
  local damage inconclusive reason digest
  damage=$(grep -m 1 -E "$damage_pattern" "$WORK_DIR/output" | cut -c 1-120)
  inconclusive=$(grep -m 1 -E "$INCONCLUSIVE_ERRORS" "$WORK_DIR/output" | cut -c 1-120)
  # e2fsck exits with 32 on SIGTERM, and BusyBox timeout passes that on. 137 means that SIGKILL was needed.
  if in_list "$status" "124 143 32" || { [ "$status" = 137 ] && [ "$elapsed_seconds" -ge "$CHECK_TIMEOUT_SECONDS" ]; }; then
    reason="$checker did not end within $CHECK_TIMEOUT_SECONDS s"
  elif [ -n "$inconclusive" ]; then
    reason="$checker, exit status $status: ${damage:+$damage; inconclusive because it also reported: }$inconclusive"
  elif ! in_list "$status" "$damage_statuses"; then
    reason="$checker ended with exit status $status${damage:+ but reported: $damage}"
  elif [ -z "$damage" ]; then
    reason="$checker ended with exit status $status and unrecognized output"
  else
    # Addresses in the checker's own memory differ from run to run, and so may the order of its lines.
    digest=$(sed 's/0x[0-9a-f]*//g' "$WORK_DIR/output" | sort | sha256sum | cut -c 1-16)
    printf '%s %s\n' "$type-$status-$digest" "$checker, exit status $status: $damage"
    return 0
  fi
  printf '%s\n' "$reason"
  return 1
}

in_list() { case " $2 " in *" $1 "*) return 0 ;; *) return 1 ;; esac; }

# suggest_remedy SERIAL PROGRAM...: prints `remedy SERIAL PROGRAM` for the first program that the guest has. The host
# turns it into a command for the user. A package manager stands for the installation of xfsprogs.
suggest_remedy() {
  local serial="$1" program
  shift
  for program; do
    command -v "$program" >/dev/null || continue
    printf 'remedy %s %s\n' "$serial" "$program"
    return
  done
}

# Reports an unmountable file system. Prints `damaged SERIAL PROOF` for the host only if the damage is confirmed and the
# guest has the tool to reformat the disk.
report_unmountable() {
  local serial="$1" device="$2" wanted_type="$3" path="$4" type="$5" loop="$6" finding
  [ "$wanted_type" != auto ] || wanted_type=$type
  if grep -qE "$MOUNT_CORRUPTION_ERRORS" "$WORK_DIR/output"; then
    case $type in
      ext4) suggest_remedy "$serial" e2fsck ;;
      xfs) suggest_remedy "$serial" xfs_repair apt-get dnf ;;
    esac
  fi
  if ! finding=$(confirm_damage "$device" "$type" "$loop"); then
    warn "$path: its $type file system does not mount and was left unchanged (${finding:-no reason given})"
  elif ! command -v "mkfs.$wanted_type" >/dev/null; then
    warn "$path: its $type file system is damaged (${finding#* }) and was left unchanged: the guest has no mkfs.$wanted_type"
  else
    printf 'damaged %s %s\n' "$serial" "${finding%% *}"
    warn "$path: its $type file system is damaged (${finding#* })"
  fi
}
