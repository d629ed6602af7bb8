# shellcheck shell=dash
# Finds the units that have failed or keep restarting.

# print_units STATES: prints `UNIT LOAD ACTIVE SUB DESCRIPTION` for each unit that has failed, cannot load or is in one
# of the states. A service that crashes in a loop looks healthy while it runs, so `UNIT restarting` and
# `restarts:UNIT COUNT` follow if systemd has restarted it within the last minute.
print_units() {
  local line unit='' restarts=''
  systemctl list-units --plain --no-legend --full --all --state="failed,bad-setting,$1" || return 1
  # Asking for the properties of all services would take seconds under emulation.
  find /run/systemd/units -name 'invocation:*.service' -mmin -1 -printf '%f\0' 2>/dev/null | cut -z -d : -f 2- |
    xargs -0 -r systemctl show -p Id,NRestarts -- | while read -r line; do
    case $line in 'Id='*) unit=${line#*=} ;; 'NRestarts='*) restarts=${line#*=} ;; esac
    if [ -z "$unit" ] || [ -z "$restarts" ]; then continue; fi
    [ "$restarts" = 0 ] || printf '%s restarting\nrestarts:%s %s\n' "$unit" "$unit" "$restarts"
    unit='' restarts=''
  done
}
