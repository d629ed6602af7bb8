# shellcheck shell=dash
# Unpacks a directory from stdin into the working directory. The input is the line `STAGE BYTES`, BYTES bytes of shell
# text that sets the two lists below, and a tar archive that has every entry but the directories in a stage.
# Global DIRECTORIES: the directories of the archive, as shell words. An upload lists only the empty ones.
# Global PARENTS: the directories that have a stage, as shell words.
# Global SAVED: an archive of directory attributes to restore, in Base64.
# Global CLOSED: the existing directories to make read-only again, each followed by NUL, in Base64.
SAVED='' CLOSED=''

read_header() {
  local name bytes text
  read -r name bytes && text=$(dd bs="$bytes" count=1 iflag=fullblock 2>/dev/null) && eval "$text" || exit
  begin_copy "$name"
}

# unpack keep|new [COMMAND...]: `keep` preserves times and modes. The command runs before the files get their names.
unpack() {
  local keep="$1" gnu='' times=-m is_update='' new='' status
  shift
  eval "record_stages . $PARENTS"
  # The nodes of a step get the same archive, so they take turns in a share. The step's timeout limits the wait.
  until attempt mkdir "$STAGE" || [ "$REPLY" = "${REPLY%File exists}" ]; do sleep 0.2; done
  trap 'eval "list_stages $PARENTS" | xargs -0r rm -rf; end_unpack' EXIT
  eval "has_files $PARENTS" && is_update=yes
  is_mksh && eval "select_missing $PARENTS" && new=$REPLY
  # GNU tar would otherwise replace a file or a link with a directory, and change the attributes of existing directories.
  # Even with --no-overwrite-dir, it changes their modes while it fills them.
  case $(tar --version 2>&1) in *GNU*) gnu='--keep-directory-symlink --keep-old-files' ;; esac
  [ -z "$gnu" ] || eval "open_existing . $PARENTS"
  [ "$keep" = new ] || { umask 0 && times=''; }
  # shellcheck disable=SC2086  # lists of options
  buffered tar $gnu $times --no-same-permissions -x -o -f -
  status=$?
  [ -z "$gnu" ] || eval "open_directories $keep . $PARENTS"
  [ "$status" = 0 ] || exit "$status"
  eval "require_directories $DIRECTORIES"
  "$@" || exit
  # ext4 would otherwise write each file separately when it replaces another.
  [ -z "$is_update" ] || sync -f . 2>/dev/null
  [ -z "$new" ] || eval "promote_stages \"\$new\" $PARENTS"
  eval "commit_stages $PARENTS" || exit
  trap - EXIT
  end_unpack
}

# buffered COMMAND...: each small read from the connection would wake the SSH server.
buffered() {
  if [ -f /proc/self/fd/0 ]; then "$@"; else dd bs=262144 iflag=fullblock 2>/dev/null | "$@"; fi
}

end_unpack() {
  rm -rf "$STAGE" "$JOURNAL" 2>/dev/null
  [ -z "$SAVED" ] || printf '%s\n' "$SAVED" | base64 -d | tar -xpof - || return
  [ -z "$CLOSED" ] || printf '%s\n' "$CLOSED" | base64 -d | xargs -0 chmod u-w
}

# tar silently skips an empty directory if a file has its name.
require_directories() {
  local directory
  for directory; do [ -d "$directory" ] || mkdir "$directory" || exit; done
}

# open_existing DIRECTORY...: an earlier copy of a read-only directory must not block the next copy.
open_existing() {
  local directory
  CLOSED=$(for directory; do
    if [ -O "$directory/" ] && [ ! -w "$directory" ]; then print_path "$directory"; fi
  done | base64)
  [ -z "$CLOSED" ] || printf '%s\n' "$CLOSED" | base64 -d | xargs -0 chmod u+w
}

has_files() {
  local directory file
  for directory; do
    for file in "$directory"/*; do [ ! -f "$file" ] || return 0; done
  done
  return 1
}

# open_directories keep|new DIRECTORY...: GNU tar has set their final times and modes, which can be read-only.
open_directories() {
  local keep="$1" directory is_closed=''
  shift
  for directory; do [ -w "$directory" ] && [ -w "$directory/$STAGE" ] || is_closed=yes; done
  [ "$keep$is_closed" != new ] || return 0
  SAVED=$(list_own . "$@" | tar -cf - --no-recursion --null -T - | base64)
  [ -z "$is_closed" ] || { list_own . "$@" && list_own "$STAGE" "$@"; } | xargs -0r chmod u+w
}

# list_own NAME DIRECTORY...: prints each DIRECTORY/NAME that belongs to the user.
list_own() {
  local name="$1" directory
  shift
  for directory; do [ ! -O "$directory/$name" ] || print_path "$directory/$name"; done
}
