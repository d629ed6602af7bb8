# shellcheck shell=dash
# Usage: online-cpus.sh CPUS SECONDS
# Brings hot-plugged CPUs online, which not every guest does automatically. Prints the online and possible counts.
# Global REPLY: the result of bring_online.
set -u

# bring_online CPUS: sets $REPLY to the number of online CPUs, and fails if that is too few.
bring_online() {
  local cpu state
  for cpu in /sys/devices/system/cpu/cpu[0-9]*/online; do
    [ -f "$cpu" ] || continue
    read -r state <"$cpu"
    [ "$state" = 1 ] || echo 1 2>/dev/null >"$cpu"
  done
  REPLY=$(nproc)
  [ "$REPLY" -ge "$1" ]
}

wanted=$1 seconds=$2
# The kernel fixes its range of CPUs at boot, so waiting for more is pointless.
read -r range </sys/devices/system/cpu/possible
possible=$((${range##*[-,]} + 1))
[ "$wanted" -le "$possible" ] || seconds=0
wait_until "$seconds" bring_online "$wanted"
printf 'cpus %s\npossible %s\n' "$REPLY" "$possible"
