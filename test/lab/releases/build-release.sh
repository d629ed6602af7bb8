#!/bin/sh
# Usage: build-release.sh NODE COMMIT DIRECTORY [PACKAGES]
# Builds a commit of the current repository, once. With PACKAGES, a directory of Debian packages to reuse, it also builds
# the commit's mini image.
set -eu
node=$1 commit=$2 root=$3 packages=${4-}
[ ! -e "$root/built" ] || exit 0

export PADDOCK_CACHE="$root/.cache/paddock"
if [ ! -e "$root/compiled" ]; then
  git archive -o "$root/source.tar" "$commit"
  cd "$root"
  tar -xf source.tar
  npm ci --include=dev --ignore-scripts --prefer-offline
  npm run build
  touch compiled
fi
[ -n "$packages" ] || exit 0

cd "$root"
mkdir -p "$PADDOCK_CACHE/recipes/mini"
[ ! -d "$packages" ] || cp -R "$packages" "$PADDOCK_CACHE/recipes/mini/"
"$node" dist/paddock.cjs image build mini
touch built
