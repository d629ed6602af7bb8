#!/bin/bash
# Points the cluster at the persistent disk and sets who may connect. The next steps start the server.
set -euo pipefail
version=$(ls /etc/postgresql)
config=/etc/postgresql/$version/main

# Without this check, a disk that failed to mount would be replaced by an empty database on the root disk.
mountpoint /data

if [ "$(pg_conftool -s show data_directory)" != /data/postgresql ]; then
  systemctl stop "postgresql@$version-main"
  pg_conftool set data_directory /data/postgresql
fi

cat >"$config/conf.d/lab.conf" <<EOF
listen_addresses = '*'
# A standby that stays away must not fill the primary's disk.
max_slot_wal_keep_size = 4GB
EOF

{
  echo 'local all all peer'
  # Connections through vm_ports come from 10.0.2.2.
  echo 'host app app 10.0.2.2/32 scram-sha-256'
  # A standby would have to store a replication password in clear text, so it is admitted by its address.
  for address in $PADDOCK_ADDRESSES_STANDBY; do
    echo "host replication replicator $address/32 trust"
  done
} >"$config/pg_hba.conf"

mkdir -p /etc/systemd/system/postgresql@.service.d
printf '[Unit]\nRequiresMountsFor=/data\n' >/etc/systemd/system/postgresql@.service.d/data.conf
systemctl daemon-reload
systemctl try-reload-or-restart "postgresql@$version-main"
