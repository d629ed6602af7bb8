# shellcheck shell=dash
# Makes the names and addresses of the NICs permanent. Addresses go into the files of the guest's network manager, so
# that it does not remove them. A NIC without an address is only named. Routes are never written.

NICS_FILE=/etc/paddock/nics
NICS_SCRIPT=/etc/paddock/nics.sh
NICS_UNIT=paddock-nics.service
# Changes together with nicFilesRevision in src/core/guest/nics.ts, which makes existing nodes run this script again.
NICS_REVISION='revision 2'
NETPLAN_FILE=/etc/netplan/60-paddock.yaml
UNMANAGED_PREFIX=/etc/systemd/network/zz-paddock-
# No NIC can have a multicast address.
UNUSED_MAC=01:00:00:00:00:00

# configure_nics LINES: takes the new contents of NICS_FILE, and removes the configuration if they are empty. Safe to
# repeat. NICS_FILE.done holds the revision and the last contents that were applied completely.
configure_nics() {
  local lines="$1" applied="$NICS_REVISION$NL$1" old='' manager
  [ -n "$lines" ] || [ -e "$NICS_FILE" ] || return 0
  # For a new node on an inherited disk, cloud-init has written its files after the boot script renamed the NICs.
  [ ! -e /run/paddock-nics/management ] || match_by_mac || return 1
  if [ -f "$NICS_FILE.done" ] && has_text "$NICS_FILE.done" "$applied" && has_all_addresses; then return 0; fi
  if [ -f "$NICS_FILE.done" ] && has_text "$NICS_FILE.done" "$lines"; then
    upgrade_first_revision && reset_failed_waits && write_file "$NICS_FILE.done" 644 0:0 "$applied"
    return
  fi
  [ ! -f "$NICS_FILE" ] || old=$(cat "$NICS_FILE")$NL
  find_network_manager
  manager=$REPLY
  mkdir -p "${NICS_FILE%/*}" && rm -f "$NICS_FILE.done" || return 1
  # Without new lines, the NICs get their original names again.
  apply_names "$manager" "${lines:-$(printf '%s' "$old" | awk '{ print $1, $2, "-" }')$NL}" || return 1
  install_boot_script "$manager" "$lines" && "configure_$manager" || return 1
  if [ -z "$lines" ]; then
    # cloud-init's configuration keeps the inventory address, which is in the first line.
    remove_old_addresses "${old#*"$NL"}"
    rm -f "$UNMANAGED_PREFIX"*.network "$NICS_FILE"
    return
  fi
  remove_old_addresses "$old"
  wait_for_addresses && reset_failed_waits && write_file "$NICS_FILE.done" 644 0:0 "$applied"
}

# apply_names MANAGER LINES: writes NICS_FILE and renames the NICs. The connection of setup outlasts a rename of the
# management NIC, because DHCP gives that NIC the same address again.
apply_names() {
  local manager="$1" lines="$2" move was_online='' status
  if ! move=$(printf '%s' "$lines" | { nics_find_management_move && echo "$REPLY"; }); then
    write_file "$NICS_FILE" 644 0:0 "$lines" && nics_name
    return
  fi
  if has_management_address; then was_online=yes; fi
  release_management "$manager" "${move%/*}" || return 1
  write_file "$NICS_FILE" 644 0:0 "$lines" && nics_name
  status=$?
  [ -e /sys/class/net/mgmt0 ] || ip link property add dev "${move#*/}" altname mgmt0 2>/dev/null
  [ "$manager" != unmanaged ] || systemctl start networking.service
  [ -z "$was_online" ] || wait_for_management_address || return 1
  return "$status"
}

# release_management MANAGER NAME: makes the configuration of the management NIC independent of its name.
release_management() {
  local manager="$1" name="$2" file=/etc/network/interfaces.d/50-cloud-init mac
  match_by_mac || return 1
  case $manager in
    networkd) reload_networkd ;;
    network_manager) ! systemctl -q is-active NetworkManager || nmcli connection reload ;;
    unmanaged)
      if [ ! -f "$file" ] || ! systemctl -q is-enabled networking.service 2>/dev/null; then
        echo "the management interface is named $name, and this guest's network manager does not support a rename"
        return 1
      fi
      read -r mac <"/sys/class/net/$name/address"
      sed -i "s,^auto $name\$,auto mac/$mac/1=$name," "$file" || return 1
      # The DHCP client is bound to the name. Even a failed stop must be followed by the start.
      systemctl stop networking.service || :
      ;;
  esac
}

# In these two formats, cloud-init selects a NIC by its name as well as by its MAC address.
match_by_mac() {
  local file
  for file in /etc/systemd/network/10-cloud-init-*.network /etc/sysconfig/network-scripts/ifcfg-*; do
    if grep -qs '^MACAddress=' "$file" && grep -q '^Name=' "$file"; then
      sed -i 's/^Name=.*/Driver=virtio_net/' "$file" || return 1
    elif grep -qs '^# Created by cloud-init' "$file" && grep -q '^HWADDR=' "$file"; then
      sed -i '/^DEVICE=/d' "$file" || return 1
    fi
  done
}

has_management_address() { [ -n "$(ip -o addr show to 10.0.2.15/32)" ]; }

lacks_management_address() { ! has_management_address; }

# A network manager that notices the rename first deletes the address.
wait_for_management_address() {
  wait_until 1 lacks_management_address
  wait_until 60 has_management_address || {
    echo 'the management interface got no address after its rename'
    return 1
  }
}

# Corrects the files for the next boot. The NICs did not change, so the running network and the user's edits are kept.
upgrade_first_revision() {
  local text
  find_network_manager
  case $REPLY in
    netplan)
      text=$(print_netplan_entries '')
      if [ -f "$NETPLAN_FILE" ] && has_text "$NETPLAN_FILE" "$text$NL"; then write_netplan_file || return 1; fi
      write_unmanaged_files
      ;;
    networkd) write_unmanaged_files ;;
  esac
}

# A boot that precedes the configuration can wait in vain, for a DHCP lease on an added NIC or for an old name.
reset_failed_waits() {
  [ -d /run/systemd/system ] || return 0
  systemctl reset-failed NetworkManager-wait-online.service systemd-networkd-wait-online.service 2>/dev/null || :
}

# Sets $REPLY to the suffix of a configure_* function.
find_network_manager() {
  if command -v netplan >/dev/null && [ -n "$(ls /etc/netplan 2>/dev/null)" ]; then
    REPLY=netplan
  elif systemctl -q is-enabled NetworkManager 2>/dev/null; then
    REPLY=network_manager
  elif systemctl -q is-enabled systemd-networkd 2>/dev/null; then
    REPLY=networkd
  else
    REPLY=unmanaged
  fi
}

# install_boot_script MANAGER LINES: udev's own renaming cannot swap two names, such as eth1 and eth2.
install_boot_script() {
  local manager="$1" lines="$2" calls=nics_name entry='' units=/etc/systemd/system
  [ "$manager" != unmanaged ] || calls="nics_name${NL}nics_add_addresses"
  if [ -z "$lines" ]; then
    rm -f "$NICS_SCRIPT" "$units/$NICS_UNIT" "$units/multi-user.target.wants/$NICS_UNIT"
  else
    write_file "$NICS_SCRIPT" 644 0:0 "# Written by Paddock from vm_nics and vm_interface.
PATH=\$PATH:/usr/sbin:/sbin
$(sed -n '/^nics_[a-z_]*() {$/,/^}$/p' "$0")
$calls
" || return 1
    entry="# paddock nics begin$NL::sysinit:/bin/sh $NICS_SCRIPT$NL# paddock nics end$NL"
  fi
  if [ ! -d /run/systemd/system ]; then
    read_without_block /etc/inittab 'paddock nics' ''
    write_file /etc/inittab 644 0:0 "$REPLY$entry"
  elif [ -n "$lines" ]; then
    write_file "$units/$NICS_UNIT" 644 0:0 "[Unit]
Description=Name the NICs of the lab
DefaultDependencies=no
Wants=network-pre.target
After=systemd-udev-trigger.service
Before=network-pre.target cloud-init-local.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStartPre=-/bin/udevadm settle
ExecStart=/bin/sh $NICS_SCRIPT

[Install]
WantedBy=multi-user.target
" && ln -sf "../$NICS_UNIT" "$units/multi-user.target.wants/"
  fi
}

configure_unmanaged() { nics_add_addresses; }

configure_netplan() {
  write_netplan_file && write_unmanaged_files && netplan generate || return 1
  if systemctl -q is-active NetworkManager; then nmcli connection reload; fi
  reload_networkd
}

# netplan collects the names to wait for before the NICs are renamed, so every entry is optional.
write_netplan_file() {
  local text
  if ! grep -q '^nic [^ ]* [^ ]* .' "$NICS_FILE"; then
    rm -f "$NETPLAN_FILE"
    return
  fi
  text=$(print_netplan_entries "      optional: true$NL")$NL
  # cloud-init's entry for the inventory NIC would win over every ID that sorts after it, so it must match nothing.
  case $text in
    *'"private0":'*) ;;
    *) text="$text    private0:$NL      match: {macaddress: \"$UNUSED_MAC\"}$NL      optional: true$NL" ;;
  esac
  write_file "$NETPLAN_FILE" 600 0:0 "$text"
}

# print_netplan_entries SETTINGS: adds SETTINGS to each entry. Without them, this is the file of the first revision.
# `critical` keeps the user's routes and floating addresses when the configuration is reloaded.
print_netplan_entries() {
  local settings="$1" number=0 mac name addresses address
  printf '%s\n' network: '  version: 2' '  ethernets:'
  while read -r _ mac name addresses; do
    number=$((number + 1))
    [ -n "$addresses" ] || continue
    # With the interface name as its ID, the entry merges with the user's own netplan files. Only the first NIC may
    # merge with cloud-init's entry, which has the inventory address.
    if [ "$name" = - ] || { [ "$name" = private0 ] && [ "$number" -gt 1 ]; }; then name=nic-$(echo "$mac" | tr -d :); fi
    printf '    "%s":\n      match: {macaddress: "%s"}\n      critical: true\n%s      addresses:\n' "$name" "$mac" "$settings"
    for address in $addresses; do printf '        - "%s"\n' "$address"; done
  done <"$NICS_FILE"
}

# dracut can leave zzzz-dracut-default.network, which runs DHCP on every NIC without a file. These files sort before
# that one, and after the user's.
write_unmanaged_files() {
  local files='' file mac addresses
  mkdir -p "${UNMANAGED_PREFIX%/*}" || return 1
  while read -r _ mac _ addresses; do
    [ -z "$addresses" ] || continue
    file=$UNMANAGED_PREFIX$(echo "$mac" | tr -d :).network
    write_file "$file" 644 0:0 "[Match]${NL}MACAddress=$mac${NL}Driver=virtio_net$NL${NL}[Link]${NL}Unmanaged=yes$NL" || return 1
    files="$files $file"
  done <"$NICS_FILE"
  remove_other_files "$files" "$UNMANAGED_PREFIX"*.network
}

configure_networkd() {
  local prefix=/etc/systemd/network/05-paddock- files='' file text mac addresses address
  while read -r _ mac _ addresses; do
    [ -n "$addresses" ] || continue
    file=$prefix$(echo "$mac" | tr -d :).network
    # The boot must not wait for a NIC that has no carrier.
    text="[Match]${NL}MACAddress=$mac${NL}Driver=virtio_net$NL${NL}[Link]${NL}RequiredForOnline=no$NL"
    text="$text${NL}[Network]${NL}KeepConfiguration=static$NL"
    for address in $addresses; do text="${text}Address=$address$NL"; done
    write_file "$file" 644 0:0 "$text" || return 1
    files="$files $file"
  done <"$NICS_FILE"
  remove_other_files "$files" "$prefix"*.network
  write_unmanaged_files && reload_networkd
}

# networkctl needs D-Bus, which may start after the boot hook, and cannot reload before systemd 244. Waiting for a job in
# the boot hook could deadlock the boot. In a slow guest, the reload can exceed the timeout of D-Bus.
reload_networkd() {
  systemctl -q is-active systemd-networkd || return 0
  if systemctl -q is-active dbus && networkctl --help | grep -qw reload && networkctl reload; then return 0; fi
  systemctl --no-block try-restart systemd-networkd
}

configure_network_manager() {
  local prefix=/etc/NetworkManager/system-connections/paddock- files='' changed='' macs='' addressed=''
  local mac addresses id file text
  while read -r _ mac _ addresses; do
    macs="${macs:+$macs,}mac:$mac"
    [ -n "$addresses" ] || continue
    addressed="${addressed:+$addressed,}mac:$mac"
    id=$(echo "$mac" | tr -d :)
    file=$prefix$id.nmconnection
    # The priority is above that of cloud-init's profiles.
    text="[connection]${NL}id=paddock-$id${NL}type=ethernet${NL}autoconnect-priority=200$NL
[ethernet]${NL}mac-address=$mac$NL$NL$(print_keyfile_addresses "$addresses")$NL"
    files="$files $file"
    if [ -f "$file" ] && has_text "$file" "$text"; then continue; fi
    write_file "$file" 600 0:0 "$text" || return 1
    changed="$changed paddock-$id"
  done <"$NICS_FILE"
  remove_other_files "$files" "$prefix"*.nmconnection
  # NetworkManager would otherwise run DHCP on every NIC that has no profile.
  text="[main]${NL}no-auto-default+=$macs$NL"
  # The boot hook can precede NetworkManager, and then adds the addresses itself. If such a NIC also has a route that its
  # profile lacks, NetworkManager by default treats it as configured by another program, and ignores the profile.
  [ -z "$addressed" ] || text="$text${NL}[device-paddock]${NL}match-device=$addressed${NL}keep-configuration=no$NL"
  write_file /etc/NetworkManager/conf.d/60-paddock-nics.conf 644 0:0 "$text" || return 1
  if ! systemctl -q is-active NetworkManager; then
    nics_add_addresses
    return 0
  fi
  rm -f /run/NetworkManager/system-connections/'Wired connection '*.nmconnection
  nmcli general reload conf && nmcli connection reload || return 1
  for id in $changed; do nmcli connection up "$id" >/dev/null || return 1; done
}

print_keyfile_addresses() {
  local address ipv4='' ipv6='' number=0
  for address in $1; do
    number=$((number + 1))
    case $address in
      *:*) ipv6="$ipv6${NL}address$number=$address" ;;
      *) ipv4="$ipv4${NL}address$number=$address" ;;
    esac
  done
  if [ -n "$ipv4" ]; then ipv4=manual$ipv4; else ipv4=disabled; fi
  if [ -n "$ipv6" ]; then ipv6=manual$ipv6; else ipv6=link-local; fi
  printf '[ipv4]\nmethod=%s\n\n[ipv6]\nmethod=%s\n' "$ipv4" "$ipv6"
}

# remove_other_files KEPT FILE...: KEPT is a space-separated list.
remove_other_files() {
  local kept="$1" file
  shift
  for file; do
    case "$kept " in *" $file "*) ;; *) rm -f "$file" ;; esac
  done
}

# remove_old_addresses LINES: removes the addresses of LINES that their NIC no longer has in NICS_FILE.
remove_old_addresses() {
  local mac addresses address kept
  printf '%s' "$1" | while read -r _ mac _ addresses; do
    nics_find "$mac" || continue
    kept=$(grep "^nic $mac " "$NICS_FILE")
    for address in $addresses; do
      case "$kept " in *" $address "*) ;; *) ip addr del "$address" dev "$REPLY" 2>/dev/null ;; esac
    done
  done
}

has_all_addresses() {
  local mac addresses address
  while read -r _ mac _ addresses; do
    nics_find "$mac" || return 1
    if lacks_carrier "/sys/class/net/$REPLY"; then continue; fi
    for address in $addresses; do nics_has_address "$REPLY" "$address" || return 1; done
  done <"$NICS_FILE"
}

# lacks_carrier PATH: a network manager adds the addresses of such a NIC only when the carrier returns. An interface
# that is administratively down has no readable carrier, and does not count.
lacks_carrier() {
  local carrier
  [ -e "$1/device" ] && read -r carrier 2>/dev/null <"$1/carrier" && [ "$carrier" = 0 ]
}

# A network manager adds the addresses in the background, unless it has not started yet. Deleting an old IPv4 address
# also deletes the others of its subnet. In both cases, adding them here is correct.
wait_for_addresses() {
  wait_until 2 has_all_addresses || wait_until 8 add_missing_addresses || {
    echo 'a NIC or one of its addresses is missing'
    return 1
  }
}

add_missing_addresses() { has_all_addresses || { nics_add_addresses; has_all_addresses; }; }
