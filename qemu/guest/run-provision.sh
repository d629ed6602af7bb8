#!/bin/sh
# Usage: run-provision.sh SECONDS BYTES [INTERPRETER [ARGUMENT]]
# Reads a user's script of BYTES bytes from stdin and executes it with no input. The host passes this file to `sh -c`
# without its comments, and keeps stdin open while the script should run.
# When stdin closes or SECONDS pass, the script's session gets SIGTERM, then SIGKILL after 2 s, and the exit status is
# 124. /proc is scanned sparingly because one scan can take a second in a busy TCG guest.
set -u
limit=$1 bytes=$2
shift 2
session=''
# session_groups SESSION: prints the process groups as `kill` arguments. `timeout` and job control create more groups.
session_groups() { sed -n "s/^[0-9]* (.*) [^Z] [0-9]* \([0-9]*\) $1 .*/-\1/p" /proc/[0-9]*/stat 2>/dev/null | sort -u; }
# signal_session SESSION SIGNAL: does nothing if SESSION is empty. Only root can signal the commands of `sudo`.
signal_session() {
  [ -n "$1" ] || return 0
  # shellcheck disable=SC2046  # one argument per group
  set -- -s "$2" -- $(session_groups "$1")
  [ $# -eq 3 ] || sudo -n sh -c 'kill "$@"; exit 0' paddock "$@" 2>/dev/null || kill "$@" 2>/dev/null
}
dir=$(mktemp -d) || exit
trap 'signal_session "$session" KILL; rm -rf "$dir"' EXIT
trap 'exit 129' HUP INT PIPE TERM

head -c "$bytes" >"$dir/script"
[ "$(wc -c <"$dir/script")" -eq "$bytes" ] || {
  echo 'the script was truncated in transfer and was not run' >&2
  exit 1
}
chmod 700 "$dir/script"
[ $# -eq 0 ] || command -v "$1" >/dev/null || {
  echo "the script's interpreter $1 was not found in the guest" >&2
  exit 127
}

exec 3<&0
setsid "$@" "$dir/script" </dev/null 3<&- &
session=$!
{
  timeout "$limit" cat <&3
  : >"$dir/ended"
  signal_session "$session" TERM
  for pause in 0.1 0.4 1.5; do
    [ -n "$(session_groups "$session")" ] || break
    sleep "$pause"
  done
  signal_session "$session" KILL
} >/dev/null 2>&1 &
watchdog=$!

wait "$session"
status=$?
# Other processes in the session may outlive the leader.
if [ -e "$dir/ended" ]; then
  wait "$watchdog"
  status=124
fi
kill "$watchdog" 2>/dev/null
# Do not kill background processes that the script left running.
session=''
exit "$status"
