# shellcheck shell=dash
# The wait that all guest scripts share. Scripts that are installed in the guest get a copy, so it calls no other function.

# wait_until SECONDS COMMAND...: repeats the command until it succeeds, and fails once the pauses add up to SECONDS. A
# pause is an eighth of the wait so far, from 20 to 500 ms, because most waits are short and each try costs a process.
wait_until() {
  local wait_seconds="$1" waited_ms=0 pause_ms
  shift
  until "$@"; do
    [ "$waited_ms" -lt $((wait_seconds * 1000)) ] || return 1
    pause_ms=$((waited_ms < 160 ? 20 : waited_ms > 4000 ? 500 : waited_ms / 8))
    waited_ms=$((waited_ms + pause_ms))
    pause_ms=$((1000 + pause_ms))
    sleep "0.${pause_ms#1}"
  done
}

# The boot hook has several copies of the function.
print_wait_function() { sed -n '/^wait_until() {$/,/^}$/{p;/^}$/q;}' "$0"; }
