# shellcheck shell=dash
# Keeps the shares of a guest usable while the host changes them. src/core/shares/upkeep.ts describes the tasks.
# The text is part of a command line, so comments are removed and the rest is short. Most tasks are already done, and
# builtins find that out.
# Global STORE: the directory on the root disk that the latest `dir` task has named.

PLACEHOLDERS=/var/lib/paddock/placeholders
GIT_STAMP=/var/lib/paddock/git-configured

# is_done KIND PATH
is_done() {
  [ "$1" != dir ] || STORE=/var/lib/paddock/guest-dirs$2
  # shellcheck disable=SC3013  # dash and BusyBox have -ef
  case $1 in
    dir | same) [ "$2" -ef "$STORE" ] ;;
    place) [ -e "$2" ] ;;
    git) [ -e "$GIT_STAMP" ] ;;
    *) false ;;
  esac
}

# A link to another file system always fails, but only after the kernel has looked up the name again.
look_up() { link /dev/null "$1" 2>/dev/null; }

# A remount forgets every name and size, apart from those of the files that are in use.
look_up_open_files() {
  local path
  # shellcheck disable=SC2012  # ls reads all links in one process
  ls -l /proc/[0-9]*/exe /proc/[0-9]*/fd/ 2>/dev/null | BELOW=$1/ awk '
    { sub(/.* -> /, "") } index($0, ENVIRON["BELOW"]) == 1 && !seen[$0]++' | {
    for _ in 1 2 3 4 5 6 7 8 9; do
      IFS= read -r path || return 0
      look_up "$path"
    done
    sleep 1
  }
}

# make_directory PATH USER LIST: appends the new directories to LIST.
make_directory() {
  [ -d "$1/" ] || { make_directory "${1%/*}" "$2" "$3" && mkdir -p "$1" && chown "$2:" "$1" && printf '%s\n' "$1" >>"$3"; }
}

# A mount can follow a directory that the host has renamed.
unmount_renamed() {
  local path
  STORE=$STORE awk '{ share[$1] = / paddock-share-/; gsub(/\\040/, " ", $4); gsub(/\\040/, " ", $5) }
    share[$2] && (at = index($4, "/paddock/guest-dirs/")) && "/var/lib" substr($4, at) == ENVIRON["STORE"] { print $5 }' /proc/self/mountinfo |
    while IFS= read -r path; do umount -l "$path" 2>/dev/null; done
}

# do_task KIND PATH USER
do_task() {
  case $1 in
    fresh) mount -no remount "$2" || sleep 1 ;;
    open) look_up_open_files "$2" ;;
    look) look_up "$2" || : ;;
    dir) unmount_renamed; make_directory "$STORE" "$3" /dev/null && mount --bind "$STORE" "$2" ;;
    same) mount --bind "$STORE" "$2" ;;
    place) make_directory "${2%/*}" "$3" "$PLACEHOLDERS" && printf '%s\n' "$2" >>"$PLACEHOLDERS" && printf '' >"$2" ;;
    git) printf '\n[gc]\n\tworktreePruneExpire = never\n[core]\n\tcheckStat = minimal\n' >>/etc/gitconfig && printf '' >"$GIT_STAMP" ;;
  esac
}

# Usage: upkeep USER KIND:PATH...
# Runs as root. Prints the path of each task that fails.
upkeep() {
  local user="$1" task
  shift
  umask 022
  for task; do
    is_done "${task%%:*}" "${task#*:}" || do_task "${task%%:*}" "${task#*:}" "$user" || printf '%s\n' "${task#*:}"
  done
}

# Usage: upkeep_as_user TEXT KIND:PATH...
# Starts sudo only if a task is due. TEXT is that of this file. Without a terminal, sudo takes none of the user's input.
# A share whose server is stuck must not block the command, so the work has a time limit and none of the session's streams.
upkeep_as_user() {
  local text="$1" task launcher=
  shift
  for task; do
    is_done "${task%%:*}" "${task#*:}" || break
    task=
  done
  [ -n "$task" ] || return 0
  command -v setsid >/dev/null && launcher=setsid
  # The cache expires by itself.
  # shellcheck disable=SC2016  # for the inner shell
  $launcher sudo -n timeout 15 sh -c 'eval "$0"; upkeep "$SUDO_USER" "$@"' "$text" "$@" </dev/null >/dev/null 2>&1 ||
    case " $*" in *' fresh:'*) sleep 1 ;; esac
  for task; do
    case $task in dir:* | place:*) ;; *) continue ;; esac
    is_done "${task%%:*}" "${task#*:}" ||
      printf 'paddock: warning: %s is not protected. guest_dirs and Git worktrees need sudo and a writable root disk\n' "${task#*:}" >&2
  done
}
