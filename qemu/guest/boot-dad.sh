# shellcheck shell=dash
# Suspends IPv6 duplicate address detection (DAD) while the network starts. The boot would otherwise wait up to 2 s for
# the link-local addresses, which derive from MAC addresses that are unique in the lab. In a first boot, a credential
# from src/backends/qemu/process/args.ts suspends it. system-identity.sh copies every function whose name starts with
# `dad_` into a script, so these functions may call only each other.

dad_suspend() {
  [ ! -e /run/paddock-dad-resumed ] || return 0
  : >/run/paddock-dad-suspended
  dad_replace 1 0
}

# Acts once in each boot, so that later settings of the user stay.
dad_resume() {
  local file prefixes=''
  [ ! -e /run/paddock-dad-resumed ] || return 0
  [ -e /run/paddock-dad-suspended ] || grep -qs accept_dad /run/credentials/@system/sysctl.extra || return 0
  : >/run/paddock-dad-resumed
  dad_replace 0 1
  dad_delete_credential
  grep -qs accept_dad /etc/sysctl.conf /etc/sysctl.d/* /run/sysctl.d/* /usr/lib/sysctl.d/* || return 0
  for file in /proc/sys/net/ipv6/conf/*/accept_dad; do prefixes="$prefixes --prefix=${file#/proc/sys}"; done
  # shellcheck disable=SC2086 # a list of options
  /lib/systemd/systemd-sysctl $prefixes || :
}

# A restart of systemd-sysctl would apply the credential again. SELinux denies it that file.
dad_delete_credential() {
  local directory=/run/credentials/@system
  [ ! -e /sys/fs/selinux/enforce ] && grep -qs accept_dad $directory/sysctl.extra || return 0
  rm -f $directory/sysctl.extra 2>/dev/null && return 0
  mount -o remount,rw $directory && rm -f $directory/sysctl.extra
  mount -o remount,ro $directory
}

# dad_replace OLD NEW: changes the default and the interfaces. The shell reads only the first character of a setting.
dad_replace() {
  local directory value has_server_addresses
  for directory in /proc/sys/net/ipv6/conf/*; do
    value='' has_server_addresses=''
    { read -r value <"$directory/accept_dad"; read -r has_server_addresses <"$directory/use_oif_addrs_only"; } 2>/dev/null
    # route_enable_ipv6 turns the detection off for good.
    if [ "${directory##*/}" = all ] || [ "$has_server_addresses" = 1 ]; then continue; fi
    [ "$value" != "$1" ] || echo "$2" >"$directory/accept_dad"
  done
  return 0
}
