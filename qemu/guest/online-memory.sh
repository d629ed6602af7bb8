#!/bin/sh
# Usage: online-memory.sh MIN_KIB MAX_KIB SECONDS
# Brings hot-plugged memory online as movable, so that it can be unplugged. Waits up to SECONDS for the total to be in
# range, then prints it.
set -u
min_kib=$1 max_kib=$2 seconds_left=$3

# virtio-mem stops adding memory while 1 GiB is offline, so the kernel must bring new blocks online as they arrive.
echo online_movable 2>/dev/null >/sys/devices/system/memory/auto_online_blocks
# A reboot inside the guest resets that setting, and the memory is then added again.
rule=/etc/udev/rules.d/80-paddock-memory.rules
if [ -d "${rule%/*}" ] && [ ! -s "$rule" ]; then
  echo 'SUBSYSTEM=="memory", ACTION=="add", ATTR{state}=="offline", ATTR{state}="online_movable"' 2>/dev/null >"$rule"
fi

while :; do
  for block in /sys/devices/system/memory/memory[0-9]*/state; do
    [ -f "$block" ] || continue
    read -r state <"$block"
    [ "$state" != offline ] || echo online_movable 2>/dev/null >"$block"
  done
  kib=$(sed -n 's/^MemTotal: *\([0-9]*\) kB$/\1/p' /proc/meminfo)
  if [ "$seconds_left" -le 0 ]; then break; fi
  if [ "$kib" -ge "$min_kib" ] && [ "$kib" -le "$max_kib" ]; then break; fi
  seconds_left=$((seconds_left - 1))
  sleep 1
done
printf 'memory-kib %s\n' "$kib"
