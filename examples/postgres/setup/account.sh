#!/bin/bash
# Creates the roles and the database that are missing, and sets the password of app.
set -euo pipefail
cd /
sql() { runuser -u postgres -- psql -X -v ON_ERROR_STOP=1 "$@"; }

sql <<'EOF'
SELECT 'CREATE ROLE replicator LOGIN REPLICATION' WHERE to_regrole('replicator') IS NULL \gexec
SELECT 'CREATE ROLE app LOGIN' WHERE to_regrole('app') IS NULL \gexec
SELECT 'CREATE DATABASE app OWNER app' WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = 'app') \gexec
EOF

# \password sends only a hash, so the password cannot reach the server's log. A step has no terminal, so psql reads
# the password and its confirmation from stdin.
printf '%s\n' "${DB_PASSWORD:?}" "$DB_PASSWORD" | sql -c '\password app'
