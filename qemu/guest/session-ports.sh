# shellcheck shell=bash
# Reports the TCP listeners of one session's processes, in a line for each change. Runs until its input ends.
# The line is `listening`, followed by the address and port of each listener as /proc/net/tcp writes them.
# This needs Bash, which can wait without starting a process. The script itself precedes the input.
# Usage: SESSION_ID
# Global COUNTS: the numbers of TCP sockets.
# Global FOUND: the processes of the session, as the indexes of an array.

# The counts miss a socket that opens while another closes, so every twentieth check lists the sockets anyway.
watch_listeners() {
  local counted='' listeners reported='' skipped=0
  while :; do
    count_sockets
    if [ "$COUNTS" != "$counted" ] || ((++skipped == 20)); then
      counted=$COUNTS skipped=0
      listeners=$(grep -hs ' 0A ' /proc/net/tcp /proc/net/tcp6)
      [ "$listeners" = "$reported" ] || report_listeners "$1" "$listeners"
      reported=$listeners
    fi
    read -r -t 0.25 _
    [ "$?" -gt 128 ] || exit 0
  done
}

count_sockets() {
  local ipv4='' ipv6=''
  read -r -d '' ipv4 </proc/net/sockstat
  read -r -d '' ipv6 </proc/net/sockstat6
  COUNTS=${ipv4%% orphan*}${ipv6%%UDP*}
} 2>/dev/null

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
} 2>/dev/null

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

watch_listeners "$1"
