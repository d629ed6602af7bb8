#!/bin/bash
# Opens the package's single-member etcd to the lab's private network.
set -euo pipefail

# etcd connects to its own listening address. With vm_proxy, a connection to 0.0.0.0 would go to the proxy.
cat >/etc/default/etcd <<EOF
ETCD_LISTEN_CLIENT_URLS=http://$PADDOCK_ADDRESS:2379
ETCD_ADVERTISE_CLIENT_URLS=http://$PADDOCK_ADDRESS:2379
EOF
systemctl restart etcd
