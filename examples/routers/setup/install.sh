#!/bin/bash
# Installs FRR.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive

apt-get -q --error-on=any update
apt-get -qy -o DPkg::Lock::Timeout=300 install --no-install-recommends frr
