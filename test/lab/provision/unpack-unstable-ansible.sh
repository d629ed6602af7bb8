#!/bin/sh
# Usage: unpack-unstable-ansible.sh DIRECTORY PYTHON
# Unpacks Debian unstable's ansible-core into a virtual environment, which takes its dependencies from PYTHON.
# Needs a Debian apt source. The host's package lists stay as they are.
set -eu
umask 022
target=${1:?usage: unpack-unstable-ansible.sh DIRECTORY PYTHON}
python=${2:?usage: unpack-unstable-ansible.sh DIRECTORY PYTHON}
[ ! -e "$target" ] || exit 0
# shellcheck disable=SC2016 # apt expands the variable.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | head -n 1)
: "${mirror:?apt has no Debian package lists}"

work=$(mktemp -d "$target.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p lists/partial cache/archives/partial
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg target=Packages] $mirror unstable main" >sources.list
set -- -qq -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts=- -o Dir::State::Lists="$work/lists" \
  -o Dir::State::status=/dev/null -o Dir::Cache="$work/cache" -o APT::Sandbox::User="$(id -un)"
apt-get "$@" update
apt-get "$@" download ansible-core
dpkg-deb -x ./ansible-core_*.deb package

"$python" -m venv --without-pip --system-site-packages environment
libraries=$(environment/bin/python -c 'import site; print(site.getsitepackages()[0])')
mv package/usr/lib/python3/dist-packages/* "$libraries"
"$python" -m compileall -q "$libraries/ansible"
for program in package/usr/bin/*; do
  { printf '#!%s/bin/python\n' "$target" && tail -n +2 "$program"; } >"environment/bin/${program##*/}"
done
chmod 755 environment/bin/ansible*
mv environment "$target"
