# shellcheck shell=sh
# Clock adjustment, shared by setup and step-clock.sh.

# step_clock SECONDS [HOST_TIME]: adjusts the clock by a whole number of seconds, the precision of the host's measurement.
# Leaves a clock that has about reached HOST_TIME, because another command or a time service has then advanced it.
step_clock() {
  set -- "$1" "${2-}" "$(date +%s)"
  if [ -n "$2" ] && [ "$3" -ge $(($2 - 2)) ]; then return 0; fi
  date -s "@$(($3 + $1))" >/dev/null 2>&1
}
