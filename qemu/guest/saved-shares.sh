# shellcheck shell=dash
# Usage: saved-shares check|unmount|mount
# Takes the 9p shares of a guest through a save of its memory. `check` and `unmount` print `busy TEXT` if a share cannot
# be unmounted, and then leave all shares mounted.
set -u
cd / || exit

main() {
  local problem='' error
  case $1 in
    check) problem=$(find_other_mount || find_program) ;;
    unmount)
      remount_shares || return 1
      if ! problem=$(find_other_mount) && ! error=$(unmount_shares 2>&1); then
        remount_shares || return 1
        problem=$(find_program || printf '%s\n' "a share cannot be unmounted ($error)")
      fi
      ;;
    mount) remount_shares || return 1 ;;
  esac
  [ -z "$problem" ] || printf 'busy %s\n' "$problem"
}

# Describes a mount that keeps a share in use, and fails if there is none. A copy of the share in the namespace of a
# service is no obstacle if the unmount propagates to it, which needs the same place in the same file system.
find_other_mount() {
  local pid text
  # grep, unlike awk, continues after a process that has just exited.
  text=$(grep -sH '' /proc/self/mountinfo /proc/[0-9]*/mountinfo | awk '
    function name(path) { sub(/.*\//, "", path); return path }
    {
      split($1, source, /[\/:]/); id = source[5]
      if (id in pid) next
      for (i = 7; $i != "-"; i++);
      pid[id] = source[3]; parent[id] = $2; device[id] = $3; target[id] = $5; isWhole[id] = $4 == "/"
      follows[id] = $7 ~ /^(shared|master):/; isShare[id] = $(i + 1) == "9p" && $(i + 2) ~ /^paddock-share-/
      if (isShare[id] && isWhole[id] && pid[id] == "self" && !($3 in share)) share[$3] = id
    }
    END {
      for (id in pid) {
        if (!isShare[id]) {
          if (isShare[parent[id]]) { print pid[id], "a mount at " target[id] " inside the share"; exit }
          continue
        }
        own = share[device[id]]
        isCopy = pid[id] != "self" && follows[id] && isWhole[id] && name(target[id]) == name(target[own])
        if (id == own || (isCopy && device[parent[id]] == device[parent[own]])) continue
        print pid[id], "a bind mount of a share at " target[id]; exit
      }
    }') || text='self a mount table that cannot be read'
  [ -n "$text" ] || return 1
  pid=${text%% *}
  unescape_mount_path "${text#* }"
  if [ "$pid" = self ]; then printf '%s\n' "the guest has $REPLY"; else describe_program "$pid" "has $REPLY"; fi
}

# Describes a program that has opened, mapped or entered a file of a share, and fails if there is none.
find_program() {
  local target path
  list_9p_shares | {
    while read -r target _; do
      unescape_mount_path "$target"
      path=$REPLY
      if find_link "$path" || find_mapping "$path" "$target"; then return 0; fi
    done
    return 1
  }
}

# A container can have its own directory at the same path, so the device decides. Only links that lead below PATH are
# followed, because another file system could hang.
find_link() {
  local path="$1" link file device
  # shellcheck disable=SC2012  # ls reads all links in one process
  ls -l /proc/[0-9]*/cwd /proc/[0-9]*/root /proc/[0-9]*/fd/ 2>/dev/null | BELOW=$path/ awk '
    /^\/proc\/.*:$/ { directory = substr($0, 1, length($0) - 1) }
    (at = index($0, " -> ")) && index(substr($0, at + 4) "/", ENVIRON["BELOW"]) == 1 {
      count = split(substr($0, 1, at - 1), words, " ")
      print (words[count] ~ /^\// ? "" : directory) words[count], substr($0, at + 4)
    }' | {
    while read -r link file; do
      # A deleted file of a share has no status.
      if device=$(stat -Lc %d "$link" 2>/dev/null); then
        [ "$device" = "$(stat -c %d "$path")" ] || continue
      else
        [ -L "$link" ] || continue
      fi
      link=${link#/proc/}
      describe_program "${link%%/*}" "uses $file"
      return 0
    done
    return 1
  }
}

# find_mapping PATH TARGET: mountinfo gives device numbers in decimal, and maps in hexadecimal.
find_mapping() {
  local path="$1" device maps
  device=$(TARGET=$2 awk '$5 == ENVIRON["TARGET"] && / - 9p / { split($3, n, ":"); printf "%02x:%02x", n[1], n[2] }' /proc/self/mountinfo)
  maps=$(grep -slF " $device " /proc/[0-9]*/maps)
  [ -n "$maps" ] || return 1
  maps=${maps#/proc/}
  describe_program "${maps%%/*}" "runs or has mapped a file in $path"
}

describe_program() {
  local pid="$1" activity="$2" name='a program'
  { read -r name <"/proc/$pid/comm"; } 2>/dev/null
  printf '%s (pid %s) %s\n' "$name" "$pid" "$activity"
}

main "$@"
