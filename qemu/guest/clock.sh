# shellcheck shell=dash
# Reads and steps the clock, for setup, for health checks and for the watcher.
# Global REPLY: the result of read_clock.

# Sets $REPLY to the time in milliseconds. The date of BusyBox has only seconds.
read_clock() {
  REPLY=$(date +%s%N)
  case $REPLY in
    *[!0-9]* | ??????????) REPLY=$(busybox adjtimex | awk '/time.tv_sec/ { s = $2 } /time.tv_usec/ { printf "%s%03d", s, $2 / 1000 }') ;;
    *) REPLY=${REPLY%??????} ;;
  esac
}

# step_clock MILLISECONDS [HOST_SECONDS]
# Leaves a clock that has about reached HOST_SECONDS, because another command or a time service has then advanced it.
step_clock() {
  local fraction
  read_clock
  if [ -n "${2-}" ] && [ $((REPLY / 1000)) -ge $(($2 - 2)) ]; then return 0; fi
  REPLY=$((REPLY + $1))
  fraction=$((1000 + REPLY % 1000))
  date -s "@$((REPLY / 1000)).${fraction#1}" && return
  # BusyBox sets whole seconds, so an exact step waits until the right time is a whole second.
  [ $(($1 % 1000)) -ne 0 ] || { date -s "@$(((REPLY + 500) / 1000))"; return; }
  fraction=$((2999 - fraction))
  sleep "0.${fraction#1}"
  date -s "@$((REPLY / 1000 + 1))"
} >/dev/null 2>&1
