# shellcheck shell=dash
# The upkeep of `guest_dirs`. Each directory has a store on the root disk, below its guest path. Each function is safe to repeat.
# Global MOUNT_TABLE: the mounts before the first task.
# Global HAS_REFUSED: set if a task of this upkeep has made Git refuse.

GUEST_DIRS=/var/lib/paddock/guest-dirs
# A file beside a store lists the tracked empty files that both sides have had. Another exists while Git tracks other files there.
EMPTY_FILES_SUFFIX=.paddock-empty-files
RELEASED_SUFFIX=.paddock-released
GIT_REFUSAL=/run/paddock-git-refusal
HOST_VIEW=/run/paddock-tracked

# Must precede any lookup in a share. The guest drops a mount only when a lookup finds that the host has replaced its directory.
begin_upkeep() {
  local line
  MOUNT_TABLE='' HAS_REFUSED=''
  while read -r line; do MOUNT_TABLE="$MOUNT_TABLE $line"; done </proc/self/mountinfo
}

# Git can run during an upkeep, so an earlier refusal stays until all tasks have finished.
end_upkeep() { [ -n "$HAS_REFUSED" ] || [ ! -e "$GIT_REFUSAL" ] || rm "$GIT_REFUSAL"; }

# bind_guest_dir USER PATH
bind_guest_dir() { make_directory "$GUEST_DIRS$2" "$1" /dev/null && bind_directory "$GUEST_DIRS$2" "$2"; }

# mount_guest_dir USER PATH ESCAPED_PATH EMPTY_FILE...: also prints `reached` if a program has used the path without the mount.
mount_guest_dir() {
  local user="$1" path="$2" store="$GUEST_DIRS$2"
  case $MOUNT_TABLE in *"/paddock/guest-dirs$3 "*) ;; *) [ -e "$store$RELEASED_SUFFIX" ] || printf 'reached ' ;; esac
  shift 3
  bind_guest_dir "$user" "$path" || return
  [ ! -e "$store$RELEASED_SUFFIX" ] || rm "$store$RELEASED_SUFFIX"
  if [ $# -gt 0 ] || [ -s "$store$EMPTY_FILES_SUFFIX" ]; then with_host_view "$path" mirror_empty_files "$user" "$store" "$@"; fi
}

# with_host_view PATH FUNCTION ARGUMENT...: appends the host's directory to the function's name. A bind mount of the parent
# shows it beneath the store, so that no file ever looks deleted.
with_host_view() {
  local path="$1" function="$2" status
  shift 2
  [ -d "$HOST_VIEW" ] || mkdir "$HOST_VIEW" || return
  mount --bind "${path%/*}" "$HOST_VIEW" || return
  "$function" "$HOST_VIEW/${path##*/}" "$@"
  status=$?
  umount -l "$HOST_VIEW"
  return "$status"
}

# copy_missing USER FROM TO FILE...: overwrites nothing.
copy_missing() {
  local user="$1" from="$2" to="$3"
  shift 3
  tar -cf - -C "$from" -- "$@" | sudo -n -u "$user" tar -xkf - -C "$to"
}

# mirror_empty_files HOST USER STORE FILE...: gives both sides the files that Git has added on one of them, and completes
# the removal of those that Git no longer tracks. A file that the host has deleted stays deleted there.
mirror_empty_files() {
  local host="$1" user="$2" store="$3" list="$3$EMPTY_FILES_SUFFIX" known=// tracked=// file
  shift 3
  for file; do tracked=$tracked$file//; done
  [ ! -e "$list" ] || while IFS= read -r file; do
    known=$known$file//
    case $tracked in *"//$file//"*) continue ;; esac
    [ -e "$host/$file" ] || [ -s "$store/$file" ] || rm -f "$store/$file"
    [ -e "$store/$file" ] || [ -s "$host/$file" ] || rm -f "$host/$file"
  done <"$list"
  for file; do
    [ -e "$store/$file" ] || [ ! -e "$host/$file" ] || copy_missing "$user" "$host" "$store" "$file" || return
    case $known in *"//$file//"*) continue ;; esac
    [ -e "$host/$file" ] || [ -s "$store/$file" ] || [ ! -e "$store/$file" ] || copy_missing "$user" "$store" "$host" "$file" || return
  done
  [ "$known" = "$tracked" ] || write_file "$list" 644 0:0 "${1:+$(printf '%s\n' "$@")$NL}"
}

# release_guest_dir USER PATH ORIGIN:FILE...: shows the host's directory, because Git tracks these files. If that would hide
# a change, it prints `conflict` instead, and makes Git refuse. ORIGIN is `host` if the index describes the host's copy.
release_guest_dir() {
  local user="$1" path="$2" store="$GUEST_DIRS$2"
  shift 2
  [ -d "$store" ] || return 0
  if [ ! -e "$store$RELEASED_SUFFIX" ]; then
    with_host_view "$path" move_tracked_files "$user" "$store" "$@" || return
    if [ -n "$REPLY" ]; then
      refuse_git "Git tracks $path/$REPLY, but the node and the host have different copies. Delete the one that you do not want"
      bind_guest_dir "$user" "$path" >/dev/null && printf conflict
      return
    fi
    printf '' >"$store$RELEASED_SUFFIX"
  fi
  # shellcheck disable=SC3013  # dash and BusyBox have -ef
  [ ! "$path" -ef "$store" ] || umount -l "$path"
}

# move_tracked_files HOST USER STORE ORIGIN:FILE...: moves the files that the host lacks. If the node's copy of another file
# may be the wanted one, it moves nothing, and sets $REPLY to that file.
move_tracked_files() {
  local host="$1" user="$2" store="$3" entry file
  shift 3
  REPLY=''
  for entry; do
    shift
    file=${entry#*:}
    [ -e "$store/$file" ] || [ -L "$store/$file" ] || continue
    # shellcheck disable=SC3013  # dash and BusyBox have -nt
    if [ ! -e "$host/$file" ] && [ ! -L "$host/$file" ]; then
      set -- "$@" "$file"
    elif [ "${entry%%:*}" != host ] || [ "$store/$file" -nt "$host/$file" ]; then
      is_same_file "$store/$file" "$host/$file" || { REPLY=$file && return 0; }
    fi
  done
  [ $# -eq 0 ] || copy_missing "$user" "$store" "$host" "$@"
  for file; do is_same_file "$store/$file" "$host/$file" && rm -r "${store:?}/$file" || return; done
}

is_same_file() {
  if [ -L "$1" ] || [ -L "$2" ]; then [ "$(readlink "$1")" = "$(readlink "$2")" ]; else diff -rq "$1" "$2" >/dev/null; fi
}

# refuse_git TEXT: lasts until an upkeep finds no conflict. Git stops at an invalid value, and prints it.
refuse_git() {
  HAS_REFUSED=yes
  # A rename leaves no moment without the refusal.
  printf '[core]\n\tignoreCase = "paddock: %s"\n' "$(printf %s "$1" | tr '"\\\n' '???')" >"$GIT_REFUSAL.new" &&
    mv -f "$GIT_REFUSAL.new" "$GIT_REFUSAL"
  include_git_settings "$GIT_REFUSAL"
}
