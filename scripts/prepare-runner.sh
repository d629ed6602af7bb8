#!/bin/sh
# The first step of the GitHub action: installs Paddock. On a runner that GitHub discards after the job, it also
# installs QEMU and gives the runner's user access to KVM. It only checks any other runner.
# Writes the outputs `image-directory`, `had-images` and `cache-key`, which depends on IMAGES.
set -eu
root=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)
prefix=$RUNNER_TEMP/paddock

is_disposable() {
  [ "${RUNNER_ENVIRONMENT:-}" = github-hosted ]
}

install_paddock() {
  # The action's directory has no build, and `npm pack` makes one.
  mkdir -p "$prefix"
  tarball=$(cd "$root" && npm pack --silent --pack-destination "$prefix" | tail -n 1)
  npm install --global --silent --prefix "$prefix" "$prefix/$tarball"
  echo "$prefix/bin" >>"$GITHUB_PATH"
}

# Without --yes and a terminal, `setup` fails if a tool is missing.
install_tools() {
  if is_disposable; then
    "$prefix/bin/paddock" setup --yes
  elif ! "$prefix/bin/paddock" setup </dev/null; then
    echo '::error::The action installs no packages on a self-hosted runner. Run paddock setup there once.'
    exit 1
  fi
}

# A new group would not reach the running job. Without a rule, udev would reset the mode.
open_kvm() {
  if [ ! -e /dev/kvm ]; then
    echo '::warning::This runner has no /dev/kvm, so guests use software emulation.'
  elif [ -w /dev/kvm ]; then
    return
  elif ! is_disposable; then
    echo "::warning::This runner's user cannot open /dev/kvm, so guests use software emulation. Add the user to the group kvm."
  else
    echo 'KERNEL=="kvm", MODE="0666"' | sudo tee /etc/udev/rules.d/99-paddock-kvm.rules >/dev/null
    sudo udevadm control --reload-rules
    sudo chmod 0666 /dev/kvm
  fi
}

# virtiofsd needs a user namespace.
allow_user_namespaces() {
  setting=kernel.apparmor_restrict_unprivileged_userns
  if [ "$(sysctl -n "$setting" 2>/dev/null)" != 1 ]; then
    return
  elif is_disposable; then
    sudo sysctl -q "$setting=0"
  else
    echo '::warning::This runner restricts user namespaces, which can limit shares. Run paddock doctor there for the remedy.'
  fi
}

# A cached image stays pinned, so the key changes each month.
write_outputs() {
  images=$(printf %s "${IMAGES:-}" | sha256sum | cut -c 1-16)
  directory=${PADDOCK_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/paddock}/images
  echo "image-directory=$directory"
  # The images of an earlier step or job may be private.
  if [ -n "$(ls -A "$directory" 2>/dev/null)" ]; then echo had-images=true; else echo had-images=false; fi
  echo "cache-key=paddock-catalog-$(uname -m)-$(date -u +%Y-%m)-$images"
}

install_paddock
install_tools
open_kvm
allow_user_namespaces
write_outputs >>"$GITHUB_OUTPUT"
