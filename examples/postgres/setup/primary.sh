#!/bin/bash
# Starts the primary. Creates its data directory only if the persistent disk has none.
set -euo pipefail
version=$(ls /etc/postgresql)
cd /
mountpoint /data

if [ ! -e /data/postgresql ]; then
  # The directory gets its name when it is complete, so an interrupted run is never mistaken for a database.
  new=$(mktemp -d /data/incomplete.XXXXXX)
  trap 'rm -rf "$new"' EXIT
  chown postgres: "$new"
  runuser -u postgres -- "/usr/lib/postgresql/$version/bin/initdb" --locale C.UTF-8 --auth peer --no-instructions "$new"
  mv -T "$new" /data/postgresql
fi

# The postgres user can have another ID on a new root disk.
chown -R postgres: /data/postgresql
systemctl start "postgresql@$version-main"

# The server refuses connections while it recovers from a crash.
until pg_isready; do
  systemctl is-active --quiet "postgresql@$version-main"
  sleep 1
done
