# shellcheck shell=dash
# Usage: copy-step-directory.sh PAYLOAD ID OWNER TO MODE directory|contents
# Runs a `copy` step for a directory. It changes only the entries of the archive, and no directory that existed. OWNER
# and MODE can be empty.

main() {
  local payload="$1" to="$4" mode="$5" top=''
  select_owner "$@"
  create_directory "$to"
  exec <"$payload"
  read_header
  [ "$6" = directory ] || top=.
  cd -P "$to" || exit
  eval "set -- $DIRECTORIES"
  list_missing "$@" >>"$CREATED" || exit
  # This list outlives a failed run, whose directories still need their owner.
  [ -z "$OWNER" ] || list_missing "$@" >>"${CREATED%/*}/new-${CREATED##*/}" || exit
  unpack new set_attributes "$mode" || exit
  [ -z "$OWNER" ] || report_other_owners "$payload" "$to" $top "$@"
}

list_missing() {
  local directory
  for directory; do [ -e "$directory" ] || print_path "$PWD/$directory" || return; done
}

# A change of owner clears the set-user-ID bit, so the mode comes last.
# shellcheck disable=SC2016  # for the inner shells
set_attributes() {
  local mode="$1" new="${CREATED%/*}/new-${CREATED##*/}"
  eval "set -- $PARENTS"
  if [ -n "$OWNER" ]; then
    chown_directories "$new" && rm -f "$new" || return
    [ $# = 0 ] || printf "%s/$STAGE\\0" "$@" |
      xargs -0 sh -c 'find "$@" -exec chown -h -- "$0" {} +' "$OWNER" || return
  fi
  [ -z "$mode" ] || [ $# = 0 ] ||
    printf "%s/$STAGE\\0" "$@" | xargs -0 sh -c 'find "$@" -type f -exec chmod "$0" {} +' "$mode"
}

# report_other_owners PAYLOAD TO DIRECTORY...: names up to ten directories whose owner is not that of the payload.
report_other_owners() {
  local payload="$1" to="$2" path
  shift 2
  printf '%s/\0' "$@" | xargs -0 stat -c '%u %n' -- | grep -v "^$(stat -c %u "$payload") " | uniq | sed -n 1,10p |
    while read -r _ path; do printf 'note: the existing directory %s keeps its owner\n' "${to%/}/${path#./}"; done
}

main "$@"
