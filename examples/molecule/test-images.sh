#!/bin/sh
# Tests the role on each image, also after a failure. Usage: ./test-images.sh [IMAGE...]
cd "$(dirname "$0")" || exit
[ $# -gt 0 ] || set -- d13 u24 el9
trap 'exit 130' INT
failed=
for image; do
  PADDOCK_IMAGE=$image molecule test || failed="$failed $image"
done
if [ -n "$failed" ]; then
  echo "The role failed on:$failed" >&2
  exit 1
fi
