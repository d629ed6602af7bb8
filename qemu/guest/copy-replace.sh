# shellcheck shell=dash
# Replaces single files, which keep their attributes and the symbolic links to them. Paths are absolute.
# Global STAGE_PATH: the stage that open_stage has created.

# Unlike `readlink -f` in BusyBox, this also follows a link to a missing file.
follow_links() {
  local link count=0
  REPLY=$1
  while [ -L "$REPLY" ] && { [ -f "$REPLY" ] || [ ! -e "$REPLY" ]; } && [ $((count += 1)) -le 40 ]; do
    link=$(readlink "$REPLY")
    case $link in /*) REPLY=$link ;; *) REPLY=${REPLY%/*}/$link ;; esac
  done
}

# open_stage TARGET: fails if the target must be written in place, such as a device or a kernel setting.
open_stage() {
  [ ! -L "$1" ] && { [ -f "$1" ] || [ ! -e "$1" ]; } && cd / || return
  STAGE_PATH=${1%/*}/$STAGE
  trap 'rm -rf "$STAGE_PATH" "$JOURNAL" 2>/dev/null' EXIT
  record_stages "${1%/*}"
  attempt exec_mkdir "$STAGE_PATH"
}

# `mkdir -m` can clear the inherited set-group-ID bit.
exec_mkdir() {
  umask 077
  exec mkdir "$1"
}

# copy_attributes SOURCE... DESTINATION: only GNU cp can copy ACLs and the SELinux label.
copy_attributes() {
  cp -a --attributes-only --no-preserve=timestamps,links "$@" 2>/dev/null
}

# replace_file FILE TARGET OWNER MODE: fails for a mount point or a file of another user.
replace_file() {
  attempt chown "$3" "$1" && chmod "$4" "$1" 2>/dev/null && rename_file "$1" "$2"
}
