#!/bin/bash
# Runs OSPF on the links to the other routers, and announces ROUTER_ID as a loopback address.
set -euo pipefail

# Replies may return over another link while the routes change.
printf '%s\n' 'net.ipv4.ip_forward = 1' 'net.ipv4.conf.*.rp_filter = 0' >/etc/sysctl.d/90-router.conf
/usr/lib/systemd/systemd-sysctl

sed -i -e 's/^ospfd=no/ospfd=yes/' -e '/^watchfrr_options=/d' /etc/frr/daemons
# watchfrr aborts a start after 20 s by default. On a slow host, the daemons would then run without their configuration.
echo 'watchfrr_options="--restart-timeout 300"' >>/etc/frr/daemons
{
  printf 'interface lo\n ip address %s/32\n ip ospf area 0\n' "$ROUTER_ID"
  for link in /sys/class/net/to-*; do
    printf 'interface %s\n' "${link##*/}"
    printf ' ip ospf %s\n' 'area 0' 'network point-to-point' 'hello-interval 2' 'dead-interval 15'
  done
  printf 'router ospf\n ospf router-id %s\n' "$ROUTER_ID"
} >/etc/frr/frr.conf
systemctl restart frr
