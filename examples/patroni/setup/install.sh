#!/bin/bash
# Installs the packages that the arguments name.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive

# Patroni creates the database, so the package must not start its own on the same port.
mkdir -p /etc/postgresql-common/createcluster.d
echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.d/patroni.conf

apt-get -q --error-on=any update
apt-get -qy -o DPkg::Lock::Timeout=300 install --no-install-recommends "$@"
