# shellcheck shell=dash
# Saves its input in the user's private directory in memory. core/guest/stored-file.ts decides whether to trust a file.

# Usage: paddock_store PATH BYTES
# A start-up file may have read some of the input, and a lost connection ends it early, so the size is checked.
paddock_store() {
  local directory="${1%/*}" path="$1" bytes="$2"
  umask 077
  [ -e "$directory" ] || mkdir "$directory" || [ -d "$directory" ] || return
  # shellcheck disable=SC3067
  if [ -L "$directory" ] || [ ! -O "$directory" ]; then
    echo "$directory belongs to another user" >&2
    return 1
  fi
  # A session deletes its own file when it starts, so an old file is that of a session that never started.
  set -- "$directory"/job-*
  [ ! -e "$1" ] || find "$@" -prune -mmin +10 -exec rm -rf {} + 2>/dev/null
  cat >"$path.$$" && [ "$(wc -c <"$path.$$")" -eq "$bytes" ] && mv -f "$path.$$" "$path" && return
  rm -f "$path.$$"
  return 1
}
