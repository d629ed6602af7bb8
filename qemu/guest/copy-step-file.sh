# shellcheck shell=dash
# Usage: copy-step-file.sh PAYLOAD ID OWNER TO NAME KEY MODE exact|executable|plain large|small
# Runs a `copy` step for the file NAME. A new file gets MODE. Unless the step sets them, an existing file keeps its owner,
# and keeps its mode unless a copy gave it that mode. A repeated copy therefore matches a fresh build. A list beside the
# payload records those modes by KEY.

main() {
  local to="$4" key="$6" fresh="$7" list="${1%/*}/modes${SUDO_UID:+.root}" old='' mode=''
  select_owner "$@"
  create_directory "${to%/*}"
  [ ! -d "$to" ] || to=$to/$5
  case $to in /*) follow_links "$to" ;; *) follow_links "$PWD/$to" ;; esac
  to=$REPLY
  [ ! -e "$to" ] || old=$(stat -Lc '%a %u:%g' "$to") || exit
  mode=${old% *}
  if [ -z "$old" ] || { [ "$mode" != "$fresh" ] && grep -qsxF "$mode $key" "$list"; }; then
    mode=$fresh
    if is_mksh; then print -r "$mode $key"; else printf '%s\n' "$mode $key"; fi >>"$list" || exit
  fi
  case $8$mode in
    exact*) mode=$fresh ;;
    *[1357]??) ;;
    executable*) mode=$(printf %o $(($(printf %d "0$mode") | 64))) ;;
  esac
  begin_copy
  if open_stage "$to"; then
    install_payload "$1" "$to" "${OWNER:-${old#* }}" "$mode" "$9" && return
    overwrite "$STAGE_PATH/${to##*/}" "$to"
  else
    cat "$1" >"$to" || exit
  fi
  [ -z "$OWNER" ] || chown "$OWNER" "$to" || exit
  [ "$OWNER$mode" = "${old% *}" ] || chmod "$mode" "$to"
}

# install_payload PAYLOAD TARGET OWNER MODE large|small: a large payload is moved, so that it needs its space only once.
install_payload() {
  local file="$STAGE_PATH/${2##*/}" owner="$3"
  if [ "$5" = large ] && [ "$(stat -c %d "$1")" = "$(stat -c %d "$STAGE_PATH")" ]; then
    true >"$file" && owner=${3:-$(stat -c %u:%g "$file")} || exit
    copy_attributes "$file" "$1"
    mv -f "$1" "$file"
  else
    cat "$1" >"$file"
  fi || exit
  if [ -n "$owner" ] && [ -e "$2" ]; then
    copy_attributes "$2" "$file"
    replace_file "$file" "$2" "$owner" "$4"
  else
    { [ -z "$owner" ] || chown "$owner" "$file"; } && chmod "$4" "$file" || exit
    rename_file "$file" "$2" || mv -fT "$file" "$2" || exit
  fi
}

main "$@"
