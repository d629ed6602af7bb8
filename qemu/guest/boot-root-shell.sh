# shellcheck shell=dash
# Serves `console --root` on a virtio port, and the shell of emergency mode. Only a VM of Paddock has that port. Neither
# shell uses PAM, root's account or its startup files.
# system-root-shell.sh copies every function whose name starts with `shell_` into the guest, so these functions may call
# only each other and wait_until. src/backends/qemu/process/root-shell.ts describes the protocol.

shell_serve() {
  local port
  shell_find_port || return 0
  port=$REPLY
  while [ -c "$port" ]; do
    # Each session has its own process group. The port stays busy until the previous group has exited.
    setsid /bin/sh "$0" session <>"$port" >&0 || sleep 0.2
  done 2>/dev/null
}

# Sets $REPLY to the device. It does not wait for udev, which may be the reason that the boot has failed.
shell_find_port() {
  shell_has_controller || return 1
  [ -d /sys/class/virtio-ports ] || modprobe virtio_console </dev/null >/dev/null 2>&1
  wait_until 15 shell_has_port
}

shell_has_port() {
  local path name
  for path in /sys/class/virtio-ports/*; do
    if [ -e "$path/name" ] && read -r name <"$path/name" && [ "$name" = paddock.root-shell ]; then
      REPLY=/dev/${path##*/}
      return 0
    fi
  done
  return 1
}

shell_has_controller() {
  grep -qsx 0x0003 /sys/bus/virtio/devices/*/device
}

# While no client is connected, a write to the port blocks and a read returns end of file.
shell_session() {
  local request size columns type
  printf '\000paddock:ready;'
  read -r request size columns type || return
  case $request in
    paddock-script) shell_run_script "$size" ;;
    paddock-terminal) { shell_copy_keys; kill -s KILL 0; } | shell_open_terminal "$size" "$columns" "$type" 2>&1 ;;
  esac
}

# Passes each byte on at once. With the cat or dd of uutils, typed keys did not arrive.
shell_copy_keys() {
  # shellcheck disable=SC2016  # for the inner shell
  env 'LC_ALL=C' bash --norc -c 'while IFS= read -r -d "" -n 1; do printf %c "$REPLY"; done'
}

# shell_run_script BYTES: the output goes through a pipe, so that a daemon that the script starts cannot keep the port.
shell_run_script() {
  local bytes="$1" file="/run/paddock-script.$$"
  if (umask 077 && head -c "$bytes" >"$file") 2>&1 && [ "$(wc -c <"$file")" -eq "$bytes" ]; then
    {
      shell_bash "$file"
      set -- "$?"
      rm -f "$file"
      shell_report "$1"
    } </dev/null 2>&1 | shell_copy_output &
    cat >/dev/null
    kill "$!"
  fi
  [ -e "$file" ] || return 0
  # The client has left before the end of the script.
  rm -f "$file"
  kill -s HUP 0
}

# The cat of uutils 0.8 takes an empty pipe for the end when it writes to a port. The systems that use it have Perl.
shell_copy_output() {
  command -v perl >/dev/null || exec cat
  # shellcheck disable=SC2016  # for Perl
  exec perl -C0 -e '$| = 1; print while sysread STDIN, $_, 65536'
}

# shell_open_terminal ROWS COLUMNS TYPE: Fedora's images lack `script`.
shell_open_terminal() {
  local command="stty sane rows $1 cols $2; exec env TERM=$3 /bin/sh $0 interact"
  if command -v script >/dev/null; then
    env 'SHELL=/bin/sh' script -qc "$command" /dev/null
  elif command -v python3 >/dev/null; then
    python3 -Ic 'import pty, sys; pty.spawn(sys.argv[1:])' /bin/sh -c "$command"
  else
    printf 'An interactive shell needs script or python3 in the guest. Pipe the commands instead.\r\n'
    shell_report 127
  fi
}

shell_interact() {
  shell_bash
  shell_report "$?"
}

shell_report() {
  printf '\000paddock:exit %s;' "$1"
}

shell_bash() {
  cd /root 2>/dev/null || :
  env 'HOME=/root' 'USER=root' 'LOGNAME=root' 'SHELL=/bin/bash' 'PS1=\u@\h:\w# ' /bin/bash --norc "$@"
}

# shell_maintain emergency|rescue: outside Paddock, systemd asks for root's password as usual.
shell_maintain() {
  local mode="$1" program
  if ! shell_find_port; then
    for program in /usr/lib/systemd/systemd-sulogin-shell /lib/systemd/systemd-sulogin-shell; do
      [ ! -x "$program" ] || exec "$program" "$mode"
    done
    exec sulogin
  fi
  while :; do
    # Paddock recognizes the first and the last message on the console.
    printf '\nYou are in %s mode. Run "journalctl -xb" to see why, and "exit" to continue the boot.\n' "$mode"
    shell_bash
    echo 'Reloading system manager configuration.'
    systemctl daemon-reload
    ! systemctl default || return 0
  done
}
