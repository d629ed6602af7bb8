# shellcheck shell=dash
# Setup stages for the host name, /etc/hosts, the addresses and the clock.

# Runs once for each instance. From then on, the name belongs to the user.
stage_hostname() {
  local wanted current
  read -r _ wanted
  read -r current </proc/sys/kernel/hostname
  [ "$current" = "$wanted" ] || hostname "$wanted" || warn "the host name cannot be set to $wanted"
  write_file /etc/hostname 644 0:0 "$wanted$NL" || warn '/etc/hostname cannot be written'
}

# Makes sure that neither a boot nor the checksum of the managed files undoes a new host name. cloud-init already keeps
# an /etc/hostname that it did not write.
release_host_name() {
  local stamp=/var/lib/paddock/hostname-released
  [ ! -e $stamp ] || return 0
  [ -d "${stamp%/*}" ] || mkdir -p "${stamp%/*}" 2>/dev/null || return 0
  if [ -f /usr/lib/mini/identity ]; then keep_mini_host_name || return 1; fi
  # If this fails, so does the marker, which reports the cause.
  true 2>/dev/null >$stamp || :
}

# The mini image applies the name of its seed at every boot. Two inittab entries around its boot script save and restore
# the name, unless the disk has passed to another instance. A saved name that is still there marks an interrupted boot.
keep_mini_host_name() {
  local script=/var/lib/paddock/keep-hostname boot=::sysinit:/etc/init.d/boot text='' line
  # shellcheck disable=SC2016 # for the script
  write_file $script 755 0:0 '#!/bin/sh
saved=/var/lib/paddock/boot-hostname
if [ "$1" = save ]; then
  [ -s $saved ] || { read -r name </etc/hostname; [ -z "$name" ] || echo "$name" >$saved; } 2>/dev/null
  exit 0
fi
[ -s $saved ] || exit 0
read -r name <$saved
read -r current </etc/hostname
read -r id </var/lib/cloud/data/instance-id
if [ "$name" != "$current" ] && grep -qsxF "uuid $id" /var/lib/paddock/ready; then
  hostname -F $saved && sync -f $saved && mv $saved /etc/hostname || exit
fi
: >$saved
' || return 1
  while IFS= read -r line || [ -n "$line" ]; do
    case $line in
      "::sysinit:$script "*) ;;
      "$boot") text="$text::sysinit:$script save$NL$line$NL::sysinit:$script restore$NL" ;;
      *) text=$text$line$NL ;;
    esac
  done </etc/inittab
  write_file /etc/inittab 644 0:0 "$text"
}

# Input lines: `host ADDRESS NAME...`. They become the managed block of /etc/hosts.
stage_names() {
  local entries='' line
  while read -r _ line; do entries=$entries$line$NL; done
  # If the markers were deleted, the old entries would precede the new block and take priority.
  read_without_block /etc/hosts paddock "$entries" || drop_managed_lines "$REPLY" paddock "$entries"
  drop_loopback_names "$REPLY" "$entries"
  write_file /etc/hosts 644 0:0 "$REPLY# paddock begin$NL$entries# paddock end$NL" || warn '/etc/hosts cannot be written'
}

# drop_loopback_names TEXT ENTRIES: sets $REPLY to TEXT without the names of ENTRIES in its 127.0.1.1 lines. Images map
# the host name to that address, which would hide the inventory address.
drop_loopback_names() {
  local rest="$1" entries="$2" text='' line
  while [ -n "$rest" ]; do
    line=${rest%%"$NL"*} rest=${rest#*"$NL"}
    case $line in
      127.0.1.1[!0-9]*)
        filter_loopback_line "$line" "$entries" || continue
        line=$REPLY
        ;;
    esac
    text=$text$line$NL
  done
  REPLY=$text
}

# filter_loopback_line LINE ENTRIES: sets $REPLY to LINE without the names of ENTRIES. Fails if no name is left.
filter_loopback_line() {
  local line="$1" entries="$2" other_names='' has_managed_name='' mapping name comment
  mapping=${line%%[#"$CR"]*}
  for name in ${mapping#127.0.1.1}; do
    case $entries in *" $name "* | *" $name$NL"*) has_managed_name=yes ;; *) other_names="$other_names $name" ;; esac
  done
  REPLY=$line
  [ -n "$has_managed_name" ] || return 0
  comment=${line#"$mapping"}
  REPLY="127.0.1.1$other_names${comment:+ $comment}"
  [ -n "$other_names" ]
}

# Input lines: `address ADDRESS`, then the input of configure_nics. Prints `paddock-interface MAC NAME` for each NIC,
# because the names that the host saw before setup may have changed.
stage_address() {
  local wanted nics='' line path mac is_unplugged=''
  read -r _ wanted
  while read -r line; do nics=$nics$line$NL; done
  configure_nics "$nics" >"$WORK_DIR/output" 2>&1 || warn "the NICs cannot be configured ($(last_error))"
  # Renaming a NIC deletes its routes.
  [ -z "$nics" ] || route_main add
  for path in /sys/class/net/*; do
    if [ -e "$path/device" ] && read -r mac <"$path/address"; then echo "paddock-interface $mac ${path##*/}"; fi
    if lacks_carrier "$path"; then is_unplugged=1; fi
  done
  # The host reports a link that it has taken down.
  [ -z "$is_unplugged" ] || return 0
  wait_until 5 has_address "$wanted" || warn "no network interface has the private address $wanted"
}

has_address() {
  case $(ip -4 -o addr show) in *" $1/"*) return 0 ;; *) return 1 ;; esac
}

# Input line: `step SECONDS`, the clock adjustment.
stage_time() {
  local seconds
  read -r _ seconds
  [ "$seconds" -ne 0 ] || return 0
  if step_clock $((seconds * 1000)); then
    repair "the clock was moved by $seconds s"
  else
    warn "the clock is off by $((-seconds)) s and cannot be set"
  fi
}
