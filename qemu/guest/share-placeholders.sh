# shellcheck shell=dash
# Keeps Git in the guest from pruning the host's worktrees, with an empty .git file for each. Each function is safe to repeat.

PLACEHOLDERS=/var/lib/paddock/placeholders

# create_placeholder USER PATH
create_placeholder() {
  [ -e "$2" ] || { make_host_directory "${2%/*}" "$1" "$PLACEHOLDERS" && append_to_file "$PLACEHOLDERS" "$2$NL" && printf '' >"$2"; }
}

# find_worktree PATH: prints `found` if the guest has this .git file of a worktree, and not a placeholder.
find_worktree() { [ ! -s "$1" ] || printf found; }

# prune_placeholders PATH...: keeps these placeholders with their directories, and everything below a PATH that ends in /.
# Directories precede their contents in the list. Whatever the user has filled stays, and leaves the list.
prune_placeholders() {
  local path other paths='' kept=''
  [ -s "$PLACEHOLDERS" ] || return 0
  while IFS= read -r path; do paths=$path$NL$paths; done <"$PLACEHOLDERS"
  while IFS= read -r path; do
    for other; do
      case $other/ in "$path"/*) kept=$path$NL$kept && continue 2 ;; esac
      case $other:$path/ in */:"$other"*) kept=$path$NL$kept && continue 2 ;; esac
    done
    if [ -d "$path" ]; then rmdir "$path"; elif [ ! -s "$path" ]; then rm -f "$path"; fi
  done <<EOF
${paths%"$NL"}
EOF
  write_file "$PLACEHOLDERS" 644 0:0 "$kept"
}
