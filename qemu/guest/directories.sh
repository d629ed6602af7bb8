# shellcheck shell=dash
# Creates directories on the guest's own file systems, such as the parents of a share or of a checkout.
# Global REPLY: the result of find_own_file.

# make_directory PATH USER LIST: appends the new directories to LIST.
make_directory() {
  [ -d "$1/" ] || { make_directory "${1%/*}" "$2" "$3" && mkdir -p "$1" && chown "$2:" "$1" && append_to_file "$3" "$1$NL"; }
}

# make_host_directory PATH USER LIST: creates a directory that stands for one of the host's. It and its parents belong to
# root, because a worktree or a file beside a checkout would look shared, but exist only in the node. The user keeps the
# home directory, its hidden directories, and any directory that has files.
make_host_directory() {
  local path="$1" user="$2" home
  make_directory "$@" || return
  home=$(awk -F: -v user="$user" '$1 == user { print $6 }' /etc/passwd)
  while [ -n "$path" ]; do
    case $path/ in "$home"/ | "$home"/.*) break ;; esac
    if [ ! -O "$path" ] && is_local "$path"; then
      find_own_file "$path"
      [ -z "$REPLY" ] || break
      chown 0:0 "$path" || return
    fi
    path=${path%/*}
  done
}

# True for a directory on one of the guest's own file systems. statfs cannot tell, because 9p reports the host's type.
is_local() {
  local path
  path=$(cd -P "$1" 2>/dev/null && pwd) || return
  path=$(printf '%s/' "$path" | sed 's/\\/\\134/g; s/ /\\040/g')
  DIRECTORY=$path awk '
    $2 == "/" { root = $3 }
    index(ENVIRON["DIRECTORY"], $2 "/") == 1 { type = $1 == "paddock-guard" ? $1 : $3 }
    END { exit (type == "" ? root : type) !~ /^(ext[234]|xfs|btrfs|tmpfs)$/ }' /proc/self/mounts
}

# find_own_file DIRECTORY: sets $REPLY to a file other than a placeholder, or to nothing.
find_own_file() { REPLY=$(timeout 10 find "$1/" -xdev ! -type d ! \( -name .git -size 0 \) 2>/dev/null | head -n 1); }
