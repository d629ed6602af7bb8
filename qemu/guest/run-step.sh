#!/bin/sh
# shellcheck shell=dash
# Usage: run-step.sh start|follow|cancel ID [AFTER]
# Runs or follows one attempt of a provisioning step. The host passes this file to `sh -c` without its comments.
# For `start`, stdin is the line `SECONDS BYTES BLOCKS REST KEY first|again public|secret [internal]`, one line of shell
# text that launches the step, and BYTES bytes that the launch text finds in the file $1. $2 is a newline. BLOCKS and REST
# give the same size in blocks of 64 KiB and remaining bytes. An `internal` step runs no code of the user.
# The step's output goes to stdout. A line of stderr is `paddock-step: OUTCOME`:
#   exit STATUS, late, cancelled   the step ended
#   absent                         the attempt never started, and now never will
#   unknown                        it started, and was cut off
#   earlier ID                     nothing ran, because this guest has run the step in the attempt ID
# After a failure, two `df` tables precede that line. The host answers it with the line `received`. Until then the guest
# keeps the output, and each session prints it from the beginning.
# AFTER is shell text that runs once the attempt has ended, and writes to stderr.
# The file ID is the evidence. Its lock is held while the step runs, which continues if the connection drops. The file
# KEY names the step's latest attempt, in case the host loses its state.
# Global SUDO_UID: set by sudo, and only read.
# Global KSH_VERSION: set by mksh, and only read.
# Global FIXED_ADDRESSES: set by the host if address space randomization is off. Cleared if it can stay off.
# Global PADDOCK_LAUNCH: set only in the environment of the step's first process.
# Global PRINTER: the process that prints the step's output, if there is one.
# Global REPLY: the result of read_outcome and read_centiseconds.
set -u
umask 077
STEPS_DIR=/var/lib/paddock/steps
# Output that may contain a secret must not reach the disk.
MEMORY_DIR=/run/paddock-steps
NL="
"
PRINTER=""
# mksh never closes the first descriptor that `exec` replaces, which must not be the lock or the pipe.
exec 4</dev/null
exec 4<&-

main() {
  if [ "$1" = start ]; then start "$2"; else follow "$2" "$1"; fi
  eval "${3:-}" >&2
}

start() {
  local id="$1" record="$STEPS_DIR/$1" output="$STEPS_DIR/$1.out"
  local limit bytes blocks rest key order privacy internal launch earlier
  if ! read -r limit bytes blocks rest key order privacy internal || ! IFS= read -r launch; then exit 1; fi
  [ -z "$internal" ] || FIXED_ADDRESSES=""
  if [ "$order" = first ] && [ -s "$STEPS_DIR/$key" ]; then
    read -r earlier <"$STEPS_DIR/$key"
    read_outcome "$STEPS_DIR/$earlier"
    if [ "$REPLY" != absent ]; then
      echo "paddock-step: earlier $earlier" >&2
      return
    fi
  fi
  [ "$privacy" = public ] || output=$MEMORY_DIR/$id.out
  make_directory "$STEPS_DIR" && make_directory "${output%/*}" || exit 1
  exec 3<>"$output" 9>>"$record"
  flock 9 || exit 1
  if [ ! -s "$record" ] && [ ! -e "$MEMORY_DIR/$id.followed" ]; then
    # The start is durable before the step runs.
    if receive "$record.in" "$bytes" "$blocks" "$rest" && open_pipe &&
      echo started >&9 && echo "$id" 1<>"$STEPS_DIR/$key" && sync -f "$record"; then
      run "$record" "$output" "$limit" "$launch"
    else
      # A host that was killed leaves a part of the payload. The tables must show the disk before that is deleted.
      print_free_space
      rm -f "$record.in"
      echo absent >&9
    fi
  fi
  report "$record" "$output"
}

# Needs no free space on the disk: the file that stops a delayed `start` is in memory.
follow() {
  local id="$1" mode="$2" record="$STEPS_DIR/$1" output="$STEPS_DIR/$1.out"
  make_directory "$MEMORY_DIR" && true >"$MEMORY_DIR/$id.followed" || exit 1
  [ -e "$output" ] || output=$MEMORY_DIR/$id.out
  exec 3<>"$output"
  if [ -e "$record" ] || { make_directory "$STEPS_DIR" && true >>"$record"; }; then
    print_output &
    PRINTER=$!
    exec 9>>"$record"
    [ "$mode" != cancel ] || cancel "$record"
    flock 9 || exit 1
    [ -s "$record" ] || echo absent >&9
  fi
  report "$record" "$output"
}

# A write to a dead connection succeeds, so only the host's answer shows that the output has arrived.
report() {
  local record="$1" output="$2" answer=received
  read_outcome "$record"
  exec 9>&-
  if [ -n "$PRINTER" ]; then
    kill "$PRINTER" 2>/dev/null
    wait "$PRINTER" 2>/dev/null
  fi
  ! has_output || cat <&3 || exit 1
  [ "$REPLY" = "exit 0" ] || print_free_space
  echo "paddock-step: $REPLY" >&2
  ! has_output || read -r answer
  [ "$answer" != received ] || rm -f "$output" "$record.in" "$record.pipe"
}

print_free_space() {
  local disk="$STEPS_DIR"
  [ -d "$disk" ] || disk=/var/lib
  { df -Pk "$disk" && df -Pi "$disk"; } >&2
}

# Tests the open file, because another session may have deleted its name.
has_output() {
  [ -s /proc/self/fd/3 ]
}

make_directory() {
  # shellcheck disable=SC2016  # for the inner shell
  [ -d "$1" ] || sudo -n sh -c 'mkdir -p "$0" && chown "$1" "$0"' "$1" "${SUDO_UID:-$(id -u)}"
}

# print_output [WATCHDOG]: the trap lets a running `cat` finish, so that no output is lost or repeated.
print_output() {
  local watchdog="${1:-}"
  trap '[ -z "$watchdog" ] || kill "$watchdog" 2>/dev/null; exit' TERM
  while kill -0 $$ 2>/dev/null; do
    ! has_output || cat <&3 || exit
    pause
  done
}

# Unlike a plain `sleep`, this ends at a signal and never keeps the session open.
pause() {
  sleep 0.5 >/dev/null 2>&1 &
  wait $!
}

# Stdin stays open, so the payload is read by its length. BusyBox head is too slow for more than the last block.
receive() {
  local file="$1" bytes="$2" blocks="$3" rest="$4"
  true >"$file" || return
  [ "$bytes" != 0 ] || return 0
  [ "$blocks" -lt 256 ] || require_space "$bytes" $((blocks * 64)) || return
  [ "$blocks" = 0 ] || dd bs=65536 count="$blocks" iflag=fullblock >>"$file" || return
  head -c "$rest" >>"$file" && [ "$(stat -c %s "$file")" = "$bytes" ]
}

# require_space BYTES KIB: a large payload that cannot fit must not fill the disk under the guest's services.
require_space() {
  local free
  free=$(df -Pk "$STEPS_DIR" | { read -r _ && read -r _ _ _ free _ && echo "$free"; })
  if [ "${free:-$2}" -lt "$2" ]; then
    echo "paddock-shortage: $1 $free" >&2
    return 1
  fi
}

# Opens a pipe for writing as descriptor 4, and for reading as 5. It is anonymous, because SELinux keeps confined programs
# from writing to a named pipe. Any user that the step becomes may reopen it for writing.
# Most shells make a here-document a pipe, which needs no process. mksh takes the pipe of a coprocess, and the others take
# the pipe of a pipeline, which needs three processes.
open_pipe() {
  local holder
  if [ -n "${KSH_VERSION:-}" ]; then
    eval "echo - |& exec 5<&p"
  else
    { command exec 5<<END
-
END
    } 2>/dev/null
  fi
  if [ -p "/proc/$$/fd/5" ]; then
    read -r _ <&5
    exec 4>"/proc/$$/fd/5"
  else
    holder=$(: | { read -r holder _ </proc/self/stat && echo "$holder" && exec sleep 600 >/dev/null 2>&1 3<&- 9>&-; } &)
    # shellcheck disable=SC2094  # the two ends of one pipe
    exec 4>"/proc/$holder/fd/0" 5<"/proc/$holder/fd/0"
    kill "$holder"
  fi
  chmod 622 "/proc/$$/fd/4"
}

# The step's writes are durable before its end is recorded.
run() {
  local record="$1" output="$2" limit="$3" launch="$4" deadline status collector
  read_centiseconds
  deadline=$((REPLY + limit * 100))
  watch_step "$record" "$deadline" &
  PRINTER=$!
  collect "$output" &
  collector=$!
  exec 5<&-
  # The launch text holds secrets, so it is not an argument. linux64 turns address space randomization on again.
  # shellcheck disable=SC2016  # for the inner shell
  PADDOCK_LAUNCH=$launch setsid ${FIXED_ADDRESSES:+linux64} sh -c \
    'echo "session $$" >&9; exec 9>&-; umask 022; set -- "$@" "$PADDOCK_LAUNCH"; unset PADDOCK_LAUNCH; eval "$3"' \
    paddock "$record.in" "$NL" </dev/null >&4 2>&1 3<&- 4>&-
  status="exit $?"
  exec 4>&-
  echo ended >&9
  read_centiseconds
  if [ "$REPLY" -ge "$deadline" ]; then
    status=late
    signal_session "$record" KILL
  fi
  sync_disks
  echo "$status" >&9
  while kill "$collector" 2>/dev/null; do sleep 0.1; done
}

# collect OUTPUT: the step writes to a pipe, because `>/dev/stderr` would truncate a file. `cat` is restarted if it
# fails, so that a full disk does not end the step with SIGPIPE.
# A background job can hold the pipe open, so SIGTERM is sent repeatedly once the step has ended. A sleeping `cat` has
# emptied the pipe. The job's further output is discarded.
collect() {
  local signals=0 state
  trap 'signals=$((signals + 1))' TERM
  exec >>"$1" 2>/dev/null 3<&- 9>&- 4<&5 5<&-
  cat <&4 &
  until wait $!; do
    read -r _ _ state _ <"/proc/$!/stat" || state=gone
    if [ "$signals" -ge 50 ] || { [ "$signals" -ge 2 ] && [ "$state" = S ]; }; then
      kill $!
      exec >/dev/null
      cat <&4 &
      return
    fi
    if [ "$state" = gone ]; then cat <&4 & fi
  done
}

# A short step ends during the pause, and needs no watchdog. The watchdog is a separate process, because printing blocks
# or fails with the connection.
watch_step() {
  local record="$1" deadline="$2"
  exec 4>&- 5<&- 9>&-
  pause
  enforce_limit "$record" "$deadline" &
  print_output $!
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

# signal_session RECORD SIGNAL: fails if the step has no process. Only root can signal the commands of `sudo`.
signal_session() {
  local record="$1" signal="$2" session pids
  session=$(sed -n "s/^session //p" "$record")
  pids=$(sed -n "s/^\([0-9]*\) (.*) [^Z] [0-9]* [0-9]* ${session:-none} .*/\1/p" /proc/[0-9]*/stat 2>/dev/null)
  [ -n "$pids" ] || return 1
  # shellcheck disable=SC2086  # one argument per process
  [ "$signal" = 0 ] || sudo -n sh -c 'kill "$@"; exit 0' paddock "-$signal" $pids 2>/dev/null ||
    kill "-$signal" $pids 2>/dev/null
}

# A global sync is the fallback, because it hangs on a share whose server has exited.
sync_disks() {
  local source path
  set -- /
  while read -r source path _; do
    case $source in /dev/*) [ "$path" = / ] || set -- "$@" "$path" ;; esac
  done </proc/mounts
  sync -f "$@" 2>/dev/null || sync
}

read_outcome() {
  local line is_cancelled=""
  REPLY=absent
  [ -s "$1" ] || return 0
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
