# shellcheck shell=dash
# Sends a signal to a command that run-command.sh has started.
# Usage: TOKEN ACTION [ROWS COLUMNS]
# ACTION is a signal, `resize`, or `insist`, which kills a command unless it reads the terminal's keys itself.
# Exits with 3 if the command is not running, and with 4 if `insist` has spared it.
# Global PARENT: the shell that has started the command.
# Global CHILDREN: its children, each of which may lead a process group.

# Usage: processes FILE PATTERN
processes() {
  local file
  # shellcheck disable=SC2013
  for file in $(grep -ls -e "$2" /proc/[0-9]*/"$1"); do
    file=${file%/*}
    echo "${file#/proc/}"
  done
}

# The login shell also has the token if it has started another shell for the command.
find_command() {
  local matches child pid
  matches=$(processes cmdline "paddock-job[=]$1")
  for PARENT in $matches; do
    CHILDREN=$(processes stat ") . $PARENT ")
    for child in $CHILDREN; do
      for pid in $matches; do [ "$pid" != "$child" ] || continue 3; done
    done
    return 0
  done
  return 1
}

# Usage: signal_group SIGNAL LEADER
# sudo passes a signal on, so its child in the same group would get that signal twice.
signal_group() {
  local pid name targets="" is_foreign=""
  for pid in $(processes stat ") . [0-9]* $2 "); do
    read -r name <"/proc/$pid/comm" || continue
    kill -0 "$pid" || is_foreign=1
    case $1:$name in
      HUP:sudo | INT:sudo | QUIT:sudo | TERM:sudo) [ -z "$(processes stat ") . $pid $2 ")" ] || continue ;;
    esac
    targets="$targets $pid"
  done
  # A process that has just exited is no reason to signal the others again.
  [ -z "$is_foreign" ] || ! sudo -n sh -c "kill -$1 $targets; :" || return 0
  kill "-$1" "-$2" || kill "-$1" "$2"
}

# Usage: kill_descendants PID
kill_descendants() {
  local child
  for child in $(processes stat ") . $1 "); do
    kill_descendants "$child"
    signal_group KILL "$child"
  done
}

# Succeeds if the terminal passes whole lines to the command itself, and not to one of its own jobs.
reads_lines() {
  case $(stty -a <"/proc/$PARENT/fd/0") in *-icanon* | *-isig*) return 1 ;; esac
  grep -q ") . $PARENT \([0-9]*\) [0-9]* [0-9]* \1 " "/proc/$CHILDREN/stat"
}

exec 2>/dev/null
find_command "$1" || exit 3
action=$2
# On a terminal, sudo reads single keys for a command that it runs on another terminal, outside its own group.
name=
read -r name <"/proc/$CHILDREN/comm"
case $action in
  resize) exec stty rows "$3" cols "$4" <"/proc/$PARENT/fd/0" ;;
  insist) { [ "$name" = sudo ] || reads_lines; } && action=KILL || exit 4 ;;
esac
[ "$action:$name" != KILL:sudo ] || kill_descendants "$CHILDREN"
# The parent ignores SIGTERM once the command has started, and otherwise must not start it.
case $action in HUP | INT | QUIT | TERM | KILL) kill -TERM "$PARENT" ;; esac
for child in $CHILDREN; do signal_group "$action" "$child"; done
exit 0
