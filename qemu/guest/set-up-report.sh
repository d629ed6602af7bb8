# shellcheck shell=dash
# Functions shared by the setup stages: reporting results and editing files.
# Global WORK_DIR: the directory for temporary files. The entry point sets it.
# Global CURRENT_STAGE: the stage that is running. It is set once, in the stage's subshell.
# Global REPLY: the result of a function whose comment says so, because capturing stdout costs a fork. Any later call
# may overwrite it.

# Reports a problem and marks the stage as limited, so that the next setup retries it.
warn() {
  printf 'warning %s %s\n' "$CURRENT_STAGE" "$*"
  : >"$WORK_DIR/$CURRENT_STAGE.limited"
}

# warn_about_usable_mount PATH TEXT: reports a problem with a disk or share that is mounted nevertheless.
warn_about_usable_mount() {
  local path="$1" text="$2"
  warn "$path: $text"
  printf 'usable %s\n' "$path"
}

# Reports a problem that the stage fixed.
repair() { printf 'repair %s %s\n' "$CURRENT_STAGE" "$*"; }

# Files are read and compared with shell builtins because starting a process takes about 10 ms under TCG.
NL='
'
CR=$(printf '\r')

# read_without_block FILE BLOCK MANAGED_LINES: sets $REPLY to FILE without the lines from `# BLOCK begin` to `# BLOCK
# end`. Succeeds if a marker was found. Accepts CRLF line endings.
# If one marker is missing, the extent of the block is unknown, so only managed lines are removed.
read_without_block() {
  local file="$1" block="$2" managed_lines="$3"
  local text='' has_marker='' is_inside='' unclosed_lines='' line bare_line
  REPLY=''
  [ -f "$file" ] || return 1
  while IFS= read -r line || [ -n "$line" ]; do
    bare_line=${line%"$CR"}
    if [ "$bare_line" = "# $block begin" ]; then
      is_inside=yes has_marker=yes
    elif [ "$bare_line" = "# $block end" ]; then
      if [ -z "$is_inside" ]; then
        drop_managed_lines "$text" "$block" "$managed_lines"
        text=$REPLY
      fi
      is_inside='' unclosed_lines='' has_marker=yes
    elif [ -z "$is_inside" ]; then
      text=$text$line$NL
    else
      is_managed_line "$bare_line" "$block" "$managed_lines" || unclosed_lines=$unclosed_lines$line$NL
    fi
  done <"$file"
  REPLY=$text$unclosed_lines
  [ -n "$has_marker" ]
}

# drop_managed_lines TEXT BLOCK MANAGED_LINES: sets $REPLY to TEXT without the managed lines.
drop_managed_lines() {
  local rest="$1" block="$2" managed_lines="$3" text='' line
  while [ -n "$rest" ]; do
    line=${rest%%"$NL"*} rest=${rest#*"$NL"}
    is_managed_line "${line%"$CR"}" "$block" "$managed_lines" || text=$text$line$NL
  done
  REPLY=$text
}

# is_managed_line LINE BLOCK MANAGED_LINES: also matches stale entries, namely those for a disk or share that is no
# longer mounted and for a node's previous address. Loopback entries and `Host *` may be the user's, and do not match.
is_managed_line() {
  local line="$1" block="$2" managed_lines="$3" names
  [ "$line" != 'Host *' ] || return 1
  case $NL$managed_lines in *"$NL$line$NL"*) return 0 ;; esac
  case $block:$line in
    'paddock:/dev/disk/by-id/virtio-'*' paddock '*',nofail 0 0') return 0 ;;
    'paddock:/dev/disk/by-id/virtio-'*[\ ,]'discard,nofail 0 0' | 'paddock shares:paddock-share-'*',nofail 0 0') return 0 ;;
  esac
  # `ADDRESS NAME...`, as in a hosts file.
  names=${line#* }
  case ${line%% *} in '' | 127.* | *[!0-9.]*) return 1 ;; esac
  case $managed_lines in *" ${names%% *} "* | *" ${names%% *}$NL"*) return 0 ;; *) return 1 ;; esac
}

# write_file FILE MODE OWNER TEXT: replaces FILE atomically, unless its content, mode and owner already match.
write_file() {
  local file="$1" mode="$2" owner="$3" text="$4" new_file="$1.paddock-new" status
  # mv would move the new file into the directory.
  [ ! -d "$file" ] || return 1
  if [ -f "$file" ] && has_text "$file" "$text" && [ "$(stat -Lc '%a %u:%g' "$file")" = "$mode $owner" ]; then return 0; fi
  if [ -e "$new_file" ] || [ -L "$new_file" ]; then rm -f "$new_file" || return 1; fi
  case $mode in *00) umask 077 ;; esac
  # Create the file exclusively: in a user's directory, an existing name could be a symlink.
  set -C
  printf '%s' "$text" >"$new_file"
  status=$?
  set +C
  umask 022
  [ "$status" -eq 0 ] || return 1
  # The new file already belongs to root.
  if [ "$owner" != 0:0 ]; then chown "$owner" "$new_file" || return 1; fi
  if [ "$mode" = 755 ]; then chmod 755 "$new_file" || return 1; fi
  mv -f "$new_file" "$file" || return 1
  # SELinux labels a file by the name that it was created with, and a rename keeps the label.
  relabel "$file"
}

# relabel PATH: gives one file or directory the SELinux label that the policy defines for its path.
# SELinux logs a denial when a confined program, such as restorecon or modprobe, inherits a file or the lock.
relabel() {
  if has_selinux; then restorecon "$1" </dev/null >/dev/null 2>&1 9>&- || :; fi
}

has_selinux() { [ -e /sys/fs/selinux/enforce ]; }

has_text() {
  local file="$1" expected="$2" text='' line
  while IFS= read -r line || [ -n "$line" ]; do text=$text$line$NL; done <"$file"
  [ "$text" = "$expected" ]
}

has_systemd() { [ -d /run/systemd/system ]; }

# print_fstab_entry SOURCE TARGET TYPE OPTIONS: with `nofail`, the boot continues if the mount fails. systemd then does
# not wait for the mount either, so the entry restores that order. BusyBox mounts everything before it starts services.
print_fstab_entry() {
  local source="$1" target="$2" type="$3" options="$4"
  if has_systemd; then options=x-systemd.before=local-fs.target,$options; fi
  printf '%s %s %s %s,nofail 0 0\n' "$source" "$target" "$type" "$options"
}

# write_fstab_block BLOCK FILE: replaces BLOCK in fstab with the lines of FILE. Does not add an empty block.
# Disks precede shares because a share can be mounted on a disk, and some guests mount in file order.
write_fstab_block() {
  local block="$1" entries_file="$2" shares_marker="# paddock shares begin$NL" entries='' before after='' line
  while read -r line; do entries=$entries$line$NL; done <"$entries_file"
  if ! read_without_block /etc/fstab "$block" "$entries"; then
    [ -n "$entries" ] || return 0
    drop_managed_lines "$REPLY" "$block" "$entries"
  fi
  before=$REPLY
  case $block:$before in
    paddock:*"$shares_marker"*) after=$shares_marker${before#*"$shares_marker"} before=${before%%"$shares_marker"*} ;;
  esac
  write_file /etc/fstab 644 0:0 "$before# $block begin$NL$entries# $block end$NL$after"
}
