# shellcheck shell=dash
# Arguments: CAUSE USER KEY PORT...
# Prints a line `found KIND WORD...` for each setting that keeps the host from logging in. It changes nothing.

HOST_ADDRESS=10.0.2.2

find_lockout() {
  local cause="$1" user="$2" key="$3" unit=sshd
  shift 3
  [ ! -e /lib/systemd/system/ssh.service ] || unit=ssh
  case $cause in
    login_key) check_key "$user" "$key" && check_allowed "$user" "$unit" ;;
    closed_port | filtered_port) check_server "$user" "$unit" "$@" ;;
  esac
  case $(systemctl is-system-running) in initializing | starting) echo booting ;; esac
  ! systemctl is-active -q paddock-root-shell.service || echo console
  echo examined
}

# OpenSSH 10.4 prints its keywords in mixed case.
print_server_settings() {
  sshd -T -C "user=$1,host=$HOST_ADDRESS,addr=$HOST_ADDRESS" | awk '{ $1 = tolower($1); print }'
}

# Fails if the key is missing.
check_key() {
  local user="$1" key="$2" home
  home=$(awk -F: -v user="$user" '$1 == user { print $6 }' /etc/passwd)
  if ! grep -qF "$key" "$home/.ssh/authorized_keys"; then
    echo found missing_key
    return 1
  fi
  [ -z "$(find -L "$home" "$home/.ssh" "$home/.ssh/authorized_keys" -prune -perm /022)" ] || echo found key_mode
}

check_allowed() {
  local user="$1" unit="$2" settings
  settings=$(print_server_settings "$user")
  ! is_omitted "$settings" allowusers "$user $user@$HOST_ADDRESS" || echo "found allow_users $unit"
  ! is_omitted "$settings" allowgroups "$(id -Gn "$user")" || echo "found allow_groups $unit $(id -gn "$user")"
}

# is_omitted SETTINGS LIST NAMES: succeeds if the list has patterns, and none of them matches a name.
is_omitted() {
  local pattern name status=1
  for pattern in $(echo "$1" | sed -n "s/^$2 //p"); do
    status=0
    for name in $3; do
      # shellcheck disable=SC2254  # sshd's patterns are globs
      case $name in $pattern) return 1 ;; esac
    done
  done
  return "$status"
}

check_server() {
  local user="$1" unit="$2" port
  shift 2
  for port; do
    is_listening "$port" || continue
    check_firewalls "$port"
    return
  done
  for port in $(print_server_settings "$user" | sed -n 's/^port //p'); do
    is_listening "$port" || continue
    echo "found moved_port $port"
    return
  done
  [ "$(systemctl is-active "$unit")" != inactive ] || echo "found stopped_server $unit"
}

is_listening() {
  grep -qs ":$(printf %04X "$1") 0*:0000 0A" /proc/net/tcp /proc/net/tcp6
}

# A packet must pass every firewall. Those that already have the suggested rule are omitted.
check_firewalls() {
  local port="$1" rules
  rules=$(iptables -S INPUT)
  case $rules in *ufw-*) grep -qs ^ENABLED=yes /etc/ufw/ufw.conf && rules=ufw ;; esac
  case $rules in
    ufw) iptables -S ufw-user-input 1 | grep -q "$HOST_ADDRESS/32 .*--dport $port -j ACCEPT" || echo "found ufw $port" ;;
    *DROP* | *REJECT*) iptables -S INPUT 1 | grep -q "$HOST_ADDRESS/32 .*--dport $port -j ACCEPT" || echo "found iptables $port" ;;
  esac
  if firewall-cmd -q --state && ! firewall-cmd -q --zone=trusted --query-source="$HOST_ADDRESS"; then echo found firewalld; fi
  # firewalld and iptables manage their own tables.
  nft list ruleset | awk -v port="$port" -v managed="${rules:+ip filter INPUT}" -v rule="ip saddr $HOST_ADDRESS tcp dport $port accept" '
    $1 == "table" { table = $2 " " $3 }
    $1 == "chain" { chain = table " " $2; is_input = drops = 0 }
    /type filter hook input/ { is_input = table ~ /^(ip|inet) / && table !~ / firewalld$/ && chain != managed; first = NR + 1 }
    NR == first && index($0, rule) { is_input = 0 }
    /drop|reject|jump|goto/ { drops = 1 }
    /^\t}/ { if (is_input && drops) print "found nftables", port, chain; is_input = 0 }'
}

set -f
PATH=$PATH:/usr/sbin:/sbin
find_lockout "$@" </dev/null 2>/dev/null
