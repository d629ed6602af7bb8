# shellcheck shell=dash
# Deletes the placeholders of the worktrees that the host no longer has, so that the guest can use their paths.

# Usage: prune_placeholders KIND:PATH...
# Runs as root. Takes the tasks `place`, and `share:PATH` for each path of a share.
# Directories precede their contents in the list. Whatever the user has filled stays, and leaves the list.
prune_placeholders() {
  local path task paths='' kept='' newline='
'
  [ -s "$PLACEHOLDERS" ] || return 0
  while IFS= read -r path; do paths=$path$newline$paths; done <"$PLACEHOLDERS"
  while IFS= read -r path; do
    for task; do
      case $task/ in "place:$path/"*) kept=$path$newline$kept && continue 2 ;; esac
      # A share may now cover the path, and the host's files must stay.
      case share:$path/ in "$task"/*) kept=$path$newline$kept && continue 2 ;; esac
    done
    if [ -d "$path" ]; then rmdir "$path"; elif [ ! -s "$path" ]; then rm -f "$path"; fi
  done 2>/dev/null <<EOF
${paths%"$newline"}
EOF
  printf %s "$kept" >"$PLACEHOLDERS"
}
