#!/bin/sh
# Usage: build-release.sh NODE COMMIT DIRECTORY PACKAGES
# Builds a commit of the current repository and its mini image, once. PACKAGES holds Debian packages to reuse.
set -eu
node=$1 commit=$2 root=$3 packages=$4
[ ! -e "$root/built" ] || exit 0

export PADDOCK_CACHE="$root/.cache/paddock"
git archive -o "$root/source.tar" "$commit"
cd "$root"
tar -xf source.tar
npm ci --include=dev --ignore-scripts --prefer-offline
npm run build
mkdir -p "$PADDOCK_CACHE/recipes/mini"
[ ! -d "$packages" ] || cp -R "$packages" "$PADDOCK_CACHE/recipes/mini/"
"$node" dist/paddock.cjs image build mini
touch built
