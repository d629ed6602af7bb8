# shellcheck shell=dash
# Setup stage for SSH between nodes: the control node holds a private key that its peers authorize.

# Input lines:
#   accept TYPE KEY                 on a peer: the control key to authorize (at most one)
#   private BASE64                  on the control node: its private key
#   peer NAMES TYPE KEY             on the control node: a peer's host key
#   self TYPE KEY NAMES TYPE KEY    on the control node: the control key, then its own names and host key
#   ports NAMES PORT...             on the control node: the ports on which a node's SSH server may listen
#   root TYPE KEY                   with vm_root_login: the login key, which root accepts along with the control key
# An earlier control key is replaced in every account, or removed if there is no new key.
stage_control() {
  local user="$1" accepted_key='' private_key='' known_hosts='' host_names='' routes='' root_key='' keyword value host owner home ssh_dir
  while read -r keyword value; do
    case $keyword in
      accept) accepted_key="$value paddock-control$NL" ;;
      private) private_key=$value ;;
      root) root_key=$value ;;
      ports) routes=$routes$value$NL ;;
      peer | self)
        host=$value
        if [ "$keyword" = self ]; then
          host=${value#* * }
          accepted_key="${value%" $host"} paddock-control$NL"
        fi
        known_hosts=$known_hosts$host$NL
        host_names=$host_names${host%% *},
        ;;
    esac
  done
  find_account "$user"
  owner=${REPLY%% *} home=${REPLY#* }
  if [ -z "$home" ] || [ ! -d "$home" ]; then
    warn "the login user $user has no home directory"
    return
  fi
  ssh_dir=$home/.ssh
  if [ ! -d "$ssh_dir" ]; then
    mkdir -m 700 "$ssh_dir" && chown "$owner" "$ssh_dir"
  fi
  if [ -n "$private_key" ]; then private_key=$(printf '%s\n' "$private_key" | base64 -d)$NL || return 1; fi
  renew_control_copies "$user" "$ssh_dir" "$accepted_key" "$private_key" "$known_hosts" ||
    warn 'the earlier control key cannot be replaced in every account'
  update_authorized_keys "$ssh_dir/authorized_keys" "$owner" "$accepted_key" || warn "$ssh_dir/authorized_keys cannot be written"
  set_root_keys "$root_key" "${accepted_key% *}" || warn "the authorized_keys of root cannot be written"
  [ -z "$root_key" ] || check_root_login
  install_port_finder "$ssh_dir" "$owner" "$routes" || warn "$ssh_dir/paddock_connect cannot be written"
  if [ -z "$private_key" ]; then
    remove_control_key "$ssh_dir" "$owner" || warn "the earlier control key cannot be removed from $ssh_dir"
  elif ! install_control_key "$ssh_dir" "$owner" "$private_key" "$known_hosts" ||
    ! install_client_config "$ssh_dir" "$owner" "$user" "$host_names" "$routes"; then
    warn "the control key cannot be written to $ssh_dir"
  fi
}

# find_account USER: sets $REPLY to `UID:GID HOME`, or to nothing if there is no such user.
find_account() {
  local user="$1" name uid gid home
  REPLY=''
  while IFS=: read -r name _ uid gid _ home _; do
    [ "$name" = "$user" ] || continue
    REPLY="$uid:$gid $home"
    return
  done </etc/passwd
}

update_authorized_keys() {
  local file="$1" owner="$2" accepted_key="$3" other_keys='' line
  if [ -f "$file" ]; then
    while IFS= read -r line || [ -n "$line" ]; do
      case ${line%"$CR"} in *' paddock-control') ;; *) other_keys=$other_keys$line$NL ;; esac
    done <"$file"
  fi
  write_file "$file" 600 "$owner" "$other_keys$accepted_key"
}

# set_root_keys LOGIN_KEY CONTROL_KEY: without a login key, removes both. The keys go first, because sshd uses the first
# line for a key, and cloud-init's disable_root may have added a line with a forced command.
set_root_keys() {
  local text='' has_keys='' ssh_dir line flag=/var/lib/paddock/root-login
  # With this file, the checksum of the managed files also covers root's keys, which costs a call of sudo.
  if [ -n "$1" ]; then mkdir -p "${flag%/*}" && true >"$flag"; elif [ -e "$flag" ]; then rm -f "$flag"; fi
  [ -z "$1" ] || text="$1 paddock-root$NL${2:+$2 paddock-root$NL}"
  find_account root
  ssh_dir=${REPLY#* }/.ssh
  if [ -f "$ssh_dir/authorized_keys" ]; then
    while IFS= read -r line || [ -n "$line" ]; do
      case ${line%"$CR"} in *' paddock-root') has_keys=yes ;; *) text=$text$line$NL ;; esac
    done <"$ssh_dir/authorized_keys"
  fi
  [ -n "$1$has_keys" ] || return 0
  if [ ! -d "$ssh_dir" ]; then (umask 077 && mkdir -p "$ssh_dir") && relabel "$ssh_dir" || return 1; fi
  write_file "$ssh_dir/authorized_keys" 600 0:0 "$text"
}

# The server's configuration stays as it is, because a hardening step closes root logins on purpose.
check_root_login() {
  case $(sshd -T -C 'user=root,host=10.0.2.2,addr=10.0.2.2' 2>/dev/null </dev/null 9>&- | tr '[:upper:]' '[:lower:]') in
    *'permitrootlogin no'* | *'permitrootlogin forced'*)
      warn_about_key_file /etc/ssh/sshd_config 'refuses root despite vm_root_login. To admit it, set PermitRootLogin prohibit-password in a step'
      ;;
  esac
}

install_control_key() {
  local ssh_dir="$1" owner="$2" private_key="$3" known_hosts="$4"
  write_file "$ssh_dir/paddock_control" 600 "$owner" "$private_key" || return 1
  write_file "$ssh_dir/paddock_known_hosts" 600 "$owner" "$known_hosts"
}

# renew_control_copies USER SSH_DIR ACCEPTED_LINE PRIVATE_KEY KNOWN_HOSTS: updates the copies that steps have made of the
# files in SSH_DIR. Those files identify the earlier key, so call this before they change.
renew_control_copies() {
  local user="$1" ssh_dir="$2" new_key="${3#* }" private_key="$4" known_hosts="$5" old_keys='' line key
  new_key=${new_key%% *}
  if [ -f "$ssh_dir/authorized_keys" ]; then
    while IFS= read -r line || [ -n "$line" ]; do
      if find_old_key "${line%"$CR"}" '' paddock-control && [ "$REPLY" != "$new_key" ]; then old_keys=$old_keys$REPLY$NL; fi
    done <"$ssh_dir/authorized_keys"
  fi
  # A playbook may have replaced authorized_keys.
  if [ -z "$old_keys" ] && [ -f "$ssh_dir/paddock_control" ] && ! has_text "$ssh_dir/paddock_control" "$private_key"; then
    key=$(public_key_of <"$ssh_dir/paddock_control")
    [ -z "$key" ] || [ "$key" = "$new_key" ] || old_keys=$key$NL
  fi
  edit_ssh_files "$user" renew_control_copy "$ssh_dir" "$old_keys" "$new_key" "$private_key" "$known_hosts"
}

# An editor for edit_ssh_files.
renew_control_copy() {
  local ssh_dir="$1" old_keys="$2" new_key="$3" private_key="$4" known_hosts="$5" file="$6" key
  case $file in
    "$ssh_dir/paddock_control" | "$ssh_dir/paddock_known_hosts") return 1 ;;
    */authorized_keys | */authorized_keys2 | *.pub) substitute_keys "$old_keys" "$new_key" paddock-control "$file" ;;
    *known_hosts)
      REPLY=$known_hosts
      file=$ssh_dir/paddock_known_hosts
      [ -n "$known_hosts" ] && [ -f "$file" ] && ! has_text "$file" "$known_hosts" &&
        [ "$(sha256sum)" = "$(sha256sum <"$file")" ]
      ;;
    *)
      [ -n "$old_keys" ] && key=$(public_key_of) && [ -n "$key" ] || return 1
      case $NL$old_keys in *"$NL$key$NL"*) ;; *) return 1 ;; esac
      REPLY=$private_key
      # Only the control node receives the private key.
      [ -z "$private_key" ] || return 0
      warn_about_key_file "$file" 'is an earlier control key, which the nodes no longer accept. Copy the key again'
      return 1
      ;;
  esac
}

# Prints the base64 field of the public key for the private key on stdin, because not every guest has ssh-keygen. In an
# unencrypted Ed25519 key of OpenSSH, it is the 51 bytes after the first 43, within the first two lines of base64.
public_key_of() {
  local header first second
  read -r header && [ "$header" = '-----BEGIN OPENSSH PRIVATE KEY-----' ] && read -r first && read -r second || return 0
  printf '%.128s\n' "$first$second" | base64 -d 2>/dev/null | tail -c +44 | head -c 51 | base64
}

# install_client_config SSH_DIR OWNER USER HOST_NAMES ROUTES: a comma follows each of the host names.
install_client_config() {
  local ssh_dir="$1" owner="$2" user="$3" host_names="$4" rest="$4" routes="$5" host_line=Host settings key
  while [ -n "$rest" ]; do
    host_line="$host_line ${rest%%,*}"
    rest=${rest#*,}
  done
  # Naming a default algorithm turns off the warning about a peer without post-quantum key exchange.
  settings="  IdentityFile $ssh_dir/paddock_control
  UserKnownHostsFile $ssh_dir/paddock_known_hosts
  GlobalKnownHostsFile none
  StrictHostKeyChecking yes
  UpdateHostKeys no
  KexAlgorithms +curve25519-sha256@libssh.org
  User $user
"
  port_finder_config "$ssh_dir" "$user" "$routes" Match
  prepend_block "$ssh_dir/config" 600 "$owner" "$REPLY$host_line$NL${settings}Host *$NL" || return 1
  # An IdentityFile turns off the default keys. ssh complains about a missing key only if the user's file names it.
  for key in id_rsa id_ecdsa id_ed25519; do settings="$settings  IdentityFile ~/.ssh/$key$NL"; done
  port_finder_config "$ssh_dir" "$user" "$routes" "Match localuser $user"
  install_system_config "${REPLY}Match localuser $user originalhost ${host_names%,}$NL${settings}Host *$NL"
}

# Repeats the settings system-wide, because playbooks replace ~/.ssh/config. Prefers a drop-in file, because package
# upgrades ask about a modified ssh_config.
install_system_config() {
  local lines="$1" file=/etc/ssh/ssh_config
  if [ -f "$file" ] && grep -q '^Include /etc/ssh/ssh_config\.d/\*\.conf' "$file"; then
    file=/etc/ssh/ssh_config.d/60-paddock.conf
  fi
  if [ -d "${file%/*}" ] || mkdir -p "${file%/*}"; then
    prepend_block "$file" 644 0:0 "$lines" && return 0
  fi
  warn "$file cannot be written"
}

# The block goes first because ssh uses the first value of each option.
prepend_block() {
  local file="$1" mode="$2" owner="$3" lines="$4"
  read_without_block "$file" paddock "$lines"
  write_file "$file" "$mode" "$owner" "# paddock begin$NL$lines# paddock end$NL$REPLY"
}

remove_control_key() {
  local ssh_dir="$1" owner="$2" file
  for file in "$ssh_dir/paddock_control" "$ssh_dir/paddock_known_hosts" /etc/ssh/ssh_config.d/60-paddock.conf; do
    if [ -e "$file" ] || [ -L "$file" ]; then rm -f "$file" || return 1; fi
  done
  if read_without_block /etc/ssh/ssh_config paddock ''; then
    write_file /etc/ssh/ssh_config 644 0:0 "$REPLY" || return 1
  fi
  [ -f "$ssh_dir/config" ] || return 0
  read_without_block "$ssh_dir/config" paddock ''
  write_file "$ssh_dir/config" 600 "$owner" "$REPLY"
}

# install_port_finder SSH_DIR OWNER ROUTES: writes the proxy command, or removes it if no node needs it. ssh runs a proxy
# command only for a new connection. It needs Bash, because not every guest has nc.
# ROUTES has a line `NAMES PORT...` for each node that has a vm_ssh_port.
install_port_finder() {
  local file="$1/paddock_connect" owner="$2" routes="$3"
  if [ -z "$routes" ]; then
    [ ! -e "$file" ] || rm "$file"
    return
  fi
  # shellcheck disable=SC2016 # The text is a script.
  write_file "$file" 600 "$owner" '# Usage: bash paddock_connect USER HOST PORT CANDIDATE...
# If PORT is a candidate, connects to whichever candidate answers with the host key of the node. Written by Paddock.
directory=${0%/*} user=$1 host=$2 port=$3
shift 3
[[ " $* " == *" $port "* ]] || set --

# Logs in, because OpenSSH penalizes a client that only reads the host key.
has_host_key() {
  output=$(ssh -n -F /dev/null -o BatchMode=yes -o ConnectTimeout=30 -o StrictHostKeyChecking=yes \
    -o "UserKnownHostsFile=$directory/paddock_known_hosts" -o "HostKeyAlias=$host" -o CheckHostIP=no -o IdentitiesOnly=yes \
    -i "$directory/paddock_control" -l "$user" -p "$1" "$host" exit 2>&1) || [[ $output == *"Permission denied ("* ]]
}

shopt -s lastpipe
for candidate; do
  (exec 2>/dev/null && has_host_key "$candidate" && echo "$candidate") &
done | read -r found
exec 3<>"/dev/tcp/$host/${found:-$port}" || exit
# The cat of BusyBox uses sendfile, which locks the pipe while it waits for the socket. The cat and dd of uutils can
# hold data back, but the systems that use them have Perl.
copy=(dd bs=65536)
! type -P perl >/dev/null || copy=(perl -C0 -e "\$| = 1; print while sysread STDIN, \$_, 65536")
"${copy[@]}" <&0 >&3 2>/dev/null &
exec "${copy[@]}" <&3 2>/dev/null
'
}

# port_finder_config SSH_DIR USER ROUTES CONDITION: sets $REPLY to blocks of ssh_config, which start with CONDITION.
port_finder_config() {
  local ssh_dir="$1" user="$2" routes="$3" condition="$4" route
  REPLY=''
  while [ -n "$routes" ]; do
    route=${routes%%"$NL"*} routes=${routes#*"$NL"}
    REPLY="$REPLY$condition originalhost ${route%% *}
  ProxyCommand bash $ssh_dir/paddock_connect $user %h %p ${route#* }
"
  done
}
