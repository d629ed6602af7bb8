# shellcheck shell=dash
# Runs a user's command as the foreground job of a terminal. Needs run-command.sh.
# Global PADDOCK_MARKER: identifies this job's messages to the host.

# Usage: paddock_run_on_terminal MARKER ROWS COLUMNS COMMAND...
# ssh has no terminal to copy the settings from. The first marker tells the host that keys now have their meaning.
# Bash controls the terminal through its standard error. Opening that for reading discards only its reports of jobs.
paddock_run_on_terminal() {
  PADDOCK_MARKER=$1
  stty sane cs8 ixon iutf8 38400 rows "$2" cols "$3" 2>/dev/null
  shift 3
  # A hangup reaches the job only if it ends this shell.
  trap : INT TERM
  # Bash abandons the script if its job dies of SIGINT.
  trap "exit 130" EXIT
  set -m
  printf "\033]%s\007" "$PADDOCK_MARKER"
  exec 3>&2 2</dev/tty
  (paddock_start "" "$@")
  paddock_follow "$?"
}

# Usage: paddock_follow STATUS
# If the job has stopped, the marker asks the host to stop too. The host sends a line when it continues.
# Bash leaves a loop when a job stops, so this recurses.
paddock_follow() {
  if [ "$1" -le 128 ] || ! jobs %% >/dev/null; then
    trap - EXIT
    exit "$1"
  fi
  printf "\033]%s\007" "$PADDOCK_MARKER"
  read -r _
  fg >/dev/null
  paddock_follow "$?"
}
