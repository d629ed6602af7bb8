#!/bin/bash
# Starts Patroni. The first node to reach etcd creates the database, and the other node copies it.
set -euo pipefail
version=$(ls /usr/lib/postgresql)

mountpoint /data
install -d -o postgres -g postgres /data/patroni

cat >/etc/patroni/config.yml <<EOF
scope: lab
name: $PADDOCK_NODE
etcd3:
  host: $PADDOCK_ADDRESSES_DCS:2379
restapi:
  listen: 0.0.0.0:8008
  connect_address: $PADDOCK_ADDRESS:8008
bootstrap:
  initdb: [data-checksums, locale: C.UTF-8]
  dcs:
    ttl: 30
    loop_wait: 5
    retry_timeout: 10
    synchronous_mode: true
    postgresql:
      use_pg_rewind: true
postgresql:
  listen: 0.0.0.0:5432
  connect_address: $PADDOCK_ADDRESS:5432
  bin_dir: /usr/lib/postgresql/$version/bin
  data_dir: /data/patroni/postgresql
  basebackup: { checkpoint: fast }
  authentication:
    superuser: { username: postgres }
    replication: { username: replicator }
  # Outside a lab, use passwords or client certificates.
  pg_hba:
    - local all all peer
    - host all,replication all samenet trust
EOF

mkdir -p /etc/systemd/system/patroni.service.d
printf '[Unit]\nRequiresMountsFor=/data\n' >/etc/systemd/system/patroni.service.d/data.conf
systemctl daemon-reload
systemctl enable patroni
systemctl restart patroni
