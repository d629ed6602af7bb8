# shellcheck shell=dash
# Adds the addresses of vm_server_addresses, and the routes to those of the peers. These functions are part of the
# script of boot-route.sh. The file /etc/paddock/addresses has four lines, of which the last three are lists:
#   the inventory address
#   the node's server addresses, with their prefixes
#   the server addresses of its peers
#   the inventory addresses of the peers that have no IPv4 server address

# A disk that boots outside Paddock has no seed device, and must not claim the address of a real server.
route_has_addresses() {
  local path serial
  [ -s /etc/paddock/addresses ] || return 1
  for path in /sys/block/vd*/serial; do
    serial=''
    read -r serial 2>/dev/null <"$path"
    [ "$serial" != paddock_seed ] || return 0
  done
  return 1
}

# Sets $REPLY to the IPv4 source address. Fails if the interface does not have its inventory address yet.
route_add_addresses() {
  local inventory own peers plain device address source4='' source6=''
  { read -r inventory && read -r own && read -r peers && read -r plain; } </etc/paddock/addresses
  # While the interface is down, the default route would lead to the real servers.
  for address in $own $peers; do echo "route add unreachable ${address%/*} metric 40000"; done | route_run_lines
  route_device "$inventory" || return 1
  device=$REPLY
  for address in $own; do
    case $address in *:*) source6=${source6:-${address%/*}} ;; *) source4=${source4:-${address%/*}} ;; esac
  done
  case "$own $peers" in *:*) route_enable_ipv6 "$device" ;; esac
  [ -z "$own" ] || route_add_own "$device" "$inventory" "$own" "${source4:-$inventory}"
  {
    for address in $peers $plain; do
      case $address in *:*) REPLY=$source6 ;; *) REPLY=${source4:-$inventory} ;; esac
      echo "route add $address dev $device${REPLY:+ src $REPLY} metric 50"
    done
    # The lab has no IPv6 router. On an open node, a silent one would lose to that of the management network.
    if route_is_filtered; then REPLY=' via fe80::1'; else REPLY=''; fi
    [ -z "$source6" ] || echo "route add ::/0$REPLY dev $device src $source6 metric 50"
  } | route_run_lines
  REPLY=${source4:-$inventory}
}

# route_enable_ipv6 DEVICE: a service cannot bind an address during its check for duplicates. A user who has turned off
# IPv6 for the whole guest keeps that setting.
route_enable_ipv6() {
  local settings=/proc/sys/net/ipv6/conf
  # The shell's read takes one byte at a time, and a numeric setting ends after the first.
  [ "$(cat $settings/all/disable_ipv6)" = 0 ] || return 0
  # A node without an IPv6 server address would send from its management address, which no peer can answer.
  echo 1 >"$settings/$1/use_oif_addrs_only"
  echo 0 >"$settings/$1/accept_dad"
  echo 0 >"$settings/$1/disable_ipv6"
}

# route_add_own DEVICE INVENTORY_ADDRESS ADDRESSES FIRST_IPV4
route_add_own() {
  local device="$1" inventory="$2" first="$4" present address options ordered=''
  present=$(ip -o addr show dev "$device")
  # The kernel lists the newest IPv6 address first, and the oldest IPv4 address.
  for address in $3; do
    case $address in *:*) ordered="$address $ordered" ;; *) ordered="$ordered $address" ;; esac
  done
  for address in $ordered; do
    case $present in *" ${address%/*}/"*) continue ;; esac
    # It would be a secondary address, which is deleted with the inventory address.
    case $address in "${inventory%.*}".*/24) address=${address%/*} ;; esac
    # The rest of a server's subnet is outside the lab. BusyBox may lack these options, and then gets no prefix.
    case $address in *:*) options='noprefixroute nodad' ;; *) options=noprefixroute ;; esac
    # shellcheck disable=SC2086 # a list of words
    ip addr add "$address" dev "$device" $options && continue
    # Both services of the route run this function at once, so the other service may have added the address.
    case $(ip -o addr show dev "$device") in *" ${address%/*}/"*) ;; *) ip addr add "${address%/*}" dev "$device" ;; esac
  done
  # A tentative address cannot be the source of a route.
  wait_until 5 route_has_settled "$device"
  # Ansible's facts, masquerading and many programs take the first address of an interface.
  case $REPLY in
    *" $inventory/24 "*" $first/"*)
      printf 'addr %s %s/24 brd + dev %s\n' del "$inventory" "$device" add "$inventory" "$device" | route_run_lines
      ;;
  esac
}

# route_has_settled DEVICE: sets $REPLY to its addresses.
route_has_settled() {
  REPLY=$(ip -o addr show dev "$1" scope global)
  case $REPLY in *tentative*) return 1 ;; esac
}

# Runs ip for each line of its input, also after an error. BusyBox has no batch mode.
route_run_lines() {
  local line
  if [ -d /run/systemd/system ]; then
    ip -force -batch -
  else
    # shellcheck disable=SC2086 # a list of words
    while read -r line; do ip $line; done
  fi
  return 0
}
