# shellcheck shell=dash
# Usage: await-cloud-init.sh SECONDS
# Succeeds as soon as cloud-init has written its result.
set -u
# User data may mount a disk, which needs the lock of the scripts.
flock -u 9
wait_until "$1" test -e /run/cloud-init/result.json && echo finished
