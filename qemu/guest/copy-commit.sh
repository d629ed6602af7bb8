# shellcheck shell=dash
# Moves the files of many stages to their destinations. An emulated guest cannot afford a process for each file, or even
# for each directory.

# commit_stages DIRECTORY...: deletes the stages, except for the one in the working directory.
commit_stages() {
  local directory file
  rename_all "$@" 2>/dev/null
  list_stages "$@" | xargs -0r rmdir 2>/dev/null && set -- .
  for directory; do
    for file in "$directory/$STAGE"/* "$directory/$STAGE"/.*; do
      if [ -L "$file" ] || { [ -e "$file" ] && [ ! -d "$file" ]; }; then commit_file "$file" "$directory/${file##*/}"; fi
    done
  done
  [ "$*" = . ] || list_stages "$@" | xargs -0r rm -rf
}

list_stages() {
  local directory
  for directory; do [ "$directory" = . ] || [ ! -d "$directory/$STAGE" ] || print_path "$directory/$STAGE"; done
}

# Sets $REPLY to shell words that select the missing directories among the same arguments.
select_missing() {
  local directory number=0
  REPLY=''
  for directory; do
    number=$((number + 1))
    [ -e "$directory" ] || REPLY="$REPLY \"\${$number}\""
  done
}

# promote_stages SELECTION DIRECTORY...: a new directory that holds only its stage is replaced by that stage, which has
# the same attributes. That takes two renames for any number of files, and needs mksh.
promote_stages() {
  local selection="$1" directory
  shift
  eval "set -- $selection"
  for directory; do
    rename "$directory/$STAGE" "$STAGE/$STAGE" 2>/dev/null || continue
    rename "$STAGE/$STAGE" "$directory" 2>/dev/null || rename "$STAGE/$STAGE" "$directory/$STAGE" || exit
  done
}

# Leaves the files that it cannot rename. cloud-init needs Python, which starts as slowly as about 20 small programs.
rename_all() {
  local top="$PWD" directory file
  if is_mksh; then
    # Short paths need no pattern matching, which is slow in mksh.
    for directory; do
      { [ -d "$top/$directory/$STAGE" ] && cd "$top/$directory/$STAGE"; } || continue
      for file in * .*; do rename "./$file" "../$file"; done
    done
    cd "$top" || exit
    return
  fi
  [ $# -gt 10 ] && printf '%s\0' "$@" | python3 -ISc '
import posix, sys
stage = b"/%s/" % sys.argv[1].encode()
parents = sys.stdin.buffer.read().split(b"\0")[:-1]
[posix.rename(p + stage + name, p + b"/" + name) for p in parents for name in posix.listdir(p + stage)]
' "$STAGE" && return
  for directory; do find "$directory/$STAGE" ! -type d -exec mv -ft "$directory" {} +; done
}

# commit_file FILE TARGET: as with tar, a file replaces an empty directory.
commit_file() {
  if [ -d "$2" ] && [ ! -L "$2" ]; then rmdir "$2" || exit; fi
  rename_file "$1" "$2" && return
  if [ -f "$1" ] && [ ! -L "$1" ] && [ -f "$2" ] && [ ! -L "$2" ]; then
    overwrite "$1" "$2"
  else
    printf '%s\n' "$REPLY" >&2
    exit 1
  fi
}
