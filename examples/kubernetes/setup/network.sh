#!/bin/bash
# A pod network of bridges and static routes. The node whose address ends in N has the pods of 10.244.N.0/24.
set -euo pipefail
own=${PADDOCK_ADDRESS##*.}
((own >= 10 && own <= 39)) || { echo "$PADDOCK_ADDRESS must end in a number from 10 to 39" >&2; exit 1; }

mkdir -p /etc/cni/net.d
cat >/etc/cni/net.d/10-pods.conf <<EOF
{
  "cniVersion": "1.0.0", "name": "pods", "type": "bridge", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": { "type": "host-local", "subnet": "10.244.$own.0/24", "dataDir": "/run/cni-addresses" }
}
EOF

# Unused addresses get a route too, so that a new worker needs no change on the other nodes.
profile=$(networkctl status --full "$PADDOCK_INTERFACE" | sed -n 's|.*Network File: .*/||p')
mkdir -p "/etc/systemd/network/$profile.d"
for peer in {10..39}; do
  ((peer == own)) || printf '%s\n' '[Route]' "Destination=10.244.$peer.0/24" "Gateway=${PADDOCK_ADDRESS%.*}.$peer"
done >"/etc/systemd/network/$profile.d/pods.conf"
networkctl reload

cat >/etc/systemd/system/pod-network.service <<'EOF'
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=modprobe br_netfilter
ExecStart=sysctl net.ipv4.ip_forward=1
ExecStart=iptables -t nat -A POSTROUTING -s 10.244.0.0/16 ! -d 10.244.0.0/16 -j MASQUERADE
[Install]
WantedBy=multi-user.target
EOF
systemctl enable --now pod-network
