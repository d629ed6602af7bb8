# shellcheck shell=dash
# Installs the shells of boot-root-shell.sh, and the time limit after which a missing device causes emergency mode.

ROOT_SHELL_SCRIPT=/etc/paddock/root-shell.sh
ROOT_SHELL_UNIT=paddock-root-shell.service

install_root_shell() {
  local mode
  has_systemd || return 0
  install_file "$ROOT_SHELL_SCRIPT" 644 "# Written by Paddock for console --root and emergency mode.
$(print_wait_function)
$(sed -n '/^shell_[a-z_]*() {$/,/^}$/p' "$0")
\"shell_\$@\"
" || return 1
  install_unit "$ROOT_SHELL_UNIT" sysinit.target "[Unit]
Description=Root shell for the owner of the Paddock lab
DefaultDependencies=no
IgnoreOnIsolate=yes
ConditionPathExists=/sys/bus/virtio

[Service]
ExecStart=/bin/sh $ROOT_SHELL_SCRIPT serve
Restart=on-failure
IgnoreSIGPIPE=no
StandardOutput=null

[Install]
WantedBy=sysinit.target
" || return 1
  for mode in emergency rescue; do
    install_file "$UNITS_DIR/$mode.service.d/10-paddock.conf" 644 "[Unit]
Wants=$ROOT_SHELL_UNIT

[Service]
ExecStart=
ExecStart=-/bin/sh $ROOT_SHELL_SCRIPT maintain $mode
" || return 1
  done
  # A guest whose memory was saved without the device has not seen it yet.
  shell_has_controller || echo 1 >/sys/bus/pci/rescan
  start_unit "$ROOT_SHELL_UNIT"
}

# The name sorts before that of the drop-in for x-systemd.device-timeout, which therefore still applies.
install_device_timeout() {
  local file="$UNITS_DIR/dev-.device.d/10-paddock.conf"
  has_systemd || return 0
  if find_setting "$1" device-timeout; then
    install_file "$file" 644 "[Unit]${NL}JobRunningTimeoutSec=$REPLY$NL"
  else
    rm -f "$file"
  fi
}
