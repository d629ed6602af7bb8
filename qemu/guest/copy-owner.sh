# shellcheck shell=dash
# The owner of a `copy` step, and the directories that the step creates.
# Global OWNER: the argument for chown, or empty.
# Global CREATED: the file that lists the directories which the step has created for OWNER, each followed by NUL.
# Global SUDO_UID: set by sudo, and only read.

# select_owner PAYLOAD ID OWNER: a user alone stands for that user's primary group. An unknown name fails before anything
# is written. A new owner gets the directories that earlier runs created, as in a fresh build.
select_owner() {
  local lists="${1%/*}/directories-$2" group list
  # Root and the login user cannot write to each other's lists.
  OWNER=$3 CREATED=$lists.$3${SUDO_UID:++root}
  [ -n "$3" ] || return 0
  case $3 in *:*) ;; *) group=$(id -g "$3" 2>/dev/null) && OWNER=$3:$group ;; esac
  chown "$OWNER" "$1" || exit
  for list in "$lists".*; do
    if [ -f "$list" ] && [ "$list" != "$CREATED" ]; then
      chown_directories "$list" && cat "$list" >>"$CREATED" && rm -f "$list" || exit
    fi
  done
}

# chown_directories LIST: skips those that no longer exist.
chown_directories() {
  # shellcheck disable=SC2016  # for the inner shell
  xargs -0r sh -c 'find "$@" -maxdepth 0 -type d -print0 2>/dev/null' sh <"$1" | xargs -0r chown -h "$OWNER" --
}

# Creates a directory and its parents. Only new directories get the owner.
create_directory() {
  [ ! -d "$1/" ] || return 0
  create_directory "${1%/*}"
  [ ! -d "$1" ] || return 0
  mkdir -p "$1" && print_path "$1" >>"$CREATED" || exit
  [ -z "$OWNER" ] || chown "$OWNER" "$1" || exit
}
