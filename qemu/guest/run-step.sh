#!/bin/sh
# shellcheck shell=dash
# Usage: run-step.sh start|follow|cancel ID [AFTER]
# Runs or follows one attempt of a provisioning step. The host passes this file to `sh -c` without its comments.
# For `start`, stdin is the line `SECONDS BYTES KEY first|again public|secret`, one line of shell text that launches
# the step, and BYTES bytes that the launch text finds in the file $1. $2 is a newline.
# The step's output goes to stdout. A line of stderr is `paddock-step: OUTCOME`:
#   exit STATUS, late, cancelled   the step ended
#   absent                         the attempt never started, and now never will
#   unknown                        it started, and was cut off
#   earlier ID                     nothing ran, because this guest has run the step in the attempt ID
# AFTER is shell text that runs once the attempt has ended, and writes to stderr.
# The file ID is the evidence. Its lock is held while the step runs, which continues if the connection drops. The file
# KEY names the step's latest attempt, in case the host loses its state.
# Global SUDO_UID: set by sudo, and only read.
# Global PADDOCK_LAUNCH: set only in the environment of the step's first process.
# Global PRINTER: the process that prints the step's output, if there is one.
# Global REPLY: the result of read_outcome and read_centiseconds.
set -u
umask 077
STEPS_DIR=/var/lib/paddock/steps
# Output that may contain a secret must not reach the disk.
MEMORY_DIR=/run/paddock-steps
NL='
'
PRINTER=''

main() {
  local mode="$1" id="$2" after="${3:-}" limit bytes key order privacy launch output_dir="$STEPS_DIR"
  if [ "$mode" = start ]; then
    if ! read -r limit bytes key order privacy || ! IFS= read -r launch; then exit 1; fi
    if [ "$order" = first ] && [ -s "$STEPS_DIR/$key" ]; then
      read -r id <"$STEPS_DIR/$key"
      echo "paddock-step: earlier $id" >&2
      return
    fi
    [ "$privacy" = public ] || output_dir=$MEMORY_DIR
  elif [ -e "$MEMORY_DIR/$id.out" ]; then
    output_dir=$MEMORY_DIR
  fi
  local record="$STEPS_DIR/$id" output="$output_dir/$id.out"
  make_directory "$STEPS_DIR" && make_directory "$output_dir" || exit 1
  exec 3<>"$output"
  if [ "$mode" != start ]; then
    print_output "$output" &
    PRINTER=$!
  fi
  exec 9>>"$record"
  [ "$mode" != cancel ] || cancel "$record"
  flock 9 || exit 1
  if [ ! -s "$record" ]; then
    if [ "$mode" = start ] && receive "$record.in" "$bytes"; then
      echo "$id" >"$STEPS_DIR/$key" && run "$record" "$output" "$limit" "$launch"
    fi
    [ -s "$record" ] || echo absent >&9
  fi
  read_outcome "$record"
  exec 9>&-
  if [ -n "$PRINTER" ]; then
    kill "$PRINTER" 2>/dev/null
    wait "$PRINTER" 2>/dev/null
  fi
  [ ! -s "$output" ] || cat <&3 || exit 1
  echo "paddock-step: $REPLY" >&2
  rm -f "$output" "$record.in"
  eval "$after" >&2
}

make_directory() {
  # shellcheck disable=SC2016  # for the inner shell
  [ -d "$1" ] || sudo -n sh -c 'mkdir -p "$0" && chown "$1" "$0"' "$1" "${SUDO_UID:-$(id -u)}"
}

# print_output OUTPUT [WATCHDOG]: the trap lets a running `cat` finish, so that no output is lost or repeated.
print_output() {
  local output="$1" watchdog="${2:-}"
  trap '[ -z "$watchdog" ] || kill "$watchdog" 2>/dev/null; exit' TERM
  while kill -0 $$ 2>/dev/null; do
    [ ! -s "$output" ] || cat <&3 || exit
    pause
  done
}

# Unlike a plain `sleep`, this ends at a signal and never keeps the session open.
pause() {
  sleep 0.5 >/dev/null 2>&1 &
  wait $!
}

receive() {
  local file="$1" bytes="$2"
  if [ "$bytes" -eq 0 ]; then
    true >"$file"
  else
    cat >"$file" && [ "$(wc -c <"$file")" -eq "$bytes" ]
  fi
}

# The start is durable before the step runs, and the step's writes are durable before its end is recorded.
run() {
  local record="$1" output="$2" limit="$3" launch="$4" deadline status
  echo started >&9 && sync -f "$record" || return
  read_centiseconds
  deadline=$((REPLY + limit * 100))
  watch_step "$record" "$output" "$deadline" &
  PRINTER=$!
  # The launch text holds secrets, so it is not an argument.
  # shellcheck disable=SC2016  # for the inner shell
  PADDOCK_LAUNCH=$launch setsid sh -c \
    'echo "session $$" >&9; exec 9>&-; umask 022; set -- "$@" "$PADDOCK_LAUNCH"; unset PADDOCK_LAUNCH; eval "$3"' \
    paddock "$record.in" "$NL" </dev/null >>"$output" 2>&1 3<&-
  status="exit $?"
  echo ended >&9
  read_centiseconds
  if [ "$REPLY" -ge "$deadline" ]; then
    status=late
    signal_session "$record" KILL
  fi
  sync_disks
  echo "$status" >&9
}

# A short step ends during the pause, and needs no watchdog. The watchdog is a separate process, because printing blocks
# or fails with the connection.
watch_step() {
  local record="$1" output="$2" deadline="$3"
  exec 9>&-
  pause
  enforce_limit "$record" "$deadline" &
  print_output "$output" $!
}

# Does not use timeout(1), whose version in uutils cannot signal another session.
enforce_limit() {
  local record="$1" deadline="$2" signal
  exec >/dev/null 2>&1 3<&-
  for signal in TERM KILL; do
    is_running_at "$record" "$deadline" || return
    signal_session "$record" "$signal"
    deadline=$((REPLY + 500))
  done
}

# is_running_at RECORD CENTISECONDS: waits until that time, or fails as soon as the step has ended.
is_running_at() {
  local record="$1" time="$2" line
  while :; do
    while read -r line; do [ "$line" != ended ] || return 1; done <"$record" || return
    read_centiseconds
    [ "$REPLY" -lt "$time" ] || return 0
    sleep 1
  done
}

cancel() {
  local record="$1" signal
  for signal in TERM 0 0 0 KILL KILL; do
    if signal_session "$record" 0; then
      echo cancelling >&9
      signal_session "$record" "$signal"
    elif flock -n 9; then
      return
    fi
    sleep 0.5
  done
}

# signal_session RECORD SIGNAL: fails if the step has no process.
signal_session() {
  local record="$1" signal="$2" session pids
  session=$(sed -n 's/^session //p' "$record")
  pids=$(sed -n "s/^\([0-9]*\) (.*) [^Z] [0-9]* [0-9]* ${session:-none} .*/\1/p" /proc/[0-9]*/stat 2>/dev/null)
  # shellcheck disable=SC2086  # one argument per process
  [ -n "$pids" ] && kill "-$signal" $pids 2>/dev/null
}

# A global sync is the fallback, because it hangs on a share whose server has exited.
sync_disks() {
  local source path
  set -- /
  while read -r source path _; do
    case $source in /dev/*) set -- "$@" "$path" ;; esac
  done </proc/mounts
  sync -f "$@" 2>/dev/null || sync
}

read_outcome() {
  local line is_cancelled=''
  REPLY=unknown
  while read -r line; do
    case $line in
      cancelling) is_cancelled=yes ;;
      exit* | late | absent) if [ -n "$is_cancelled" ]; then REPLY=cancelled; else REPLY=$line; fi ;;
    esac
  done <"$1"
}

read_centiseconds() {
  read -r REPLY _ </proc/uptime
  REPLY=${REPLY%.*}${REPLY#*.}
}

main "$@"
