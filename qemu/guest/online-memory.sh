# shellcheck shell=dash
# Usage: online-memory.sh MIN_KIB MAX_KIB SECONDS
# Brings hot-plugged memory online as movable, so that it can be unplugged. Waits up to SECONDS for the total to be in
# range, then prints it.
# Global REPLY: the result of bring_online.
set -u

# bring_online MIN_KIB MAX_KIB: sets $REPLY to the total in KiB, and fails unless that is in the range.
bring_online() {
  local block state
  for block in /sys/devices/system/memory/memory[0-9]*/state; do
    [ -f "$block" ] || continue
    read -r state <"$block"
    [ "$state" != offline ] || echo online_movable 2>/dev/null >"$block"
  done
  REPLY=$(sed -n 's/^MemTotal: *\([0-9]*\) kB$/\1/p' /proc/meminfo)
  [ "$REPLY" -ge "$1" ] && [ "$REPLY" -le "$2" ]
}

# virtio-mem stops adding memory while 1 GiB is offline, so the kernel must bring new blocks online as they arrive.
echo online_movable 2>/dev/null >/sys/devices/system/memory/auto_online_blocks
# A reboot inside the guest resets that setting, and the memory is then added again.
rule=/etc/udev/rules.d/80-paddock-memory.rules
if [ -d "${rule%/*}" ] && [ ! -s "$rule" ]; then
  echo 'SUBSYSTEM=="memory", ACTION=="add", ATTR{state}=="offline", ATTR{state}="online_movable"' 2>/dev/null >"$rule"
fi

wait_until "$3" bring_online "$1" "$2"
printf 'memory-kib %s\n' "$REPLY"
