# shellcheck shell=dash
# Usage: copy-upload-files.sh DESTINATION NAME MODE keep|new
# Receives the files of `paddock cp`. NAME is the name of the only file. It is empty for several files, whose directory is
# created with MODE if it is missing.
# Prints the path to which scp must upload, followed by NUL, and waits for the line `commit`. An existing file keeps its
# owner and its hard links. It also keeps its mode, unless `keep` preserves that of the upload.

main() {
  local to="$1" answer
  case $to in /*) ;; *) to=$PWD/${to#./} ;; esac
  begin_copy
  if [ -z "$2" ]; then
    [ -e "$to" ] || mkdir -m "$3" "$to" || exit
    to=${to%/}/
  else
    [ ! -d "$to" ] || to=${to%/}/$2
    follow_links "$to"
    to=$REPLY
    [ ! -d "$to" ] || true >"$to" || exit
  fi
  if ! open_stage "$to$([ -n "$2" ] || echo "$STAGE")"; then
    print_path "$to"
    return
  fi
  print_path "$STAGE_PATH/${to##*/}"
  read -r answer && [ "$answer" = commit ] && cd -P "$STAGE_PATH" || exit
  commit_uploads "$4" "${to%/*}"
}

# commit_uploads keep|new DIRECTORY: runs in the stage. As with scp, one refused file does not stop the others.
commit_uploads() {
  local keep="$1" directory="$2" name status=0
  set --
  for name in ./* ./.*; do
    if [ ! -f "$name" ]; then
      continue
    elif [ -f "../$name" ] && [ ! -L "../$name" ]; then
      set -- "$@" "$name"
    elif [ -e "../$name" ] || [ -L "../$name" ]; then
      (write_through "$keep" "$PWD/$name" "$directory/${name#./}") || status=1
      rm -f "$name"
    fi
    [ $# -lt 200 ] || { adopt_attributes "$keep" "$@" || status=1; set --; }
  done
  [ $# = 0 ] || adopt_attributes "$keep" "$@" || status=1
  cd .. && commit_stages . && return "$status"
}

# write_through keep|new FILE TARGET: the target is a device, or a link that can lead to another file system.
write_through() {
  local to
  follow_links "$3"
  to=$REPLY
  begin_copy
  if open_stage "$to"; then
    cp -p "$2" "$STAGE_PATH/${to##*/}" && cd -P "$STAGE_PATH" && commit_uploads "$1" "${to%/*}"
  else
    cat "$2" >"$to"
  fi
}

# adopt_attributes keep|new NAME...: gives uploads the attributes of their targets, or else writes them in place. Only a
# file that differs from its target costs processes.
adopt_attributes() {
  local keep="$1" name uploaded targets staged mode owner links status=0
  shift
  if ! { uploaded=$(stat -c %a, "$@") && targets=$(cd .. && stat -c '%a %u:%g %h,' "$@"); }; then exit 1; fi
  for name; do [ -w "$name" ] || { chmod u+w "$@"; break; }; done
  (cd .. && copy_attributes "$@" "$STAGE")
  staged=$(stat -c '%a %u:%g 1,' "$@") || exit
  [ "$keep$staged" != "new$targets" ] || return 0
  for name; do
    owner=${targets%%,*}
    mode=${owner%% *} links=${owner##* } owner=${owner#* }
    [ "$keep" = new ] || mode=${uploaded%%,*}
    if [ "${staged%%,*}" != "$mode $owner" ]; then
      (install_upload "$keep" "$name" "${owner% *}" "$mode" "$links") || status=1
      [ ! -e "$name" ] || rm -f "$name" || exit
    fi
    uploaded=${uploaded#*,?} targets=${targets#*,?} staged=${staged#*,?}
  done
  return "$status"
}

# install_upload keep|new NAME OWNER MODE LINKS: a read-only file or a running program cannot keep its hard links.
install_upload() {
  local to="${PWD%/*}/${2#./}"
  if [ "$5" = 1 ] || ! true 2>/dev/null >>"$to"; then replace_file "$2" "$to" "$3" "$4" && return; fi
  chmod u+r "$2"
  overwrite "$2" "$to"
  [ "$1" = new ] || { chmod "$4" "$to" && touch -r "$2" "$to"; }
}

main "$@"
