# shellcheck shell=sh
# Usage: step-clock.sh MILLISECONDS [HOST_SECONDS]
# Corrects the clock of a guest that was paused or booted with the wrong time.
set -u
step_clock "$1" "${2-}" || {
  echo 'the clock cannot be set' >&2
  exit 1
}
