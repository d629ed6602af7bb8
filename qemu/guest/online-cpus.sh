#!/bin/sh
# Usage: online-cpus.sh CPUS SECONDS
# Brings hot-plugged CPUs online, which not every guest does automatically. Prints the online and possible counts.
set -u
wanted=$1 seconds_left=$2
# The kernel fixes its range of CPUs at boot, so waiting for more is pointless.
read -r range </sys/devices/system/cpu/possible
possible=$((${range##*[-,]} + 1))
[ "$wanted" -le "$possible" ] || seconds_left=0
while :; do
  for cpu in /sys/devices/system/cpu/cpu[0-9]*/online; do
    [ -f "$cpu" ] || continue
    read -r state <"$cpu"
    [ "$state" = 1 ] || echo 1 2>/dev/null >"$cpu"
  done
  cpus=$(nproc)
  if [ "$cpus" -ge "$wanted" ] || [ "$seconds_left" -le 0 ]; then break; fi
  seconds_left=$((seconds_left - 1))
  sleep 1
done
printf 'cpus %s\npossible %s\n' "$cpus" "$possible"
