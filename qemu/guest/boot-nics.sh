# shellcheck shell=dash
# Names the NICs, and adds their addresses where no network manager does. set-up-nics.sh copies every function whose
# name starts with `nics_` into a script that runs at each boot, so these functions may call only each other.
# The file /etc/paddock/nics has one line per NIC: `nic MAC NAME ADDRESS...`. NAME is `-` to keep the image's choice.

# nics_find MAC: sets $REPLY to the name of the NIC. A bridge or VLAN can have the same address, but has no device.
nics_find() {
  local path found
  for path in /sys/class/net/*; do
    if [ -e "$path/device" ] && read -r found <"$path/address" && [ "$found" = "$1" ]; then
      REPLY=${path##*/}
      return 0
    fi
  done
  return 1
}

# nics_rename OLD NEW: keeps the interface up or down.
nics_rename() {
  local old="$1" new="$2" flags status
  read -r flags <"/sys/class/net/$old/flags"
  # An alternative name blocks the rename.
  [ -e "/sys/class/net/$new" ] || ip link property del dev "$new" altname "$new" 2>/dev/null
  ip link set dev "$old" down && ip link set dev "$old" name "$new"
  status=$?
  [ "$status" -eq 0 ] || new=$old
  [ $((flags & 1)) -eq 0 ] || ip link set dev "$new" up
  return "$status"
}

# Reads the lines of /etc/paddock/nics from stdin, and sets $REPLY to `OLD/NEW` if the management NIC must be renamed.
# That NIC is the first on the bus and has no line. It is named mgmt0 while another NIC needs its original name.
nics_find_management_move() {
  local current original target mac name
  set -- /sys/bus/pci/devices/*/virtio*/net/*
  [ -e "$1" ] || return 1
  current=${1##*/}
  read -r original 2>/dev/null </run/paddock-nics/management || original=$current
  target=$current
  [ "$current" != mgmt0 ] || target=$original
  while read -r _ mac name _; do
    if [ "$name" = "$original" ] && nics_find "$mac" && [ "$REPLY" != "$current" ]; then target=mgmt0; fi
  done
  REPLY=$current/$target
  [ "$current" != "$target" ]
}

# Renames in two rounds, because NICs can swap names. A NIC without a name in the file gets its original name, which
# /run/paddock-nics keeps, unless another NIC needs that name.
nics_name() {
  local mac name original wanted=' ' moves='' move number=0 status=0
  mkdir -p /run/paddock-nics
  if nics_find_management_move </etc/paddock/nics; then
    case $REPLY in
      mgmt0/*) moves=$REPLY ;;
      *) echo "${REPLY%/*}" >/run/paddock-nics/management && nics_rename "${REPLY%/*}" mgmt0 || return 1 ;;
    esac
  fi
  while read -r _ _ name _; do wanted="$wanted$name "; done </etc/paddock/nics
  while read -r _ mac name _; do
    number=$((number + 1))
    nics_find "$mac" || continue
    [ -e "/run/paddock-nics/$mac" ] || echo "$REPLY" >"/run/paddock-nics/$mac"
    if [ "$name" = - ]; then
      read -r original <"/run/paddock-nics/$mac"
      case $wanted in *" $original "*) name=lab$number ;; *) name=$original ;; esac
    fi
    [ "$REPLY" != "$name" ] || continue
    if nics_rename "$REPLY" "paddock-$number"; then moves="$moves paddock-$number/$name"; else status=1; fi
  done </etc/paddock/nics
  # udev gives a renamed NIC its former name as an alternative name, which nics_rename must find.
  [ -z "$moves" ] || udevadm settle --timeout=60 2>/dev/null
  for move in $moves; do nics_rename "${move%/*}" "${move#*/}" || status=1; done
  return "$status"
}

# nics_has_address INTERFACE ADDRESS
nics_has_address() {
  case $(ip -o addr show dev "$1") in *" $2 "*) return 0 ;; *) return 1 ;; esac
}

nics_add_addresses() {
  local mac addresses address status=0
  while read -r _ mac _ addresses; do
    if [ -z "$addresses" ] || ! nics_find "$mac"; then continue; fi
    ip link set dev "$REPLY" up
    for address in $addresses; do
      nics_has_address "$REPLY" "$address" || ip addr add "$address" dev "$REPLY" || status=1
    done
  done </etc/paddock/nics
  return "$status"
}
