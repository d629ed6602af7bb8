# shellcheck shell=bash
# Reports the TCP listeners of one session's processes, in a line for each change. Runs until its input ends.
# The line is `listening`, followed by the address and port of each listener as /proc/net/tcp writes them.
# This needs Bash, which can wait without starting a process. The script itself precedes the input.
# Usage: SESSION_ID
# Global FOUND: the processes of the session, as the indexes of an array.

# Each check costs an emulated guest milliseconds, so it reads only the numbers of TCP sockets, and slows down when they
# rest. They miss a socket that opens while another closes, so every twentieth check lists the sockets anyway.
watch_listeners() {
  local ipv4 ipv6 counted listeners reported='' unchanged=0 seconds
  cd /proc/net || exit
  while :; do
    mapfile ipv4 <sockstat
    mapfile ipv6 <sockstat6
    [ "${ipv4[1]}${ipv6[0]}" = "$counted" ] || counted=${ipv4[1]}${ipv6[0]} unchanged=0
    if ((unchanged++ % 20 == 0)); then
      listeners=$(grep -hs ' 0A ' tcp tcp6)
      [ "$listeners" = "$reported" ] || report_listeners "$1" "$listeners"
      reported=$listeners
      ((unchanged == 1)) && seconds=0.25 || seconds=0.7
    fi
    read -r -t "$seconds" _
    [ "$?" -gt 128 ] || exit 0
  done
}

# Usage: report_listeners SESSION_ID LISTENERS
# The session's shell has the variable on its command line, and a process that has lost its parent has it in its
# environment. Their descendants may lack it, after sudo or a change of the process title.
report_listeners() {
  local file pid directories=(/dev/null) sudo=()
  FOUND=()
  # shellcheck disable=SC2013
  for file in $(grep -ls "PADDOCK_SESSION=$1" /proc/[0-9]*/{cmdline,environ}); do
    add_process "${file//[!0-9]/}"
  done
  for pid in "${!FOUND[@]}"; do
    directories+=("/proc/$pid/fd")
    # sudo costs more than all the rest, so only another user's process gets it.
    [ -r "/proc/$pid/fd" ] || [ ! -e "/proc/$pid" ] || sudo=(sudo -n)
  done
  { "${sudo[@]}" ls -ln "${directories[@]}"; echo "$2"; } | awk '
    $NF ~ /^socket:/ { held[$NF] }
    $4 == "0A" && ("socket:[" $10 "]") in held { line = line " " $2 }
    END { print "listening" line }'
}

# Usage: add_process PID
add_process() {
  local file child children
  [ -z "${FOUND[$1]}" ] || return 0
  FOUND[$1]=yes
  for file in /proc/"$1"/task/*/children; do
    children=()
    read -r -a children <"$file"
    for child in "${children[@]}"; do add_process "$child"; done
  done
}

LC_ALL=C
watch_listeners "$1" 2>/dev/null
