#!/bin/sh
# shellcheck shell=dash
# Installs vm_packages with apt or dnf, and finishes an installation that was interrupted. Runs as root.
# The input is PADDOCK_PACKAGES, a space-separated list of names that the host has validated. These lines of output name the
# cause of a failure:
#   paddock: unknown package NAME    every repository was read, and none has a package to install under this name
#   paddock: no package manager
# Global ERRORS: the file with the stderr of the last command of when_unlocked.
set -uf
# The messages are parsed, so they must be in English. needrestart would restart services, and with them the SSH server.
export LC_ALL=C.UTF-8 LANGUAGE='' PATH="$PATH:/usr/sbin:/sbin" DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
LOCK_ERRORS='^E: Could not get lock |^dpkg: error: .* locked by another process|transaction lock'

main() {
  [ $# -gt 0 ] || return 0
  ERRORS=$(mktemp) || return
  trap 'rm -f "$ERRORS"' EXIT
  trap 'exit 143' TERM
  if command -v apt-get >/dev/null; then
    install_with_apt "$@"
  elif command -v dnf >/dev/null; then
    install_with_dnf "$@"
  else
    echo 'paddock: no package manager'
    return 1
  fi
}

install_with_apt() {
  local name damage installed='' has_missing='' has_lists=yes
  # This fails if a dependency has yet to be unpacked, which --fix-broken then does.
  when_unlocked dpkg --force-confdef --force-confold --configure -a
  damage=$(dpkg --audit)
  for name; do
    if is_deb_installed "$name"; then installed="$installed $name"; else has_missing=yes; fi
  done
  # The other repositories may have the packages, so one that cannot be read is no failure yet.
  [ -z "$has_missing$damage" ] || run_apt update -o APT::Update::Error-Mode=any || has_lists=''
  [ -z "$damage" ] || run_apt install --fix-broken --no-remove || return
  # The suffix keeps apt from reading a final + as an operator.
  for name; do
    set -- "$@" "$name:native"
    shift
  done
  [ -z "$has_missing" ] || [ -z "$installed" ] || require_kept "$installed" "$@" || return
  run_apt install --no-upgrade "$@" && return
  if [ -n "$has_lists" ]; then
    sed -n -e 's/^E: Unable to locate package \([^:]*\).*/\1/p' \
      -e "s/^E: Package '\([^:']*\).* has no installation candidate/\1/p" "$ERRORS" | report_unknown
  else
    echo 'paddock: apt could not download all package lists. Check the network, vm_proxy and vm_internet'
  fi
  return 1
}

# require_kept INSTALLED ARGUMENT...: apt would remove a package that --no-upgrade skips, to make room for a new one.
require_kept() {
  local installed="$1" name
  shift
  for name in $(run_apt install --simulate --no-upgrade "$@" | sed -n 's/^Remv \([^ :]*\).*/\1/p'); do
    case "$installed " in *" $name "*) ;; *) continue ;; esac
    echo "paddock: $name conflicts with a new name in vm_packages. Remove one of the two from the list"
    return 1
  done
}

is_deb_installed() {
  dpkg-query -W -f '${db:Status-Status}\n' "$1" 2>/dev/null | grep -qx installed
}

# Pattern-Only keeps a name with . or + from being a regular expression. With a terminal of its own, dpkg would leave the
# step's session, and outlive a cancellation.
run_apt() {
  when_unlocked apt-get -q -y -o APT::Cmd::Pattern-Only=true -o APT::Install-Recommends=false -o Dpkg::Use-Pty=false \
    -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold "$@"
}

# dnf would upgrade a package that is installed, so it gets only the others. rpm records a package after its files, so
# a package that was interrupted is among them.
install_with_dnf() {
  local name
  for name; do
    rpm -q --quiet --whatprovides "$name" || set -- "$@" "$name"
    shift
  done
  [ $# -gt 0 ] || return 0
  when_unlocked dnf -y --setopt=strict=True --setopt=exit_on_lock=False --setopt=install_weak_deps=False install "$@" && return
  # The first message is that of dnf 4, and the second that of dnf 5.
  grep -q '^Ignoring repositories' "$ERRORS" ||
    sed -n -e 's/^Error: Unable to find a match: //p' -e 's/^No match for argument: //p' "$ERRORS" | report_unknown
  return 1
}

report_unknown() {
  tr ' ' '\n' | sed 's/^/paddock: unknown package /'
}

# when_unlocked COMMAND...: repeats the command while another process holds a lock, until the step times out. apt's own
# option for this does not cover the locks of the lists and the archives. A package's script can print the same messages.
when_unlocked() {
  local status is_waiting=''
  while :; do
    "$@" 2>"$ERRORS"
    status=$?
    if [ "$status" = 0 ] || ! grep -Eq "$LOCK_ERRORS" "$ERRORS" || grep -q '^Errors were encountered' "$ERRORS"; then
      cat "$ERRORS"
      return "$status"
    fi
    [ -n "$is_waiting" ] || echo "paddock: waiting for the package manager's lock: $(grep -E -m 1 "$LOCK_ERRORS" "$ERRORS")"
    is_waiting=yes
    sleep 2
  done
}

# shellcheck disable=SC2086  # one argument per name
main $PADDOCK_PACKAGES
