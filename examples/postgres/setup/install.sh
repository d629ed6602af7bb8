#!/bin/bash
# Installs PostgreSQL. The package creates an empty cluster named main on the root disk.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive

apt-get -q --error-on=any update
apt-get -qy -o DPkg::Lock::Timeout=300 install --no-install-recommends postgresql
