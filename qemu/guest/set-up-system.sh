# shellcheck shell=dash
# Installs Paddock's own units, drop-ins and boot scripts. The boot hook does so during the first boot, and guest setup
# whenever the input or the revision in src/core/guest/system-files.ts has changed.
# Global NEEDS_RELOAD: set when a file of systemd has changed.
# Global UNITS_TO_START: the units to start after the reload.

UNITS_DIR=/etc/systemd/system
# Each names a function `install_NAME LINES`, which must be safe to repeat. It also runs in guests without systemd.
SYSTEM_PARTS='boot_waits root_shell device_timeout addresses route name_server search_list identity'

stage_system() {
  local lines='' line
  while read -r line; do lines=$lines$line$NL; done
  install_system_files "$lines" >"$WORK_DIR/output" 2>&1 || warn "Paddock's services cannot be installed ($(last_error))"
}

# install_system_files LINES: a part that fails does not stop the others.
install_system_files() {
  local lines="$1" part status=0
  NEEDS_RELOAD='' UNITS_TO_START=''
  umask 022
  for part in $SYSTEM_PARTS; do "install_$part" "$lines" || status=1; done
  has_systemd || return "$status"
  [ -z "$NEEDS_RELOAD" ] || systemctl daemon-reload || status=1
  # Waiting for a job could deadlock the boot.
  # shellcheck disable=SC2086 # a list of names
  [ -z "$UNITS_TO_START" ] || systemctl --no-block start $UNITS_TO_START || status=1
  return "$status"
} </dev/null 9>&-

# Ubuntu's pollinate would delay the SSH server to fetch entropy, which the VM's random number generator provides.
install_boot_waits() {
  local stamp=/var/cache/pollinate/seeded
  has_systemd || return 0
  dad_resume
  [ ! -d "${stamp%/*}" ] || [ -e $stamp ] || { : >$stamp && chown "$(stat -c %u:%g "${stamp%/*}")" $stamp; }
}

# find_setting LINES KEYWORD: sets $REPLY to the rest of the line `KEYWORD VALUE`. Fails if there is none.
find_setting() {
  local lines="$NL$1" keyword="$2"
  REPLY=''
  case $lines in *"$NL$keyword "*) ;; *) return 1 ;; esac
  REPLY=${lines#*"$NL$keyword "}
  REPLY=${REPLY%%"$NL"*}
}

# install_file FILE MODE TEXT: also creates the directories. TEXT ends with a newline.
install_file() {
  local file="$1" mode="$2" text="$3"
  if [ -f "$file" ] && has_text "$file" "$text"; then return 0; fi
  install_directory "${file%/*}" && write_file "$file" "$mode" 0:0 "$text" || return 1
  case $file in "$UNITS_DIR"/*) NEEDS_RELOAD=yes ;; esac
}

install_directory() {
  [ -d "$1" ] || { install_directory "${1%/*}" && mkdir "$1" && relabel "$1"; }
}

# install_unit UNIT WANTED_BY TEXT: installs and enables a unit, unless the user has masked it.
install_unit() {
  local unit="$1" link="$UNITS_DIR/$2.wants/$1" text="$3"
  [ ! -c "$UNITS_DIR/$unit" ] || return 0
  install_file "$UNITS_DIR/$unit" 644 "$text" || return 1
  [ ! -L "$link" ] || return 0
  NEEDS_RELOAD=yes
  install_directory "${link%/*}" && ln -s "../$unit" "$link"
}

# start_unit UNIT: starts it without waiting, once all parts are installed.
start_unit() { [ -c "$UNITS_DIR/$1" ] || UNITS_TO_START="$UNITS_TO_START $1"; }
