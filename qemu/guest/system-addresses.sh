# shellcheck shell=dash
# Writes the input of boot-addresses.sh, and removes the addresses and routes that an edit has outdated.

ADDRESSES_FILE=/etc/paddock/addresses

# install_addresses LINES: precedes install_route, which adds the new addresses and starts the service again.
install_addresses() {
  local text='' keyword own='' peers='' old_inventory='' old_own='' old_peers='' old_plain=''
  if find_setting "$1" inventory-address; then
    for keyword in inventory-address own-addresses peer-addresses plain-peers; do
      find_setting "$1" $keyword
      text=$text$REPLY$NL
      case $keyword in own-*) own=$REPLY ;; p*) peers="$peers $REPLY" ;; esac
    done
  fi
  if [ -f $ADDRESSES_FILE ]; then
    if has_text $ADDRESSES_FILE "$text"; then return 0; fi
    { read -r old_inventory && read -r old_own && read -r old_peers && read -r old_plain; } <$ADDRESSES_FILE
  elif [ -z "$text" ]; then
    return 0
  fi
  # The service would restore the old routes, and may run the script of an earlier release.
  if has_systemd && systemctl -q is-active paddock-route.service; then timeout 60 systemctl stop paddock-route.service; fi
  if [ -n "$text" ]; then install_file $ADDRESSES_FILE 644 "$text"; else rm $ADDRESSES_FILE; fi || return 1
  print_removals "$old_inventory" "$old_own" "$old_peers $old_plain" "$own" "$peers" | route_run_lines 2>/dev/null
}

# print_removals INVENTORY_ADDRESS OLD_ADDRESSES OLD_PEERS ADDRESSES PEERS: every route has a source address, so a change
# of the node's own addresses outdates all of them.
print_removals() {
  local inventory="$1" old_own="$2" old_peers="$3" own="$4" peers="$5" address
  for address in $old_own $old_peers; do
    address=${address%/*}
    case " $own $peers " in *" $address"[/\ ]*) ;; *) echo "route del unreachable $address metric 40000" ;; esac
    case " $peers " in *" $address "*) [ "$own" != "$old_own" ] || continue ;; esac
    echo "route del $address metric 50"
  done
  [ "$own" != "$old_own" ] || return 0
  echo 'route del 0.0.0.0/0 via 10.0.2.4 metric 50'
  echo 'route del 10.0.2.4'
  case $old_own in *:*) echo 'route del ::/0 metric 50' ;; esac
  for address in $old_own; do
    [ "${address%/*}" = "$inventory" ] || ip -o addr show to "${address%/*}" | awk '{ print "addr del", $4, "dev", $2 }'
  done
}
