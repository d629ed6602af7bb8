# shellcheck shell=dash
# Usage: shut-down.sh [skip-unmount]
# Shuts down a guest whose ACPI power button is unavailable. The connection may close before the script exits.
# With skip-unmount, it bypasses init, because a plain sync and an unmount hang on a share whose server has exited.
set -u

# Prints each of these processes that can still exit. Kernel threads, zombies and those that wait for a share cannot.
live_processes() {
  local pid stat
  for pid; do
    read -r stat <"/proc/$pid/stat" || continue
    # shellcheck disable=SC2086
    set -- ${stat##*) }
    # The seventh field has the flags, of which 0x200000 marks a kernel thread.
    [ $(($7 & 0x200000)) -eq 0 ] || continue
    case $1 in
      Z) ;;
      D) grep -q 'request_wait_answer\|fuse\|virtio_fs' "/proc/$pid/wchan" || echo "$pid" ;;
      *) echo "$pid" ;;
    esac
  done
}

# Gives the programs up to a minute to write their data and exit.
end_programs() {
  local self pid pids='' seconds=0
  read -r self _ </proc/self/stat
  for pid in /proc/[0-9]*; do
    case ${pid#/proc/} in
      1 | "$self") ;;
      *) pids="$pids ${pid#/proc/}" ;;
    esac
  done
  kill -TERM -1
  # Interactive shells ignore SIGTERM.
  kill -HUP -1
  while [ -n "$pids" ] && [ $((seconds += 1)) -le 60 ]; do
    sleep 1
    # shellcheck disable=SC2086
    pids=$(live_processes $pids)
  done
}

flush_disks() {
  local device directory
  while read -r device directory _; do
    # The kernel writes spaces and backslashes in octal.
    case $device in /dev/*) sync -f "$(printf '%b' "$directory")" ;; esac
  done </proc/mounts
}

if [ "${1-}" = skip-unmount ]; then
  trap '' HUP TERM
  cd / || exit
  {
    flush_disks
    end_programs
    flush_disks
    poweroff -n -f
  } </dev/null >/dev/null 2>&1 &
else
  sync
  poweroff
fi
