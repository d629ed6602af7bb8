# shellcheck shell=sh
# Usage: step-clock.sh SECONDS [HOST_TIME]
# Corrects the clock of a guest that was paused or booted with the wrong time.
set -u
step_clock $(($1 * 1000)) "${2-}" || {
  echo 'the clock cannot be set' >&2
  exit 1
}
