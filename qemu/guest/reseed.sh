# shellcheck shell=sh
# Usage: reseed.sh <SEED
# Reseeds the kernel's random number generator in a guest whose memory was loaded from a file.
set -u
read -r seed
reseed_kernel "$seed" || {
  echo 'the random number generator cannot be reseeded' >&2
  exit 1
}
