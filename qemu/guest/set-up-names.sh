# shellcheck shell=dash
# Setup stages for the host name, /etc/hosts, the addresses and the clock.

stage_hostname() {
  local wanted current
  read -r _ wanted
  read -r current </proc/sys/kernel/hostname
  [ "$current" = "$wanted" ] || hostname "$wanted" || warn "the host name cannot be set to $wanted"
  write_file /etc/hostname 644 0:0 "$wanted$NL" || warn '/etc/hostname cannot be written'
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
  local wanted tries=0 nics='' line path mac
  read -r _ wanted
  while read -r line; do nics=$nics$line$NL; done
  configure_nics "$nics" >"$WORK_DIR/output" 2>&1 || warn "the NICs cannot be configured ($(last_error))"
  for path in /sys/class/net/*; do
    if [ -e "$path/device" ] && read -r mac <"$path/address"; then echo "paddock-interface $mac ${path##*/}"; fi
  done
  until has_address "$wanted"; do
    tries=$((tries + 1))
    [ "$tries" -le 10 ] || {
      warn "no network interface has the private address $wanted"
      return
    }
    sleep 0.5
  done
}

has_address() {
  case $(ip -4 -o addr show) in *" $1/"*) return 0 ;; *) return 1 ;; esac
}

# Input line: `step SECONDS`, the clock adjustment.
stage_time() {
  local seconds
  read -r _ seconds
  [ "$seconds" -ne 0 ] || return 0
  if step_clock "$seconds"; then
    repair "the clock was moved by $seconds s"
  else
    warn "the clock is off by $((-seconds)) s and cannot be set"
  fi
}
