# shellcheck shell=dash
# Finds the programs that have missed a new directory, because no safe event announces one.

# find_unwatched PATH...: prints `INDEX:PID:NAME ` for each program that waits for new entries in the parent of a path, but
# does not watch the path itself.
find_unwatched() {
  local path key keys='' index pid name inode device
  for path; do
    key=$(stat -c '%i %d' "${path%/*}/" "$path" | while read -r inode device; do
      printf 'ino:%x,sdev:%x ' "$inode" $((device & 255 | device >> 12 & ~255 | (device >> 8 & 4095) << 20))
    done)
    keys="$keys$key;"
  done
  printf '%s\n' /proc/[0-9]*/fdinfo/* | xargs grep -sH '^inotify ' | awk -v keys="$keys" '
    { split($1, source, "/"); pids[source[3]]; mask[source[3], $3 "," $4] = $5 }
    END {
      # 0x100 is IN_CREATE.
      for (n = split(keys, pairs, ";"); n > 0; n--) if (split(pairs[n], key, " ") == 2) for (pid in pids)
        if (mask[pid, key[1]] ~ /[13579bdf]..$/ && mask[pid, key[2]] == "") print n - 1, pid
    }' | while read -r index pid; do
    name=$(tr -cd 'A-Za-z0-9._+-' <"/proc/$pid/comm") && printf '%s:%s:%s ' "$index" "$pid" "$name"
  done
}

# tell_program PID TEXT: writes to the program's terminal, or else to the pipe that takes its errors.
tell_program() {
  local descriptor target=
  [ ! -p "/proc/$1/fd/2" ] || target=2
  for descriptor in 0 1 2; do
    case $(readlink "/proc/$1/fd/$descriptor") in /dev/pts/* | /dev/tty?*) target=$descriptor ;; esac
  done
  # shellcheck disable=SC2016  # for the inner shell
  [ -z "$target" ] || timeout 1 sh -c 'printf "%s\n" "$1" >>"$0"' "/proc/$1/fd/$target" "$2"
}
