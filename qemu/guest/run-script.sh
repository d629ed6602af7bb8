#!/bin/sh
# Usage: run-script.sh [ARGUMENT...]
# Verifies and runs one of Paddock's scripts as root. The host passes this file to `sh -c` without its comments.
# Stdin is the line `SECONDS SCRIPT_BYTES SHA256`, then the script, then its input. SHA256 covers both. Empty stdin runs
# nothing.
# The script's stdout is framed by `paddock: begin` and `paddock: end STATUS in-time|late`. Without the first line,
# nothing ran. Without the last, the outcome is unknown.
# Prefer shell builtins here: starting a process takes about 10 ms under TCG.
# Global REPLY: the result of read_uptime, in hundredths of a second.
set -u
umask 077
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

refuse() {
  printf '%s\n' "$*" >&2
  exit 1
}
read_uptime() {
  read -r REPLY _ </proc/uptime
  REPLY=${REPLY%.*}${REPLY#*.}
}

read -r limit script_bytes sha256 || exit 0
dir=$(mktemp -d /run/paddock.XXXXXX) || refuse 'cannot create a directory in /run'
trap 'rm -rf "$dir"' EXIT
trap 'exit 1' HUP INT PIPE TERM
# The script ends with `exit`, so the shell never executes the input that follows it.
cat >"$dir/script" || refuse 'not enough space in /run for the script'
[ "$(sha256sum <"$dir/script")" = "$sha256  -" ] || refuse 'the script was corrupted in transfer'
tail -c "+$((script_bytes + 1))" "$dir/script" >"$dir/input" || refuse 'not enough space in /run for the input'

command -v flock >/dev/null || refuse 'the guest has no flock'
# The script's processes inherit the lock, so a script that outlives its connection still excludes the next script.
exec 9>/run/paddock.lock
read_uptime
started=$REPLY
until flock -n 9; do
  read_uptime
  [ $((REPLY - started)) -lt $((limit * 100)) ] || refuse 'an earlier script is still running in the guest'
  sleep 0.2
done

printf 'paddock: begin\n'
read_uptime
started=$REPLY
# A separate session lets the script's children be killed too. BusyBox timeout kills only the script, and a child could
# keep writing and holding the lock after the timeout was reported.
# timeout runs inside that session, because the timeout of uutils signals only its own process group.
# shellcheck disable=SC2016  # for the inner shell
setsid sh -c 'echo $$ >"$0/session"; exec "$@"' "$dir" timeout -k 5 "$limit" sh "$dir/script" "$@" <"$dir/input"
status=$?
timing=in-time
read_uptime
if [ $((REPLY - started)) -ge $((limit * 100)) ]; then
  timing=late
  read -r session <"$dir/session" || session=none
  survivors=$(sed -n "s/^\([0-9]*\) (.*) [^Z] [0-9]* [0-9]* $session .*/\1/p" /proc/[0-9]*/stat 2>/dev/null)
  for pid in $survivors; do kill -KILL "$pid" 2>/dev/null; done
fi
printf 'paddock: end %s %s\n' "$status" "$timing"
