# shellcheck shell=dash
# Guest setup of a node without internet access.

# A guest whose memory was saved while the node was open still has QEMU's gateway and name server. Neither answers now,
# so connections would time out instead of failing at once. The next boot undoes these changes.
forget_gateway() {
  local route device
  route=$(ip -4 route show default | grep -F 'via 10.0.2.2 ') || return 0
  device=${route#* dev }
  device=${device%% *}
  ip -4 route del default via 10.0.2.2
  ip -4 route add unreachable 10.0.2.3/32
  # systemd-networkd routes IPv6 through nexthop objects, which outlive IPv6 on the interface.
  ip -6 nexthop flush dev "$device"
  echo 1 >"/proc/sys/net/ipv6/conf/$device/disable_ipv6"
  # systemd-resolved binds its queries to the interface, where the unreachable route does not apply.
  case $(resolvectl dns "$device") in *10.0.2.3*) resolvectl dns "$device" '' ;; esac
} >/dev/null 2>&1
