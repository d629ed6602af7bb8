# shellcheck shell=dash
# The guest's side of `watch`. It runs as root for as long as the watcher on the host stays connected.
# The first line of stdin is share-events.py, which serves the requests without starting a process for each. Without
# Python, this script serves them. Each further line is a request. Paths and the program are escaped as for `printf %b`.
#
#   hello                   Replies BOOT_ID UPTIME IS_WATCHED SEEN_UNTIL. IS_WATCHED: a program watches a share.
#   root PATH               Selects a share. The paths below are relative to it, and are skipped unless it is mounted.
#   refresh PATH            Drops the cached name and attributes.
#   raise ID MTIME PATH     Raises a MODIFY event, if a program may get it and the file still has this modification time.
#   replaced INODE PATH     Says that PATH no longer leads to INODE, which a program may still watch. Needs Python.
#   finish                  Replies with the IDs for which `raise` has failed.
#   time [SEEN_UNTIL]       Stores SEEN_UNTIL for `hello`, and replies with the time in milliseconds.
#   step MILLISECONDS       Steps the clock, and replies.
#   run SCRIPT              Runs a script that uses none of its streams, and replies with 0 if it succeeds.
# Global REPLY: the result of a function whose comment says so.
set -u
umask 077
export LC_ALL=C TZ=UTC0 PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
STATE_DIR=/run/paddock-share-events
PYTHON_UNUSABLE=3

main() {
  local program python status
  cd / && mkdir -p "$STATE_DIR" || exit
  end_earlier_session
  IFS= read -r program && read -r _ || exit
  printf %b "$program" >"$STATE_DIR/serve.py" || exit
  greet
  for python in /usr/bin/python3 /usr/libexec/platform-python; do
    [ -x "$python" ] || continue
    "$python" -I -S "$STATE_DIR/serve.py" "$STATE_DIR"
    status=$?
    [ "$status" -eq "$PYTHON_UNUSABLE" ] || exit "$status"
  done
  echo $$ >"$STATE_DIR/pid"
  serve
}

# A guest that continues from saved memory still has the session that it had then.
end_earlier_session() {
  local pid
  [ -s "$STATE_DIR/pid" ] && read -r pid <"$STATE_DIR/pid" || return 0
  if [ "$pid" != $$ ] && grep -qs 'paddock.share.events' "/proc/$pid/cmdline"; then kill -KILL "$pid"; fi
}

greet() {
  local boot_id uptime is_watched=no seen_until=0
  read -r boot_id </proc/sys/kernel/random/boot_id
  read -r uptime _ </proc/uptime
  [ ! -s "$STATE_DIR/seen-until" ] || read -r seen_until <"$STATE_DIR/seen-until"
  if has_watches; then is_watched=yes; fi
  reply "$boot_id $uptime $is_watched $seen_until"
}

# Succeeds if a program watches anything in a share.
has_watches() {
  local devices
  devices=$(awk '/ - virtiofs / { split($3, number, ":"); printf "%s%x", bar, number[2]; bar = "|" }' /proc/self/mountinfo)
  [ -n "$devices" ] && printf '%s\n' /proc/[0-9]*/fdinfo/* | xargs grep -shE "notify .*sdev:($devices) " | grep -q .
}

# The search for watches is slow, so a result that has found one lasts until the next check of the clock.
serve() {
  local line rest root='' missed='' is_watched=''
  while IFS= read -r line; do
    rest=${line#* }
    case $line in
      'root '*)
        unescape "$rest"
        root=$REPLY
        [ "$(stat -c %d "$root/." "$root/.." 2>/dev/null | uniq | wc -l)" -eq 2 ] || root=''
        ;;
      'refresh '*) [ -z "$root" ] || refresh "$root" "$rest" ;;
      'raise '*)
        [ -n "$is_watched" ] || if has_watches; then is_watched=yes; else is_watched=no; fi
        [ -z "$root" ] || [ "$is_watched" = no ] || raise "$root" "${rest#* }" || missed="$missed ${rest%% *}"
        ;;
      finish)
        reply "${missed# }"
        missed='' is_watched=${is_watched#no}
        ;;
      'time '*)
        is_watched=''
        read_clock
        reply "$REPLY"
        [ -z "$rest" ] || echo "$rest" >"$STATE_DIR/seen-until"
        ;;
      'step '*)
        step_clock "$rest"
        reply ''
        ;;
      'run '*)
        unescape "$rest"
        sh -c "$REPLY"
        reply $?
        ;;
    esac
  done
}

reply() {
  printf 'paddock-reply %s\n' "$1"
}

# Sets $REPLY. The dot protects a final line break.
unescape() {
  REPLY=$1
  case $1 in *\\*) REPLY=$(printf %b. "$1") && REPLY=${REPLY%.} ;; esac
}

# A link to another file system always fails, but first makes the kernel ask the host for the name. The share itself
# has no name to ask for, but the reply to a new access time has all attributes.
refresh() {
  unescape "$2"
  if [ "$REPLY" = . ]; then touch -c -a "$1"; else link /dev/null "$1/$REPLY"; fi
} 2>/dev/null

# raise ROOT 'MTIME PATH': setting only the modification time raises MODIFY. Setting both times would raise ATTRIB.
raise() {
  local expected="${2%% *}" path found
  unescape "${2#* }"
  path=$1/$REPLY
  link /dev/null "$path"
  found=$(stat -c '%Y %y' "$path") || return
  case $found in "${expected%.*} "*".${expected#*.} "*) touch -c -h -m -r "$path" "$path" ;; *) return 1 ;; esac
} 2>/dev/null

# Sets $REPLY to the time in milliseconds. The date of BusyBox has only seconds.
read_clock() {
  local name value seconds=''
  while read -r name value; do
    case $name in
      time.tv_sec:) seconds=$value ;;
      time.tv_usec:) REPLY=$((seconds * 1000 + value / 1000)) ;;
    esac
  done <<END
$(busybox adjtimex 2>/dev/null)
END
  [ -n "$seconds" ] || REPLY=$(($(date +%s%N) / 1000000))
}

# date sets whole seconds, so this waits until the right time is a whole second.
step_clock() {
  local wait_ms
  read_clock
  REPLY=$((REPLY + $1))
  wait_ms=$((1999 - REPLY % 1000))
  sleep "0.${wait_ms#1}"
  date -s "@$((REPLY / 1000 + 1))" >/dev/null
}

main
