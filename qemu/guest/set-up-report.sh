# shellcheck shell=sh disable=SC2154,SC2034
# Functions shared by the setup stages: reporting results and editing files.

# Reports a problem and marks the stage as limited, so that the next setup retries it.
warn() {
  printf 'warning %s %s\n' "$stage" "$*"
  : >"$work/$stage.limited"
}

# Reports a problem with the disk or share at $path, which is mounted nevertheless.
warn_about_usable_mount() {
  warn "$path: $*"
  printf 'usable %s\n' "$path"
}

# Reports a problem that the stage fixed.
repair() { printf 'repair %s %s\n' "$stage" "$*"; }

# Files are read and compared with shell builtins because starting a process takes about 10 ms under TCG.
nl='
'
cr=$(printf '\r')

# read_without_block FILE MANAGED_LINES [NAME]: sets $text to FILE without the block from `# NAME begin` to `# NAME
# end`. NAME defaults to paddock. $block is nonempty if a marker was found. Accepts CRLF line endings.
# If one marker is missing, the extent of the block is unknown, so only managed lines are removed.
read_without_block() {
  text='' block='' inside='' open='' mark=${3:-paddock}
  [ -f "$1" ] || return 0
  while IFS= read -r line || [ -n "$line" ]; do
    bare=${line%"$cr"}
    if [ "$bare" = "# $mark begin" ]; then
      inside=yes block=there
    elif [ "$bare" = "# $mark end" ]; then
      [ -n "$inside" ] || drop_managed_lines "$2"
      inside='' open='' block=there
    elif [ -z "$inside" ]; then
      text=$text$line$nl
    else
      is_managed_line "$bare" "$2" || open=$open$line$nl
    fi
  done <"$1"
  text=$text$open
}

# drop_managed_lines MANAGED_LINES: removes the managed lines from $text.
drop_managed_lines() {
  rest=$text text=''
  while [ -n "$rest" ]; do
    line=${rest%%"$nl"*} rest=${rest#*"$nl"}
    is_managed_line "${line%"$cr"}" "$1" || text=$text$line$nl
  done
}

# is_managed_line LINE MANAGED_LINES: also matches stale entries, namely those for a disk or share that is no longer
# mounted and for a node's previous address. Loopback entries and `Host *` may be the user's, and do not match.
is_managed_line() {
  [ "$1" != 'Host *' ] || return 1
  case $nl$2 in *"$nl$1$nl"*) return 0 ;; esac
  case $mark:$1 in
    'paddock:/dev/disk/by-id/virtio-'*' discard,nofail 0 0' | 'paddock shares:paddock-share-'*',nofail 0 0') return 0 ;;
  esac
  # `ADDRESS NAME...`, as in a hosts file.
  first=${1#* }
  case ${1%% *} in '' | 127.* | *[!0-9.]*) return 1 ;; esac
  case $2 in *" ${first%% *} "* | *" ${first%% *}$nl"*) return 0 ;; *) return 1 ;; esac
}

# write_file FILE MODE OWNER TEXT: replaces FILE atomically, unless its content, mode and owner already match.
write_file() {
  # mv would move the new file into the directory.
  [ ! -d "$1" ] || return 1
  if [ -f "$1" ] && has_text "$1" "$4" && [ "$(stat -Lc '%a %u:%g' "$1")" = "$2 $3" ]; then return 0; fi
  if [ -e "$1.paddock-new" ] || [ -L "$1.paddock-new" ]; then rm -f "$1.paddock-new" || return 1; fi
  case $2 in *00) umask 077 ;; esac
  # Create the file exclusively: in a user's directory, an existing name could be a symlink.
  set -C
  printf '%s' "$4" >"$1.paddock-new"
  write_status=$?
  set +C
  umask 022
  [ "$write_status" -eq 0 ] || return 1
  # The new file already belongs to root.
  if [ "$3" != 0:0 ]; then chown "$3" "$1.paddock-new" || return 1; fi
  if [ "$2" = 755 ]; then chmod 755 "$1.paddock-new" || return 1; fi
  mv -f "$1.paddock-new" "$1" || return 1
  # SELinux labels a file by the name that it was created with, and a rename keeps the label.
  relabel "$1"
}

# relabel PATH: gives one file or directory the SELinux label that the policy defines for its path.
relabel() {
  if has_selinux; then restorecon "$1" 2>/dev/null || :; fi
}

has_selinux() { [ -e /sys/fs/selinux/enforce ]; }

has_text() {
  has=''
  while IFS= read -r line || [ -n "$line" ]; do has=$has$line$nl; done <"$1"
  [ "$has" = "$2" ]
}

# write_fstab_block NAME FILE: replaces the block NAME in fstab with the lines of FILE. Does not add an empty block.
# Disks precede shares because a share can be mounted on a disk, and some guests mount in file order.
write_fstab_block() {
  own=''
  while read -r line; do own=$own$line$nl; done <"$2"
  read_without_block /etc/fstab "$own" "$1"
  [ -n "$block" ] || drop_managed_lines "$own"
  [ -n "$own$block" ] || return 0
  shares="# paddock shares begin$nl" after=''
  case $1:$text in
    paddock:*"$shares"*) after=$shares${text#*"$shares"} text=${text%%"$shares"*} ;;
  esac
  write_file /etc/fstab 644 0:0 "$text# $1 begin$nl$own# $1 end$nl$after"
}
