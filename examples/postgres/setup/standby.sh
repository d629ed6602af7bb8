#!/bin/bash
# Starts the standby. Copies the primary only if the persistent disk has no data directory.
set -euo pipefail
version=$(ls /etc/postgresql)
cd /
mountpoint /data

if [ ! -e /data/postgresql ]; then
  # A replication slot makes the primary keep the changes that this node misses while it is stopped or recreated.
  slot=(--host "$PADDOCK_NODES_PRIMARY" --username replicator --slot "${PADDOCK_NODE//[^a-z0-9]/_}")
  # An earlier copy may have left a slot that has expired.
  runuser -u postgres -- pg_receivewal "${slot[@]}" --drop-slot 2>/dev/null || true

  # The directory gets its name when it is complete, so an interrupted run is never mistaken for a database.
  new=$(mktemp -d /data/incomplete.XXXXXX)
  trap 'rm -rf "$new"' EXIT
  chown postgres: "$new"
  runuser -u postgres -- pg_basebackup "${slot[@]}" --create-slot --pgdata "$new" --checkpoint fast --write-recovery-conf
  mv -T "$new" /data/postgresql
elif [ ! -e /data/postgresql/standby.signal ]; then
  echo '/data/postgresql is not a standby and may hold writes of its own; move it away to copy the primary again' >&2
  exit 1
fi

# The postgres user can have another ID on a new root disk.
chown -R postgres: /data/postgresql
systemctl start "postgresql@$version-main"
